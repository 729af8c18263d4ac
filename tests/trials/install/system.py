"""A bare Debian 13 with one ordinary user, in namespaces on this machine's kernel."""

import os
import shutil
import signal
import subprocess
from dataclasses import dataclass, field
from pathlib import Path

from lab import Host, Lab, Namespace, run
from lab.commands import Process, Word
from lab.vm.image import SUITES, cache, host_mirror

USER = "newcomer"
HOME = f"/home/{USER}"
CLONE = f"{HOME}/coracle"
NAMESPACES = ("--mount", "--pid", "--uts", "--ipc", "--cgroup")
# Without recommended packages, so that nothing works by their accident.
APT = 'APT::Get::Assume-Yes "true";\nAPT::Install-Recommends "false";\nDPkg::Options { "--force-unsafe-io"; };\n'


def proxy_variables() -> list[str]:
    return [f"{name}={value}" for name, value in os.environ.items() if name.lower().endswith("proxy")]


@dataclass(frozen=True)
class Uplink:
    """The machine's way to package registries. Create it before the lab, which leaves the machine's network."""

    network: Namespace = field(default_factory=lambda: Namespace("/proc/thread-self/ns/net"))
    variables: list[str] = field(default_factory=proxy_variables)


def base_archive() -> Path:
    """Debian's required packages and apt, from the cache if it has them."""
    archive = cache() / "bare-13.tar"
    if not archive.exists():
        partial = archive.with_suffix(".partial")
        mirror = host_mirror()
        flags = ["--variant=minbase", "--format=tar", '--aptopt=Acquire::Languages "none"']
        subprocess.run(["mmdebstrap", *flags, SUITES["13"], partial, *([mirror] if mirror else [])], check=True)
        partial.rename(archive)
    return archive


def child_of(process: Process) -> int:
    """The process that unshare or nsenter has started in the system."""
    return int(Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text())


class System:
    """Its files and processes end with the lab. Its network leads nowhere, except for commands that ask to be online."""

    def __init__(self, lab: Lab, archive: Path, uplink: Uplink, shared: dict[str, Path]) -> None:
        """`shared` has the machine's directories that the system may read, by their paths in the system."""
        self.host = Host(lab, "debian", 1, local=True)
        self.variables = ["LANG=C.UTF-8", "PATH=/usr/sbin:/usr/bin", "DEBIAN_FRONTEND=noninteractive"]
        self._uplink = uplink
        self._root = lab.work / "root"
        self._root.mkdir()
        run("tar", "--extract", "--numeric-owner", "--file", archive, "--directory", self._root)
        self._configure()
        for inside, source in shared.items():
            run("mount", "-o", "X-mount.mkdir,bind,ro", source, self.path(inside))
        boot = self.host.launch("unshare --fork --kill-child", *NAMESPACES, Path(__file__).with_name("boot"), self._root)
        boot.says("booted")
        self._init = child_of(boot)
        lab.callback(boot.stop, signal.SIGKILL)
        run(*self.command(f"sudo useradd --create-home --shell /bin/bash {USER}", "/"))

    def _configure(self) -> None:
        self.path("/etc/apt/apt.conf.d/99trial").write_text(APT)
        shutil.copyfile("/etc/resolv.conf", self.path("/etc/resolv.conf"))
        self.path("/etc/hosts").write_text(Path("/etc/hosts").read_text() + "\n127.0.1.1 debian\n")
        # A site's mirrors may have certificates from its own authority.
        authorities = "/usr/local/share/ca-certificates"
        if Path(authorities).is_dir():
            shutil.copytree(authorities, self.path(authorities), dirs_exist_ok=True)

    def path(self, inside: str) -> Path:
        return self._root / inside.lstrip("/")

    def command(self, line: str, directory: str = CLONE, *, online: bool = False) -> list[Word]:
        """A line in a new login shell of the user. The system has no sudo: a line that begins with it runs as root."""
        enter = ["nsenter", f"--target={self._init}", *NAMESPACES]
        variables = [*self.variables]
        if online:
            enter.append(f"--net=/proc/{os.getpid()}/fd/{self._uplink.network.file.fileno()}")
            variables += self._uplink.variables
        if line.startswith("sudo "):
            variables.append("HOME=/root")
        else:
            enter += ["setpriv", f"--reuid={USER}", f"--regid={USER}", "--init-groups"]
            variables += [f"HOME={HOME}", f"USER={USER}", f"LOGNAME={USER}"]
        shell = ["bash", "--login", "-o", "pipefail", "-c", line.removeprefix("sudo ")]
        return [*enter, "env", "--ignore-environment", f"--chdir={directory}", *variables, *shell]
