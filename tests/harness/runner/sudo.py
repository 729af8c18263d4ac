"""The request for sudo."""

import shutil
import subprocess
import sys
import threading
import time

PURPOSE = """\
The tests of real nodes need root to create containers, cgroups, mounts and network namespaces, so the tests run
through sudo. Downloads and the build do not, and nothing is installed. With --no-sudo, or if sudo fails, the tests
that need root are skipped."""
REFRESH_SECONDS = 60  # sudo forgets a password after 5 minutes by default, and the build takes longer.


def granted() -> bool:
    command = ["sudo", "-n", "true"]
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def request() -> bool:
    """Says what sudo is for, and asks for the password if there is a terminal. True if sudo is granted."""
    if not shutil.which("sudo"):
        return False
    print(PURPOSE, flush=True)
    if not granted() and not (sys.stdin.isatty() and subprocess.call(["sudo", "true"]) == 0):
        return False
    threading.Thread(target=_refresh, daemon=True).start()
    return True


def _refresh() -> None:
    while granted():
        time.sleep(REFRESH_SECONDS)
