"""Flags and host requirements that `run` and `shell` share."""

import argparse
import os
import shutil
import sys
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[3]
GUEST = Path(__file__).resolve().parent / "guest"
TOOLS = ("debootstrap", "qemu-system-x86_64", "mkfs.ext4", "ip", "ssh", "ssh-keygen", "unshare", "kubectl")


def add_machine_flags(parser: argparse.ArgumentParser) -> None:
    binary = Path(os.environ.get("CORACLE") or REPOSITORY / "target/release/coracle")
    parser.add_argument("--coracle", type=Path, default=binary, help="the binary to test (default: %(default)s)")
    parser.add_argument("--mirror", help="Debian mirror (default: that of this host's apt, or debootstrap's)")
    parser.add_argument("--accel", choices=("tcg", "kvm"), default="tcg", help="default: tcg, which is emulation")
    parser.add_argument("--cpus", type=int, default=1, help="CPUs of a machine (default: 1)")


def require_host(coracle: Path, *more_tools: str) -> None:
    """Exits with the reason if this host cannot run a machine."""
    if os.geteuid() != 0:
        sys.exit("debootstrap and network namespaces need root")
    if missing := [tool for tool in (*TOOLS, *more_tools) if not shutil.which(tool)]:
        sys.exit(f"not on the PATH: {', '.join(missing)}; tests/trials/hosts/README.md names the packages")
    if not coracle.is_file():
        sys.exit(f"{coracle} does not exist: run `cargo build --release`, or name a binary with --coracle")
