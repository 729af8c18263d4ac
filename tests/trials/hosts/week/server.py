"""The operator's machine, and the ways to talk to the server on it.

kubectl and curl run on this host, next to the machine, as they would on the operator's laptop.
"""

import json
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from lab import run, until
from lab.vm import world
from lab.vm.image import Image
from lab.vm.machine import DATA_MOUNT, Hardware, Machine

# Seconds for a long command, a wait, and one attempt within a wait. All allow for emulation on a busy host.
DEADLINE = 900
WAIT_TIMEOUT = 360
ATTEMPT_TIMEOUT = 90

UNIT = "coracle-server.service"
DATA_DIR = f"{DATA_MOUNT}/coracle"
# The operator's copy of the binary, which `install` copies to /usr/local/bin.
DOWNLOAD = "/root/coracle"
PAGE = "the page of the week"


def eventually[T](what: str, look: Callable[[], T], holds: Callable[[T], object] = bool) -> T:
    return until(what, look, holds, pause=3, timeout=WAIT_TIMEOUT)


@dataclass(frozen=True)
class Server:
    machine: Machine
    system: Image
    hardware: Hardware
    binary: Path
    previous: Path | None
    mirror: str | None
    # Seconds for which the step `outage` keeps the service stopped.
    outage: int
    # Logs, and the files that the operator keeps off the machine.
    folder: Path

    def boot_anew(self) -> None:
        """Replaces the machine with one whose disks have never seen Coracle."""
        self.machine.stop()
        self.machine.start(self.system, "plain", {}, self.hardware)

    def root(self, script: str) -> str:
        return self._typed("root", script)

    def user(self, script: str) -> str:
        return self._typed("user", script)

    def _typed(self, account: str, script: str) -> str:
        """Runs a command of the operator, and records it with its output."""
        with (self.folder / "commands.log").open("a") as log:
            print(f"{account}$ {script}", file=log, flush=True)
            said = self.machine.run(account, f"exec 2>&1; {script}", timeout=DEADLINE)
            print(said, file=log)
        return said

    def take_kubeconfig(self) -> None:
        kubeconfig = self.folder / "kubeconfig"
        kubeconfig.touch(0o600)
        kubeconfig.write_text(self.machine.run("root", f"cat {DATA_DIR}/admin.kubeconfig"))

    def kubectl_line(self, *arguments: str | Path) -> list[str]:
        flags = ("--kubeconfig", self.folder / "kubeconfig", "--cache-dir", self.machine.folder / "kubectl")
        return self.machine.outside("kubectl", *flags, f"--server=https://{world.MACHINE}:6443", *arguments)

    def kubectl(self, *arguments: str | Path, stdin: str = "", timeout: float = ATTEMPT_TIMEOUT) -> str:
        return run(*self.kubectl_line(*arguments), stdin=stdin, timeout=timeout)

    def get(self, *arguments: str) -> Any:
        return json.loads(self.kubectl("get", *arguments, "--output=json"))

    def start_pod(self, name: str, command: list[str], **container: object) -> None:
        """Creates a pod that runs once, with an emptyDir at /scratch."""
        container |= {"command": command, "volumeMounts": [{"name": "scratch", "mountPath": "/scratch"}]}
        spec = {
            "restartPolicy": "Never",
            "volumes": [{"name": "scratch", "emptyDir": {}}],
            "containers": [{"name": name, "image": "tools:week", **container}],
        }
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}
        self.kubectl("create", "--filename=-", stdin=json.dumps(pod))

    def delete_pod(self, name: str) -> None:
        eventually(f"the deletion of {name}", lambda: self.kubectl("delete", "pod", name, "--ignore-not-found") or True)

    def page(self) -> str:
        """One request through the Ingress, from another host."""
        curl = ("curl", "--silent", "--show-error", "--fail", "--noproxy", "*", "--max-time", "30")
        return run(*self.machine.outside(*curl, "--header", "Host: page.example", f"http://{world.MACHINE}/"))

    def invocation(self) -> str:
        """A value that changes with each start of the service."""
        return self.machine.run("root", f"systemctl show --value --property=InvocationID {UNIT}").strip()

    def containers(self) -> list[str]:
        """The pods of the applications, each with its container and the number of its restarts."""
        return sorted(
            f"{pod['metadata']['name']} {status.get('containerID')} {status['restartCount']}"
            for pod in self.get("pods", "--selector=app")["items"]
            for status in pod["status"].get("containerStatuses", [])
        )
