"""A host with an installed binary and the default data directory, which a stand-in for ssh reaches."""

import filecmp
import os
import shutil
from pathlib import Path

from lab import Host, Lab, run
from lab.namespace import kill_all, neighbours
from lab.node import READY

# A node in the default directory also writes to /var/lib/kubelet and to the directories of CNI.
MOUNTS = """
mount --bind var /var; mount --make-shared /var
for name in etc opt; do
    mkdir $name $name-work
    mount -t overlay -o lowerdir=/$name,upperdir=$PWD/$name,workdir=$PWD/$name-work $name /$name
done
echo mounted; exec sleep infinity
"""


class Machine(Host):
    def __init__(self, lab: Lab, name: str, number: int, binary: Path) -> None:
        super().__init__(lab, name, number)
        home = lab.work / name
        self.data = home / "var/lib/coracle"
        for folder in ("bin", "var/lib", "var/log", "var/tmp"):
            (home / folder).mkdir(parents=True)
        shutil.copy(binary, home / "bin/coracle")
        holder = self.launch("unshare --mount sh -ec", MOUNTS, name=f"{name}-mounts", cwd=home)
        holder.says("mounted")
        lab.callback(kill_all, lambda: neighbours(holder.pid))
        # No variable of the caller may lead a command to a real cluster.
        variables = f"HOME={home} PATH='{home}/bin:{os.environ['PATH']}' CORACLE_GRACE_PERIOD=0"
        self._shell = home / "shell"
        write_script(self._shell, f'exec env -i {variables} nsenter --target={holder.pid} -m -u -n sh -ec "$1"')

    def sh(self, line: str) -> str:
        return run(self._shell, line)

    def start(self, role: str, flags: str) -> None:
        process = self.launch(self._shell, f"exec coracle {role} --runtime=containers {flags}")
        # Cgroups belong to the real machine, and after an upgrade the node is no longer `process`.
        clean = "coracle down || true; coracle clean --data-dir=/var/lib/coracle"
        self.lab.callback(run, self._shell, clean, check=False)
        process.says(READY[role])

    def runs(self, binary: Path) -> bool:
        process = int((self.data / "lock").read_text())
        return filecmp.cmp(f"/proc/{process}/exe", binary, shallow=False)


def write_ssh(lab: Lab) -> Path:
    """Returns a command for `upgrade --ssh`."""
    write_script(ssh := lab.work / "ssh", f'exec "{lab.work}/$1/shell" "$2"')
    return ssh


def write_script(path: Path, line: str) -> None:
    path.write_text(f"#!/bin/sh\n{line}\n")
    path.chmod(0o755)
