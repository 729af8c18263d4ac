"""A machine in qemu with Debian's kernel, cgroup v2 and AppArmor, which sees this host's files and changes none."""

import base64
import lzma
import os
import shlex
import shutil
import socket
from collections.abc import Iterator
from compression import zstd
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from lab import Failure, Host, Lab, run, until
from lab.images import installed

# Unpacked by `.ci/tools guest`, and shown here by `.ci/as-root`.
SYSTEM = Path("/usr/lib/coracle-tests/guest")
# What the guest needs to mount its root. It loads all others from there.
BOOT_MODULES = ("virtio_pci", "virtio_blk", "9pnet_virtio", "9p", "overlay", "crc32c_generic", "ext4")
SHELL_PORT, API_PORT = 22, 6443
# Seconds for one step, by the host's clock.
STEP_TIMEOUT = 1200
# The guest's clock then counts instructions, so that a busy host causes no timeouts in it. It falls behind the host's.
COUNTED_TIME = ("-icount", "shift=1")
# Without AVX, whose emulation is slow. With RDRAND, the first program does not wait for entropy.
PROCESSOR = "qemu64,+ssse3,+sse4.1,+sse4.2,+popcnt,+rdrand"
# What systemd delegates to a user.
DELEGATED = "+cpu +memory +pids"


@dataclass(frozen=True)
class Account:
    name: str
    uid: int


ROOT, USER = Account("root", 0), Account("tester", 4242)
ACCOUNTS = {"root": ROOT, "user": USER}


class Guest:
    """The host reaches its API and its shell on the lab's loopback. The guest itself reaches nothing."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab

    def run(self, script: str) -> str:
        """The output of a script of root, with its errors."""
        try:
            with socket.create_connection(("127.0.0.1", SHELL_PORT), STEP_TIMEOUT) as connection:
                connection.sendall(base64.b64encode(script.encode()) + b"\n")
                status, _, output = connection.makefile(errors="replace").read().partition("\n")
        except OSError as error:
            raise Failure(f"no answer to {script}: {error}") from error
        if status != "0":
            raise Failure(f"exit status {status or 'unknown'} of {script}:\n{output}")
        return output

    def delegate(self, uid: int) -> str:
        """Gives a user a cgroup, and returns the command by which a script enters it."""
        group = f"/sys/fs/cgroup/delegated-{uid}"
        self.run(f"""
            echo {DELEGATED} >/sys/fs/cgroup/cgroup.subtree_control
            mkdir -p {group}/init
            chown {uid} {group}{{,/init}}{{,/cgroup.procs,/cgroup.subtree_control,/cgroup.threads}}""")
        return f"echo $$ >{group}/init/cgroup.procs"

    def login(self, account: Account) -> str:
        """Creates the account, and returns what precedes a command that runs as its owner."""
        home = f"/scratch/home/{account.name}"
        self.run(f"install -d -o {account.uid} -g {account.uid} {home}")
        if account == ROOT:
            return f"HOME={home}"
        self.run(f"""
            echo {account.name}:x:{account.uid}:{account.uid}::{home}:/bin/sh >>/etc/passwd
            echo {account.name}:200000:65536 | tee /etc/subuid >/etc/subgid""")
        become = f"setpriv --reuid={account.uid} --regid={account.uid} --clear-groups"
        return f"{self.delegate(account.uid)}; HOME={home} USER={account.name} PATH=/usr/sbin:/usr/bin {become}"


@contextmanager
def booted(host: Host, name: str, *, counts_time: bool) -> Iterator[Guest]:
    """A new guest, whose console is the log with this name. It may not notice files that the host creates later."""
    kernel = next(SYSTEM.glob("boot/vmlinuz-*"), None)
    if not kernel:
        raise Failure(f"{SYSTEM} has no kernel: run `.ci/tools guest`, and start the trial with .ci/as-root")
    folder = host.lab.work / name
    folder.mkdir()
    _pack_initramfs(folder)
    run("mkfs.ext4", "-q", "-O", "^has_journal", folder / "disk", "16G")
    forwards = ",".join(f"hostfwd=tcp:127.0.0.1:{port}-:{port}" for port in (SHELL_PORT, API_PORT))
    shared = "security_model=none,readonly=on,multidevs=remap"
    qemu = host.launch(
        "qemu-system-x86_64 -accel tcg -m 4G -nodefaults -no-reboot -display none -serial stdio",
        *("-cpu", PROCESSOR),
        *(COUNTED_TIME if counts_time else ()),
        *("-kernel", kernel, "-initrd", folder / "initramfs"),
        *("-append", "console=ttyS0 quiet no_timer_check mitigations=off init_on_alloc=0 cryptomgr.notests panic=-1"),
        *("-drive", f"file={folder}/disk,format=raw,if=virtio,cache=unsafe"),
        *("-virtfs", f"local,path=/,mount_tag=host,{shared}"),
        *("-virtfs", f"local,path={SYSTEM},mount_tag=system,{shared}"),
        *("-netdev", f"user,id=net,restrict=on,{forwards}", "-device", "virtio-net-pci,netdev=net,romfile="),
        name=name,
    )
    try:
        until("the boot", lambda: "guest: ready" in qemu.output(), running=[qemu], timeout=STEP_TIMEOUT)
        guest = Guest(host.lab)
        until("the guest's shell", lambda: guest.run("echo ready"), running=[qemu], timeout=STEP_TIMEOUT)
        yield guest
    finally:
        qemu.stop()
        shutil.rmtree(folder)


def _pack_initramfs(folder: Path) -> None:
    root = folder / "initial"
    for directory in ("guest", "modules"):
        (root / directory).mkdir(parents=True)
    shutil.copy(Path(__file__).with_name("init"), root)
    shutil.copy(installed("busybox", "busybox-static"), root / "guest")
    # Each directory that lacks a program costs the guest a call to the host.
    path = shlex.quote(f"/usr/lib/coracle-tests/bin:/usr/sbin:/usr/bin:{os.environ['PATH']}")
    (root / "guest/environment").write_text(f"export PATH={path} TMPDIR=/scratch/tmp HOME=/scratch/home CI=1\n")
    for number, module in enumerate(_boot_modules()):
        content = module.read_bytes()
        if module.suffix != ".ko":
            content = (lzma if module.suffix == ".xz" else zstd).decompress(content)
        (root / f"modules/{number:02}.ko").write_bytes(content)
    run("sh", "-c", 'cd "$0" && find . | busybox cpio -o -H newc >../initramfs', root)


def _boot_modules() -> list[Path]:
    """Their files, each after those that it depends on. One that is built into the kernel has none."""
    modules = next(SYSTEM.glob("lib/modules/*"))
    lines = [line.replace(":", "").split() for line in (modules / "modules.dep").read_text().splitlines()]
    by_name = {Path(files[0]).name.split(".")[0]: files for files in lines}
    needed = [file for name in BOOT_MODULES for file in reversed(by_name.get(name, []))]
    return [modules / file for file in dict.fromkeys(needed)]
