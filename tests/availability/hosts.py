"""Hosts that are network namespaces on one bridge, and the programs on them."""

import re
import signal
import subprocess
import time
from pathlib import Path

NETWORK = "198.51.100"
VIP = f"{NETWORK}.100"
TIMEOUT = 120


def run(*words, check=True):
    done = subprocess.run([str(word) for word in words], capture_output=True, text=True, timeout=TIMEOUT)
    if check and done.returncode:
        raise RuntimeError(f"{words}: {done.stdout}{done.stderr}")
    return done.stdout


def ip(commands, inside=()):
    for command in commands.split(";"):
        run(*inside, "ip", *command.split())


def until(what, look):
    """Returns the seconds until `look` is true."""
    begun, last = time.monotonic(), None
    while time.monotonic() - begun < TIMEOUT:
        try:
            if look():
                return time.monotonic() - begun
        except (OSError, RuntimeError) as error:
            last = error
        time.sleep(0.25)
    raise SystemExit(f"failed: {what} ({last})")


def make_link():
    ip("link set lo up; link add lan up address 02:00:00:00:00:01 type bridge")
    ip(f"address add {NETWORK}.1/24 dev lan")


class Host:
    def __init__(self, binary, out, name, number):
        self.binary, self.name, self.address = binary, name, f"{NETWORK}.{number}"
        self.url, self.data, self.log = f"https://{self.address}:6443", out / name, out / f"{name}.log"
        self.inside, self.process, self.words = ["nsenter", f"--net=/run/netns/{name}"], None, []
        ip(f"netns add {name}; link add {name} master lan up type veth peer name eth0 netns {name}")
        ip(f"link set lo up; link set eth0 up; address add {self.address}/24 dev eth0", self.inside)
        ip(f"route add default via {NETWORK}.254", self.inside)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.lose()
        ip(f"link delete {self.name}; netns delete {self.name}")

    def coracle(self, *words, check=True):
        return run(*self.inside, self.binary, *words, f"--data-dir={self.data}", check=check)

    def spawn(self, *words):
        """Without words, as the last time."""
        self.words = words or self.words
        with self.log.open("a") as log:
            self.read = log.tell()
            command = [*self.inside, self.binary, *self.words, f"--data-dir={self.data}"]
            self.process = subprocess.Popen(command, stdout=log, stderr=log)

    def start(self, *words):
        self.spawn(*words)
        self.says("ready in|is registered|witness listens")

    def says(self, pattern):
        """Waits for the next such line of the log."""

        def look():
            found = re.search(pattern.encode(), self.log.read_bytes()[self.read :])
            if found:
                self.read += found.end()
            elif self.process.poll() is not None:
                raise SystemExit(f"failed: {self.name} has ended; see {self.log}")
            return found

        until(f"{self.name} says {pattern}", look)

    def stop(self, how=signal.SIGKILL):
        self.process.send_signal(how)
        return self.process.wait(TIMEOUT)

    def lose(self):
        """Ends the program and its pods."""
        if self.process:
            self.stop()
            self.coracle("clean", check=False)

    def cut(self):
        """Packets vanish, and the link stays up."""
        ip(f"link set {self.name} nomaster")

    def mend(self):
        ip(f"link set {self.name} master lan")

    def memory(self):
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        peak, own = (int(re.search(rf"{name}:\s+(\d+)", status)[1]) // 1024 for name in ("VmHWM", "RssAnon"))
        return f"{self.name}: peak RSS {peak} MB, now {own} MB without the program's file"
