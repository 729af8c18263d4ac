"""nextest in two steps, so that root runs the tests but never the build."""

import argparse
import json
import os
import re
import subprocess
import sys
from pathlib import Path

from .outcome import CANNOT_RUN

STORE = Path("target/nextest")
CONFIG, SCALED_CONFIG = Path(".config/nextest.toml"), STORE / "config.toml"
BINARIES, METADATA, JUNIT = STORE / "binaries.json", STORE / "metadata.json", STORE / "default/junit.xml"
FINISHED_BUILD = (f"--binaries-metadata={BINARIES}", f"--cargo-metadata={METADATA}")
# Cargo's options, which nextest refuses together with a finished build.
SWITCHES = (
    "--lib", "--bins", "--examples", "--tests", "--benches", "--all-targets", "--all-features",
    "--no-default-features", "--release", "-r", "--offline", "--frozen",
)
VALUED = (
    "--package", "-p", "--exclude", "--bin", "--example", "--test", "--bench", "--features", "-F", "--build-jobs",
    "--cargo-profile", "--target", "--target-dir",
)
FINISHED = re.compile(r" *(?P<status>[A-Z][A-Z0-9 +-]*) \[ *[\d.]+s\] \( *(?P<number>\d+)/(?P<all>\d+)\)")
PASSED = ("PASS", "LEAK", "SLOW")
PER_TWO_CORES = re.compile(r"\d+(?=[ }]*# for each two cores)")
WITH_IGNORED = "--run-ignored=all"
PROGRESS_EVERY = 100


def split(arguments: list[str]) -> tuple[list[str], list[str]]:
    """The arguments of the build, and those of the run."""
    parser = argparse.ArgumentParser("tests/run", add_help=False, allow_abbrev=False)
    for name in SWITCHES:
        parser.add_argument(name, dest="build", action="append_const", const=name)
    for name in VALUED:
        parser.add_argument(name, dest="build", action="append", type=f"{name}={{}}".format)
    known, others = parser.parse_known_args(arguments)
    return known.build or [], others


def build(arguments: list[str]) -> None:
    JUNIT.parent.mkdir(parents=True, exist_ok=True)
    listing = ["nextest", "list", "--workspace", "--list-type=binaries-only", "--message-format=json", *arguments]
    metadata = ["metadata", "--format-version=1", "--all-features", "--filter-platform=host-tuple"]
    for path, command in [(BINARIES, listing), (METADATA, metadata)]:
        path.write_bytes(subprocess.check_output(["cargo", *command, "--locked"]))


def left_out() -> list[str]:
    """The names of the tests that the default filter of CONFIG leaves to trials. JUNIT omits them."""
    command = ["cargo-nextest", "nextest", "list", *FINISHED_BUILD, WITH_IGNORED, "--message-format=json"]
    return [
        f"{binary} {name}"
        for binary, suite in json.loads(subprocess.check_output(command))["rust-suites"].items()
        for name, case in suite["testcases"].items()
        if case["filter-match"]["status"] != "matches"
    ]


def scaled(config: str, cores: int) -> str:
    """Multiplies the marked numbers. Beyond eight cores, memory and the kernel's locks are the limit."""
    factor = max(1, min(cores, 8) // 2)
    return PER_TWO_CORES.sub(lambda number: str(int(number[0]) * factor), config)


class Printer:
    """Passes nextest's lines on, and a failure with its output at once.

    A test that cannot run fails too, for nextest. So a failure is withheld up to the message of its first panic.
    """

    def __init__(self) -> None:
        self.summary = ""
        self._withheld: list[str] = []
        self._is_skipping = False

    def add(self, line: str) -> None:
        if finished := FINISHED.match(line):
            self.flush()
            if finished["status"] not in PASSED:
                self._withheld.append(line)
            elif int(finished["number"]) % PROGRESS_EVERY == 0:
                print(f"{finished['number']:>12} of {finished['all']} tests", file=sys.stderr)
        elif line.lstrip().startswith("Summary ["):
            self.flush()
            self.summary = line
        elif self._withheld and " panicked at " in self._withheld[-1] and line.lstrip().startswith(CANNOT_RUN):
            self._withheld, self._is_skipping = [], True
        elif self._withheld:
            self._withheld.append(line)
            if " panicked at " in self._withheld[-2]:
                self.flush()
        elif not self._is_skipping and line != "error: test run failed\n":
            sys.stderr.write(line)

    def flush(self) -> None:
        sys.stderr.writelines(self._withheld)
        self._withheld, self._is_skipping = [], False


def run(prefix: list[str], arguments: list[str]) -> tuple[int, str]:
    """Writes JUNIT, and returns the exit code and the summary line."""
    JUNIT.unlink(missing_ok=True)
    SCALED_CONFIG.write_text(scaled(CONFIG.read_text(), len(os.sched_getaffinity(0))))
    settings = ["NEXTEST_STATUS_LEVEL=pass", "NEXTEST_FINAL_STATUS_LEVEL=none", "NEXTEST_FAILURE_OUTPUT=immediate"]
    command = [*prefix, "env", *settings, "CARGO_TERM_COLOR=never", "cargo-nextest", "nextest", "run"]
    # #[ignore] keeps a test out of the quick ones. Whoever asks for ignored tests means those of the trials too.
    asks_for_ignored = any(word.startswith("--run-ignored") for word in arguments)
    ignored = "--ignore-default-filter" if asks_for_ignored else WITH_IGNORED
    command += [f"--config-file={SCALED_CONFIG}", *FINISHED_BUILD, ignored, *arguments]
    printer = Printer()
    # With a terminal as its input, sudo would switch that to raw mode.
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, errors="replace") as process:
        assert process.stderr
        for line in process.stderr:
            printer.add(line)
    printer.flush()
    return process.returncode, printer.summary
