"""A virtual machine in a network namespace of its own, which has no way out.

All state is in the namespace and in one folder, both named after the machine, so that any process can drive or stop
it. Its disk forgets every change at the end.
"""

import shlex
import shutil
import subprocess
import sys
from pathlib import Path

from ..commands import Failure, run, until
from ..namespace import kill_all
from . import world
from .image import GUEST, Image, cache

# Seconds, generous enough for emulation on a busy host.
BOOT_TIMEOUT = 400
PREPARE_TIMEOUT = 700
COMMAND_TIMEOUT = 180

HOSTS = ("plain", "docker", "ufw", "firewalld", "docker+ufw")
KERNEL_ARGUMENTS = "root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet mitigations=off net.ifnames=0 panic=-1"


class Machine:
    def __init__(self, name: str) -> None:
        self.namespace = f"coracle-hosts-{name}"
        self.folder = cache() / f"machine-{name}"
        self.console = self.folder / "console.log"

    def exists(self) -> bool:
        return Path("/run/netns", self.namespace).exists()

    def outside(self, *command: str | Path) -> list[str]:
        """The command line that runs a program of this host next to the machine."""
        return ["ip", "netns", "exec", self.namespace, *map(str, command)]

    def ssh(self, account: str, *options: str) -> list[str]:
        """The command line of a login. An account's commands share one connection, and so one session."""
        return self.outside("ssh", "-F", self.folder / "ssh_config", *options, f"{account}@{world.MACHINE}")

    def run(self, account: str, script: str, stdin: bytes = b"", timeout: float = COMMAND_TIMEOUT) -> str:
        """The output of a shell script in the machine."""
        return run(*self.ssh(account), script, stdin=stdin, timeout=timeout)

    def log_out(self, account: str, port: int) -> None:
        """Ends the shared connection to a port, if there is one."""
        if (self.folder / f"{account}-{port}").exists():
            run(*self.ssh(account, "-p", str(port), "-O", "exit"))

    def copy(self, source: Path, target: str) -> None:
        """Copies a file in by a rename, which also replaces a running program."""
        new, mode = shlex.quote(f"{target}.new"), source.stat().st_mode & 0o777
        self.run("root", f"cat >{new} && chmod {mode:o} {new} && mv {new} {shlex.quote(target)}", source.read_bytes())

    def start(self, image: Image, host: str, programs: dict[str, Path], accelerator: str, processors: int) -> None:
        """Boots with the programs in /usr/local/bin, and starts the packages that the kind of host names."""
        if self.folder.exists():
            shutil.rmtree(self.folder)
        self.folder.mkdir()
        self._make_network()
        self._write_ssh_config(image)
        self._pack(programs)
        self._spawn("world", sys.executable, "-B", world.__file__)
        qemu = self._spawn("qemu", *self._qemu(image, accelerator, processors))
        self._await_login(qemu)
        self.run("root", f"sh -s {host.replace('+', ' ')}", (GUEST / "prepare").read_bytes(), PREPARE_TIMEOUT)

    def stop(self) -> None:
        """Ends every process in the namespace, all of which were started for this machine, and removes it."""
        if not self.exists():
            return
        kill_all(lambda: run("ip", "netns", "pids", self.namespace).split())
        run("ip", "netns", "delete", self.namespace)
        (self.folder / "programs.raw").unlink(missing_ok=True)

    def _make_network(self) -> None:
        run("ip", "netns", "add", self.namespace)
        commands = f"""link set lo up
            address add {world.ADDRESS}/32 dev lo
            tuntap add tap0 mode tap
            address add {world.GATEWAY}/24 dev tap0
            link set tap0 up"""
        run(*self.outside("ip", "-batch", "-"), stdin=commands)

    def _write_ssh_config(self, image: Image) -> None:
        # A copy, because a new recipe replaces the image, also while a machine runs.
        key = shutil.copy(image.key, self.folder)
        (self.folder / "ssh_config").write_text(f"""
            IdentityFile "{key}"
            IdentitiesOnly yes
            BatchMode yes
            StrictHostKeyChecking no
            UserKnownHostsFile /dev/null
            LogLevel ERROR
            KexAlgorithms curve25519-sha256
            ConnectTimeout 30
            ControlMaster auto
            ControlPath "{self.folder}/%r-%p"
            ControlPersist yes
        """)

    def _pack(self, programs: dict[str, Path]) -> None:
        content = self.folder / "programs"
        content.mkdir()
        for name, program in programs.items():
            shutil.copy(program, content / name)
            (content / name).chmod(0o755)
        run("mkfs.ext4", "-q", "-L", "programs", "-d", content, self.folder / "programs.raw", "4G")
        shutil.rmtree(content)

    def _qemu(self, image: Image, accelerator: str, processors: int) -> list[str]:
        # Vector instructions newer than these are slower to emulate than the plain code that they replace.
        model = "host" if accelerator == "kvm" else "Westmere"
        return [
            *("qemu-system-x86_64", "-nodefaults", "-no-reboot", "-display", "none", "-machine", "q35"),
            *("-accel", accelerator, "-cpu", model, "-smp", str(processors), "-m", "3G"),
            *("-kernel", str(image.kernel), "-append", KERNEL_ARGUMENTS, "-serial", f"file:{self.console}"),
            *("-drive", f"file={image.disk},format=raw,if=none,id=root,snapshot=on"),
            *("-device", "nvme,drive=root,serial=root"),
            *("-drive", f"file={self.folder / 'programs.raw'},format=raw,if=virtio,cache=unsafe"),
            *("-netdev", "tap,id=uplink,ifname=tap0,script=no,downscript=no"),
            *("-device", "virtio-net-pci,netdev=uplink,romfile=", "-device", "virtio-rng-pci"),
        ]

    def _spawn(self, name: str, *command: str) -> subprocess.Popen[bytes]:
        with (self.folder / f"{name}.log").open("w") as log:
            return subprocess.Popen(
                self.outside(*command), stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True
            )

    def _await_login(self, qemu: subprocess.Popen[bytes]) -> None:
        def ended_or_up() -> bool:
            # Users may log in only once the boot is over. The status is not 0 if any unit failed.
            script = "systemctl is-system-running --wait; mountpoint /usr/local/bin"
            return qemu.poll() is not None or bool(self.run("root", script))

        until(f"a login, see {self.console}", ended_or_up, pause=1, timeout=BOOT_TIMEOUT)
        if qemu.poll() is not None:
            raise Failure(f"qemu ended, see {self.console}: {(self.folder / 'qemu.log').read_text()}")
