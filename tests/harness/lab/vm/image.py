"""Disk images of Debian systems, built once and cached outside the checkout.

One image serves every cell of a release. All packages are installed here, in a chroot at native speed, with their
services disabled; a machine starts those that its cell is about.
"""

import fcntl
import hashlib
import os
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

SUITES = {"12": "bookworm", "13": "trixie"}
GUEST = Path(__file__).resolve().parent / "guest"
DISK_SIZE = "8G"


@dataclass(frozen=True)
class Image:
    """The files that boot one release."""

    folder: Path

    @property
    def disk(self) -> Path:
        return self.folder / "disk.raw"

    @property
    def kernel(self) -> Path:
        return self.folder / "vmlinuz"

    @property
    def key(self) -> Path:
        """The ssh key of root and of the user."""
        return self.folder / "key"


def cache() -> Path:
    folder = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "coracle" / "hosts"
    folder.mkdir(parents=True, exist_ok=True)
    return folder


def host_mirror() -> str | None:
    """The Debian mirror of this host's apt, if it has one."""
    if not shutil.which("apt-get"):
        return None
    query = ["apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian"]
    mirrors = subprocess.run(query, capture_output=True, text=True, check=True).stdout.split()
    return mirrors[0] if mirrors else None


def provide(release: str, mirror: str | None) -> Image:
    """The image of a release, which is built if the cache has none from the present recipe."""
    recipe = hashlib.sha256(b"".join((GUEST / name).read_bytes() for name in ("install", "configure")))
    home = cache() / f"debian-{release}"
    home.mkdir(exist_ok=True)
    image = Image(home / f"image-{recipe.hexdigest()[:12]}")
    with (home / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not image.disk.exists():
            print(f"Building Debian {release}; the log is {home / 'build.log'}", flush=True)
            for outdated in home.glob("image-*"):
                shutil.rmtree(outdated)
            _build(SUITES[release], mirror or host_mirror(), home, image)
    return image


def _build(suite: str, mirror: str | None, home: Path, image: Image) -> None:
    root = home / "root"
    with (home / "build.log").open("w") as log:

        def run(*command: str | Path) -> None:
            # Mounts end with the namespace, so that none is left below a folder that is removed later.
            isolated = ["unshare", "--mount", "--pid", "--uts", "--fork", "--kill-child", "--mount-proc", *command]
            subprocess.run(isolated, stdin=subprocess.DEVNULL, stdout=log, stderr=log, check=True, umask=0o022)

        def in_chroot(script: str, *arguments: str) -> None:
            shutil.copy(GUEST / script, root / "tmp" / script)
            run("chroot", root, f"/tmp/{script}", *arguments)

        if not (home / "bootstrapped").exists():
            if root.exists():
                shutil.rmtree(root)
            run("debootstrap", "--variant=minbase", suite, root, *([mirror] if mirror else []))
            (home / "bootstrapped").touch()
        for name in ("etc/resolv.conf", "etc/hosts"):
            shutil.copy(Path("/") / name, root / name)
        in_chroot("install")
        image.folder.mkdir()
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "tests", "-f", image.key)
        in_chroot("configure", image.key.with_suffix(".pub").read_text())
        shutil.copy(max(root.glob("boot/vmlinuz-*"), key=os.path.getmtime), image.kernel)
        unfinished = image.disk.with_suffix(".new")
        run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0", "-d", root, unfinished, DISK_SIZE)
        unfinished.rename(image.disk)
