"""The programs of the trial, and images that are made of them."""

import re
from dataclasses import dataclass
from pathlib import Path

from lab import run
from lab.images import Image, installed, libraries, save, tar

PAUSE, POSTGRES = "localhost/pause:1", "localhost/postgres:1"


@dataclass(frozen=True)
class Programs:
    binary: Path
    peers: Path

    @property
    def version(self) -> str:
        return run(self.peers / "kubeadm", "version", "-o", "short").strip()

    def write_images(self, directory: Path) -> Path:
        """kube-proxy and CoreDNS only sleep: no step on upstream's side needs a Service."""
        busybox = installed("busybox", "busybox-static")
        tools = tar({"bin/busybox": busybox}, {f"bin/{name}": "busybox" for name in ["sh", "sleep"]}, ["tmp"])
        sleeper = tar({"usr/local/bin/kube-proxy": b"#!/bin/sh\nexec sleep 1d\n"})
        path = {"Env": ["PATH=/usr/local/bin:/bin"]}
        idle: Image = ([tools, sleeper], {**path, "Entrypoint": ["kube-proxy"]})
        images = {PAUSE: idle, POSTGRES: postgres(tools)}
        # The way out names the first release of the minor version.
        for version in {self.version, re.sub(r"\d+$", "0", self.version)}:
            for name in run(self.peers / "kubeadm", "config", "images", "list", f"--kubernetes-version={version}").split():
                program = self.peers / name.rsplit("/", 1)[1].split(":")[0]
                is_real = program.name in ["etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"]
                images[name] = ([tar({f"usr/local/bin/{program.name}": program})], path) if is_real else idle
        save(directory / "images.tar", images)
        return directory / "images.tar"


def postgres(tools: bytes) -> Image:
    """This machine's PostgreSQL with its libraries."""
    folders = [Path(run("pg_config", flag).strip()) for flag in ["--bindir", "--pkglibdir", "--sharedir"]]
    programs = [folders[0] / name for name in ["initdb", "postgres", "psql"]]
    modules = [folders[1] / name for name in ["plpgsql.so", "dict_snowball.so"]]
    shared = [path for path in folders[2].rglob("*") if path.is_file() and "man" not in path.parts]
    files: dict[str, bytes | Path] = {str(path)[1:]: path for path in [*programs, *modules, *shared]}
    files |= libraries(*programs)
    files["etc/passwd"] = b"postgres:x:999:999::/tmp:/bin/sh\n"
    layer = tar(files, directories=["var/run/postgresql", "usr/share/zoneinfo"])
    return [tools, layer], {"Env": [f"PATH={folders[0]}:/bin"], "User": "999"}
