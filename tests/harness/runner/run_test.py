"""The runner with the real nextest on a tiny crate, and its rules on their own."""

import contextlib
import io
import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from runner import nextest, sudo
from runner.outcome import Outcome

TESTS = """
#[test] fn passes() {}
#[test] fn lacks_bird() { panic!("cannot run: needs the program bird") }
#[test] fn quotes() { println!("the output"); panic!("the server said:\\ncannot run: x") }
#[test] fn fails_first() { let _ = std::panic::catch_unwind(|| panic!("a bug")); lacks_bird() }
#[test] fn aborts() { let _ = std::panic::catch_unwind(lacks_bird); std::process::abort() }
"""
FILES = {
    "Cargo.toml": 'package = { name = "cel", version = "1.0.0", edition = "2024" }',
    "Cargo.lock": 'version = 4\n[[package]]\nname = "cel"\nversion = "1.0.0"',
    ".config/nextest.toml": """[profile.default]
        fail-fast = false
        junit.path = "junit.xml"
        default-filter = 'not test(=long)'""",
    ".ci/cargo.toml": "",
    ".ci/tools": "#!/bin/sh",
    ".ci/as-root": '#!/bin/sh\nexec "$@"',
    "src/lib.rs": TESTS,
}


class Command(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, text in FILES.items():
            self.write(name, text)

    def write(self, name: str, text: str) -> None:
        path = self.root / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)

    def expect(self, code: int, *arguments: str, **variables: str) -> str:
        variables |= {name: value for name, value in os.environ.items() if name.endswith(("HOME", "PATH", "TOOLCHAIN"))}
        variables["PYTHONPATH"] = str(Path(__file__).resolve().parents[1])
        command = [sys.executable, "-B", "-m", "runner", "--no-sudo", *arguments]
        done = subprocess.run(command, cwd=self.root, env=variables, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def test_a_skip_is_counted_and_named_and_fails_only_in_ci(self) -> None:
        output = self.expect(0, "--lib", "passes", "lacks_bird")
        self.assertIn("needs the program bird (1):\n    cel lacks_bird\n\n1 passed, 0 failed, 1 skipped", output)
        self.assertNotRegex(output, "FAIL|panicked|error")
        self.assertIn("every test has to run", self.expect(1, "passes", "lacks_bird", CI="1"))
        self.assertRegex(self.expect(0, "passes", CI="1"), "Summary .* 1 test run: 1 passed")

    def test_an_unfiltered_run_names_ignored_tests_and_passes_in_ci(self) -> None:
        self.write("src/lib.rs", "#[test] fn passes() {} #[test] #[ignore] fn long() { panic!() }")
        output = self.expect(0, "--all", CI="1")
        self.assertIn("(1):\n    cel long\n\n1 passed, 0 failed, 0 skipped, 1 ignored", output)
        self.assertNotIn("cel long", self.expect(0, "passes"))
        self.assertIn("FAIL cel long", self.expect(1, "--run-ignored", "only", "long"))

    def test_a_name_finds_a_test_that_the_quick_ones_leave_out(self) -> None:
        self.write("src/lib.rs", '#[test] #[ignore = "needs root"] fn privileged() {}')
        self.assertIn("1 passed, 0 failed, 0 skipped", self.expect(0, "privileged"))

    def test_failures_that_resemble_skips_are_shown(self) -> None:
        output = self.expect(1)
        for text in ["1 passed, 3 failed, 1 skipped", "the output", "a bug", "FAIL cel aborts"]:
            self.assertIn(text, output)

    def test_an_earlier_report_hides_no_failure_of_nextest_or_the_build(self) -> None:
        self.expect(0, "passes")
        self.assertIn("left no report", self.expect(1, "--unknown"))
        self.write("src/lib.rs", 'compile_error!("broken");')
        self.assertIn("broken", self.expect(1, "passes"))


class Rules(unittest.TestCase):
    def test_only_a_complete_run_passes(self) -> None:
        for passed, code, count, error in [
            (1, 100, "2", None),
            (1, -9, "2", "nextest exited with code -9"),
            (1, 100, "2/5", "nextest did not run all tests"),
            (1, 100, "3", "nextest did not run all tests"),
            (0, 100, "1", "no test could run"),
        ]:
            outcome = Outcome(passed, {"needs root": ["pods"]})
            self.assertEqual(outcome.error(code, f"Summary [1s] {count} tests run:", strict=False), error)

    def test_a_failure_is_printed_before_the_next_test_ends(self) -> None:
        for message, is_printed in [("a bug", True), ("cannot run: needs root", False)]:
            lines = ["  FAIL [ 0.1s] (1/2) cel a", "  thread 'a' panicked at lib.rs:1:", f"  {message}", "  note"]
            printer = nextest.Printer()
            with contextlib.redirect_stderr(io.StringIO()) as output:
                for line in lines:
                    printer.add(f"{line}\n")
            self.assertEqual(output.getvalue().splitlines(), lines if is_printed else [])

    def test_the_threads_follow_the_cores(self) -> None:
        config = "a = 6  # for each two cores\nb = { max = 4 }  # for each two cores\nc = 3"
        for cores, numbers in [(1, ["6", "4", "3"]), (4, ["12", "8", "3"]), (64, ["24", "16", "3"])]:
            self.assertEqual(re.findall(r"\d+", nextest.scaled(config, cores)), numbers)

    def test_the_options_of_cargo_go_to_the_build(self) -> None:
        run = ["doctor", "--test-threads", "1", "--", "--skip", "slow"]
        self.assertEqual(nextest.split(["--test", "e2e", "--lib", *run]), (["--test=e2e", "--lib"], run))

    def test_sudo_asks_for_a_password_only_on_a_terminal(self) -> None:
        asks = '[ "$1" != -n ]'
        for script, terminal, granted in [(None, True, False), ("false", True, False), (asks, False, False),
                                          (asks, True, True), ("true", False, True)]:
            with (
                tempfile.TemporaryDirectory() as directory,
                mock.patch.dict(os.environ, PATH=directory),
                mock.patch("sys.stdin.isatty", return_value=terminal),
                mock.patch("threading.Thread"),
                contextlib.redirect_stdout(io.StringIO()) as output,
            ):
                if script:
                    Path(directory, "sudo").write_text(f"#!/bin/sh\n{script}")
                    Path(directory, "sudo").chmod(0o755)
                self.assertEqual(sudo.request(), granted, script)
                self.assertEqual(sudo.PURPOSE in output.getvalue(), script is not None)
