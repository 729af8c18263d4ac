"""Tests of the runner, with shell commands as trials."""

import contextlib
import io
import os
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path
from unittest.mock import patch

from catalog import HERE, Trial, catalog
from execution import Execution, Result, exit_status, table


def shell(script: str, name: str = "trial") -> Trial:
    return Trial(name, ["sh", "-c", script], needs_root=False)


class Runner(unittest.TestCase):
    def setUp(self) -> None:
        self.logs = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(contextlib.redirect_stderr(io.StringIO()))
        self.execution = Execution(self.logs, timeout=300)
        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, self.execution.interrupt))

    def outcome(self, trial: Trial) -> str:
        return self.execution.run(trial).cells()[1]

    def log(self) -> str:
        return (self.logs / "trial.log").read_text()

    def test_a_probe_can_skip_a_trial(self) -> None:
        trial = Trial("trial", ["true"], needs_root=False, probe=lambda: ["a module"])
        self.assertEqual(self.outcome(trial), "skipped: needs a module")

    def test_a_failure_keeps_its_log_and_stops_no_other_trial(self) -> None:
        self.assertEqual(self.outcome(shell("echo out; echo error >&2; exit 7")), "failed: exit status 7")
        self.assertEqual(self.outcome(shell("kill -9 $$", "killed")), "failed: signal 9")
        self.assertRegex(self.outcome(Trial("absent", [self.logs / "absent"], needs_root=False)), "^failed: .*absent")
        self.assertEqual(self.outcome(shell("true", "next")), "passed")
        self.assertEqual(self.log(), "out\nerror\n")

    def test_a_skip_names_all_that_is_missing(self) -> None:
        with patch("os.geteuid", return_value=1000):
            outcome = self.outcome(Trial("trial", ["true"], ["sh", self.logs / "etcd"]))
        self.assertEqual(outcome, "skipped: needs root, etcd")

    def test_ctrl_c_waits_for_the_cleanup_of_children_and_skips_the_rest(self) -> None:
        child = f"trap 'sleep 0.3; echo cleaned; exit' TERM; kill -INT {os.getpid()}; while :; do sleep 1; done"
        self.assertEqual(self.outcome(shell(f"({child}) & wait")), "failed: interrupted")
        self.assertIn("cleaned", self.log())
        self.assertEqual(self.outcome(shell("true")), "skipped: interrupted")

    def test_a_trial_that_ignores_the_signal_is_killed(self) -> None:
        with patch("execution.STOP_TIMEOUT", 0):
            self.outcome(shell(f"trap '' TERM; kill -INT {os.getpid()}; sleep 200; echo survived"))
        self.assertEqual(self.log(), "")

    def test_a_trial_that_hangs_fails(self) -> None:
        self.execution = Execution(self.logs, timeout=0)
        self.assertEqual(self.outcome(shell("exec sleep 200")), "failed: timed out")

    def test_only_passes_make_a_success(self) -> None:
        results = [
            Result("a", "passed", "", 3661, Path("a.log")),
            Result("b", "skipped", "needs root"),
            Result("c", "failed", "timed out", 2, Path("c.log")),
        ]
        self.assertEqual([exit_status(results[:count]) for count in (1, 2, 3)], [0, 3, 1])
        self.assertEqual(
            table(results),
            "trial  result               duration  log\n"
            "a      passed               1:01:01   a.log\n"
            "b      skipped: needs root  -         -\n"
            "c      failed: timed out    0:00:02   c.log\n"
            "\n1 passed, 1 failed, 1 skipped",
        )

    def test_the_command_reports_a_skip_and_refuses_an_unknown_name(self) -> None:
        command = [str(HERE / "run"), "--binary=/bin/true", f"--peers={self.logs}", f"--logs={self.logs}"]
        for name, status, text in [("swap", 3, "0 passed, 0 failed, 1 skipped"), ("swop", 2, "no trial swop")]:
            done = subprocess.run([*command, name], capture_output=True, text=True, check=False)
            self.assertIn(text, done.stdout + done.stderr)
            self.assertEqual(done.returncode, status)

    def test_each_trial_has_a_script_and_is_in_the_readme(self) -> None:
        readme = (HERE.parent / "README.md").read_text()
        for trial in catalog(Path("coracle"), Path(), Path()):
            self.assertTrue(os.access(trial.command[0], os.X_OK), trial.name)
            self.assertIn(f"`{trial.name}`", readme)
