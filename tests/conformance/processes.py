"""Programs that run as long as the suite."""

import subprocess
import sys
import time

START_TIMEOUT = 60


def spawn(stack, command, log):
    process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=open(log, "w"), text=True))
    stack.callback(process.terminate)
    return process


def wait_for(socket):
    deadline = time.monotonic() + START_TIMEOUT
    while not socket.exists():
        if time.monotonic() > deadline:
            sys.exit(f"nothing listens at {socket}")
        time.sleep(0.1)
