"""Usage: tests/run [--all] [--no-sudo] [ARGUMENT]...

Without arguments, it runs the quick tests, which need only cargo.

With any, it chooses among all tests: it fetches the programs that they need into the cache, builds them and runs them.
A test that cannot run is counted and named as skipped; if CI is set, it fails the run.

  --all      Run everything, with the store optimized as in the gate.
  --no-sudo  Do not ask for sudo, and skip the tests that need root.
  ARGUMENT   An argument of `cargo nextest run`, as in `tests/run doctor` or `tests/run --test e2e doctor`."""

import os
import signal
import subprocess
import sys

from . import nextest, outcome, sudo

AS_ROOT = ".ci/as-root"
OPTIMIZED = ".ci/cargo.toml"


def main(arguments: list[str]) -> str | None:
    """Returns the reason if the run has failed."""
    if {"-h", "--help"} & set(arguments):
        print(__doc__)
        return None
    for_build, for_run = nextest.split([word for word in arguments if word not in ("--all", "--no-sudo")])
    profile = ["--config", OPTIMIZED] if "--all" in arguments else []
    root = os.geteuid() == 0 or ("--no-sudo" not in arguments and sudo.request())
    if not root:
        print("Running without sudo: the tests that need root will be skipped.", flush=True)

    subprocess.check_call([".ci/tools", "tests"])
    # Root in an unprivileged container cannot create the namespace.
    if root and subprocess.call([AS_ROOT, "true"]) != 0:
        print(f"Running without {AS_ROOT}, which fails on this host.", flush=True)
        root = False
    if for_build:
        # Some tests run examples, which a selection of targets would not build.
        subprocess.check_call(["cargo", "build", *profile, "--locked", "--workspace", "--bins", "--examples"])
    nextest.build([*profile, *for_build])
    ignored: list[str] = []
    if not for_build and not for_run:
        ignored = nextest.left_out()
        # nextest runs no documentation tests.
        subprocess.check_call(["cargo", "test", *profile, "--locked", "--package", "cel", "--doc"])

    # Ctrl-C reaches nextest too, which stops the tests and reports those that have finished.
    signal.signal(signal.SIGINT, lambda *_: None)
    code, summary = nextest.run([AS_ROOT] if root else [], for_run)
    if not nextest.JUNIT.exists():
        return f"nextest exited with code {code} and left no report"
    result, strict = outcome.parse(nextest.JUNIT.read_bytes()), "CI" in os.environ
    result.ignored = ignored
    print(result.report(), flush=True)
    if strict:
        sys.stderr.write(summary)
    return result.error(code, summary, strict=strict)


try:
    if error := main(sys.argv[1:]):
        sys.exit(f"error: {error}")
except subprocess.CalledProcessError as failure:
    sys.exit(f"error: {' '.join(failure.cmd)} exited with code {failure.returncode}")
except KeyboardInterrupt:
    sys.exit(128 + signal.SIGINT)
