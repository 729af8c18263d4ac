"""nextest in two steps, so that root runs the tests but never the build."""

import argparse
import json
import re
import subprocess
import sys
from pathlib import Path

STORE = Path("target/nextest")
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
FINISHED = re.compile(r" *[A-Z][A-Z0-9 +-]* \[ *[\d.]+s\] \( *(\d+)/(\d+)\)")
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


def ignored() -> list[str]:
    """The names of the tests with #[ignore], which JUNIT omits."""
    listing = subprocess.check_output(["cargo-nextest", "nextest", "list", *FINISHED_BUILD, "--message-format=json"])
    return [
        f"{binary} {name}"
        for binary, suite in json.loads(listing)["rust-suites"].items()
        for name, case in suite["testcases"].items()
        if case["ignored"]
    ]


def run(prefix: list[str], arguments: list[str]) -> tuple[int, str]:
    """Writes JUNIT, and returns the exit code and the summary line. Lines that would call a skip FAIL are withheld."""
    JUNIT.unlink(missing_ok=True)
    settings = ["NEXTEST_STATUS_LEVEL=pass", "NEXTEST_FINAL_STATUS_LEVEL=none", "NEXTEST_FAILURE_OUTPUT=never"]
    command = [*prefix, "env", *settings, "CARGO_TERM_COLOR=never", "cargo-nextest", "nextest", "run"]
    command += [*FINISHED_BUILD, *arguments]
    summary = ""
    # With a terminal as its input, sudo would switch that to raw mode.
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, errors="replace") as process:
        assert process.stderr
        for line in process.stderr:
            if finished := FINISHED.match(line):
                if int(finished[1]) % PROGRESS_EVERY == 0:
                    print(f"{finished[1]:>12} of {finished[2]} tests", file=sys.stderr)
            elif line.lstrip().startswith("Summary ["):
                summary = line
            elif line != "error: test run failed\n":
                sys.stderr.write(line)
    return process.returncode, summary
