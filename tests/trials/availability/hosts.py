"""A host with one Coracle, which can be killed and started again."""

import re
import signal
from pathlib import Path

from lab import NETWORK, Host

VIP = f"{NETWORK}.100"


class Member(Host):
    def __init__(self, lab, binary, name, number):
        super().__init__(lab, name, number)
        self.binary, self.url, self.data = binary, f"https://{self.address}:6443", lab.logs / name
        self.process, self.words = None, []
        lab.callback(self.lose)

    def coracle(self, *words):
        return self.run(self.binary, *words, f"--data-dir={self.data}")

    def spawn(self, *words):
        """Without words, as the last time."""
        self.words = words or self.words
        self.process = self.launch(self.binary, *self.words, f"--data-dir={self.data}")
        self.says = self.process.says

    def start(self, *words):
        self.spawn(*words)
        self.says("ready in|is registered|witness listens")

    def stop(self, how=signal.SIGKILL):
        return self.process.stop(how)

    def lose(self):
        """Ends the program and its pods."""
        if self.process:
            self.stop()
            self.remove_pods(self.binary, self.data)

    def memory(self):
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        peak, own = (int(re.search(rf"{name}:\s+(\d+)", status)[1]) // 1024 for name in ("VmHWM", "RssAnon"))
        return f"{self.name}: peak RSS {peak} MB, now {own} MB without the program's file"
