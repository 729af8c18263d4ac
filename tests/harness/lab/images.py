"""Container images made of this machine's files."""

import hashlib
import io
import json
import os
import re
import shutil
import sys
import tarfile
from collections.abc import Container, Iterable, Mapping, Sequence
from pathlib import Path

from .commands import run

# The layers of an image, as tar archives, and the field `config` of its configuration.
Image = tuple[Sequence[bytes], Mapping[str, object]]


def installed(program: str, package: str) -> Path:
    return Path(shutil.which(program) or sys.exit(f"{program} is missing: install the package {package}"))


def libraries(*programs: Path) -> dict[str, Path]:
    """The shared libraries of these programs, by their places in an image."""
    found = re.findall(r"(/\S+) \(0x", run("ldd", *programs, check=False))
    # Only its cache leads the loader to a library outside the usual directories, such as a newer compiler's.
    return {path[1:]: Path(path) for path in [*found, "/etc/ld.so.cache"]}


def tar(
    files: Mapping[str, bytes | Path],
    links: Mapping[str, str] | None = None,
    directories: Iterable[str] = (),
    setuid: Container[str] = (),
) -> bytes:
    """An archive of executable files, symbolic links and world-writable directories."""
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for name in directories:
            entry = tarfile.TarInfo(name)
            entry.type, entry.mode = tarfile.DIRTYPE, 0o1777
            archive.addfile(entry)
        for name, source in files.items():
            content = source.read_bytes() if isinstance(source, Path) else source
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o4755 if name in setuid else 0o755
            archive.addfile(entry, io.BytesIO(content))
        for name, target in (links or {}).items():
            entry = tarfile.TarInfo(name)
            entry.type, entry.linkname = tarfile.SYMTYPE, target
            archive.addfile(entry)
    return buffer.getvalue()


def save(path: Path, images: Mapping[str, Image]) -> None:
    """Writes images by their names into one archive, as `docker save` does."""
    platform = {"os": "linux", "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine]}
    digests: dict[bytes, str] = {}

    def add(blob: bytes) -> str:
        if blob not in digests:
            digests[blob] = hashlib.sha256(blob).hexdigest()
        return digests[blob]

    manifest = []
    for name, (layers, config) in images.items():
        rootfs = {"type": "layers", "diff_ids": [f"sha256:{add(layer)}" for layer in layers]}
        whole = json.dumps({**platform, "config": config, "rootfs": rootfs}).encode()
        manifest.append({"Config": add(whole), "RepoTags": [name], "Layers": [add(layer) for layer in layers]})
    blobs = {digest: blob for blob, digest in digests.items()}
    path.write_bytes(tar({**blobs, "manifest.json": json.dumps(manifest).encode()}))
