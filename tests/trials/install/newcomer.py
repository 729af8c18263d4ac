"""A user who types the commands of the pages."""

import os
import signal
import subprocess

from lab import TIMEOUT, Failure, run, until
from lab.images import installed, save, tar

from .pages import RESULTS, ROOT
from .system import CLONE, USER, System, child_of

# The beginnings of the commands that download packages. They have no time limit but that of the whole trial.
DOWNLOADING = ("sudo apt", "cargo install", "tests/run")


class Newcomer:
    def __init__(self, system: System) -> None:
        self._system = system

    def type(self, *lines: str, directory: str = CLONE) -> None:
        for line in lines:
            print(f"$ {line}", flush=True)
            online = line.startswith(DOWNLOADING)
            command = self._system.command(line, directory, online=online)
            limit = [] if online else ["timeout", str(3 * TIMEOUT)]
            if status := subprocess.run([*limit, *command], stdin=subprocess.DEVNULL, check=False).returncode:
                raise Failure(f"exit status {status} of: {line}")

    def repeat(self, line: str, result: str) -> None:
        print(f"$ {line}", flush=True)
        command = self._system.command(f"exec 2>&1; {line}")
        print(until(repr(result), lambda: run(*command, check=False), lambda output: result in output, pause=1))

    def start_compilation(self, line: str, directory: str) -> None:
        """Kills the command at its first crate."""
        print(f"$ {line}", flush=True)
        command = self._system.command(f"exec 2>&1; {line}", directory, online=True)
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, start_new_session=True) as process:
            for output in process.stdout or []:
                print(output, end="", flush=True)
                if output.lstrip().startswith("Compiling "):
                    os.killpg(process.pid, signal.SIGKILL)
                    return
        raise Failure(f"nothing was compiled by: {line}")

    def run_cluster(self, line: str) -> None:
        """Runs a cluster in the foreground, checks that its pods are real, and presses Ctrl-C."""
        print(f"$ {line}", flush=True)
        cluster = self._system.host.launch(*self._system.command(f"exec {line}"), name="up")
        try:
            cluster.says("export KUBECONFIG=.*\n")
            export = next(text for text in cluster.output().splitlines() if text.startswith("export "))
            self.type(f"{export}; kubectl run first --image coracle/hello:1")
            self.repeat(f"{export}; kubectl logs first", "listens on port 8080")
            self.type(f"{export}; kubectl delete pod first")
            os.kill(child_of(cluster), signal.SIGINT)
            until("the end after Ctrl-C", lambda: cluster.poll() is not None)
        finally:
            print(cluster.output(), flush=True)
        if cluster.returncode:
            raise Failure(f"exit status {cluster.returncode} after Ctrl-C of: {line}")

    def follow(self, lines: list[str]) -> None:
        """Types the README's examples. Docker is installed only when one calls it."""
        for line in lines:
            if line.startswith("docker ") and not self._system.path("/usr/bin/docker").exists():
                self._install_docker()
            if result := next((text for start, text in RESULTS.items() if line.startswith(start)), None):
                self.repeat(line, result)
            else:
                self.type(line)

    def _install_docker(self) -> None:
        """Debian's Docker. It reaches no registry, so the example's base image is made of this machine's BusyBox."""
        self.type("sudo apt install docker.io docker-cli docker-buildx", f"sudo usermod -aG docker {USER}")
        self._system.host.launch(*self._system.command("sudo dockerd"), name="docker").says("API listen on")
        name = (ROOT / "examples/app/Dockerfile").read_text().split("\nFROM ")[1].split()[0]
        links = {"bin/httpd": "busybox", "bin/cat": "busybox"}
        layer = tar({"bin/busybox": installed("busybox", "busybox-static")}, links)
        save(self._system.path("/tmp/base.tar"), {name: ([layer], {"Env": ["PATH=/bin"]})})
        self.type("docker load --input /tmp/base.tar")
