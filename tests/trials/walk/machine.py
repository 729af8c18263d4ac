"""The user's machine: a home directory, an installed binary, and the commands that the user types."""

import itertools
import json
import os
import shutil
import subprocess
import time
from datetime import UTC, datetime
from pathlib import Path

from lab import TIMEOUT, Failure, Host, Lab, run
from lab.commands import Word

from . import shop

NOBODY = 65534
TOKEN = "walker"
FOREIGN_CONTEXT = "foreign"


class Machine:
    def __init__(self, lab: Lab, binary: Path, *, is_rootless: bool) -> None:
        self.lab = lab
        self.host = Host(lab, "laptop", 1, local=True)
        self.home = lab.work / "home"
        self.clusters = self.home / "clusters"
        self.kubeconfig = self.home / ".kube/config"
        self.images = self.home / "images.tar"
        self.tokens = self.home / "tokens.csv"
        # A copy, because upgrades replace it.
        self.binary = self.home / "coracle"
        self._numbers = itertools.count(1)
        self._log = lab.enter_context((lab.logs / "commands.log").open("w", buffering=1))
        self._furnish(binary)
        # No variable of the caller may lead a command to a real cluster or kubeconfig.
        self.wrapper: list[Word] = ["env", "--ignore-environment", f"--chdir={self.home}", f"PATH={os.environ['PATH']}"]
        self.wrapper += [f"HOME={self.home}", f"TMPDIR={self.home}", f"CORACLE_CLUSTERS_DIR={self.clusters}"]
        if is_rootless:
            self._give_to_nobody()

    def _furnish(self, binary: Path) -> None:
        self.home.mkdir(0o700)
        self.clusters.mkdir()
        self.kubeconfig.parent.mkdir()
        self.kubeconfig.touch(0o600)
        context = {"name": FOREIGN_CONTEXT, "context": {"cluster": "elsewhere", "user": "somebody"}}
        self.kubeconfig.write_text(json.dumps({"apiVersion": "v1", "kind": "Config", "contexts": [context]}))
        self.tokens.write_text(f"{TOKEN},walker,1\n")
        shop.save_image(self.images)
        shutil.copy(binary, self.binary)
        self._cover("/etc/resolv.conf", "nameserver 127.0.0.1\n")

    def _give_to_nobody(self) -> None:
        for path in ("/etc/subuid", "/etc/subgid"):
            self._cover(path, "nobody:200000:65536\n")
        self.lab.work.chmod(0o755)
        run("chown", "-R", f"{NOBODY}:{NOBODY}", self.home)
        self.wrapper += ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]

    def _cover(self, path: str, text: str) -> None:
        """Replaces a file, in the lab's mounts only."""
        cover = self.lab.work / Path(path).name
        cover.write_text(text)
        cover.chmod(0o644)
        run("mount", "--bind", cover, path)

    def unique(self, stem: str) -> str:
        return f"{stem}-{next(self._numbers)}"

    def note(self, text: str) -> None:
        print(f"{datetime.now(UTC):%H:%M:%S} {text}", file=self._log)

    def attempt(self, *command: Word, host: Host | None = None) -> subprocess.CompletedProcess[str]:
        """Runs a command as the user, and logs it with its output."""
        host = host or self.host
        line = " ".join(map(str, command)).replace(f"{self.home}/", "")
        self.note(f"{host.name}$ {line}")
        begun = time.monotonic()
        words = [*host.prefix, *self.wrapper, *command]
        try:
            with host.entered():
                done = subprocess.run(words, input="", capture_output=True, text=True, timeout=TIMEOUT, check=False)
        except subprocess.TimeoutExpired as expired:
            raise Failure(f"no end after {TIMEOUT} s: {line}: {expired.stderr!r}") from expired
        self._log.write(f"{done.stderr}{done.stdout}[status {done.returncode}, {time.monotonic() - begun:.1f} s]\n")
        done.args = line
        return done

    def run(self, *command: Word, host: Host | None = None) -> str:
        """The standard output of a command that has to succeed."""
        done = self.attempt(*command, host=host)
        if done.returncode != 0:
            raise Failure(f"exit status {done.returncode} of {done.args}: {done.stderr.strip()}")
        return done.stdout

    def refuses(self, *command: Word, saying: str, host: Host | None = None) -> None:
        done = self.attempt(*command, host=host)
        if done.returncode == 0 or saying not in done.stderr or "Usage:" in done.stderr:
            raise Failure(f"{done.args} has to be refused with {saying!r}, but said: {done.stderr}{done.stdout}")

    def coracle(self, *arguments: Word) -> str:
        return self.run(self.binary, *arguments)
