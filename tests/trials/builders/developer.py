"""A developer's machine with one builder, and a running cluster `dev` that has the image `base:1`."""

import json
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from walk.machine import Machine

from lab import Lab, run, until
from lab.images import Image, installed, libraries, save, tar

BUILDER_IMAGE = "docker.io/moby/buildkit:v0.35.2"


@dataclass(frozen=True)
class Way:
    # The value of --with.
    builder: str
    flags: Sequence[str] = ()
    is_rootless: bool = False
    # The user has no subordinate IDs.
    has_one_id: bool = False


WAYS = {
    "cluster": Way("cluster"),
    "isolated": Way("cluster", ["--isolated", "--nodes=2"]),
    "rootless": Way("cluster", is_rootless=True),
    "rootless-isolated": Way("cluster", ["--isolated"], is_rootless=True),
    "one-id": Way("cluster", is_rootless=True, has_one_id=True),
    **{name: Way(name) for name in ("buildkit", "docker", "podman", "buildah")},
}


def busybox() -> bytes:
    program = installed("busybox", "busybox-static")
    links = {f"bin/{name}": "busybox" for name in run(program, "--list").split() if name != "busybox"}
    return tar({"bin/busybox": program}, links, ["tmp", "etc"])


def builder_image(peers: Path) -> Image:
    """Stands in for the pinned image, with the same version of BuildKit."""
    runc = installed("runc", "runc")
    programs = {f"usr/bin/{path.name}": path for path in (peers / "buildkitd", peers / "buildctl", runc)}
    config = {"Entrypoint": ["buildkitd"], "Env": ["PATH=/usr/bin:/bin"]}
    return [busybox(), tar({**programs, **libraries(runc)})], config


class Developer(Machine):
    def __init__(self, lab: Lab, binary: Path, peers: Path, way: Way) -> None:
        super().__init__(lab, binary, is_rootless=way.is_rootless)
        self.way = way
        if way.has_one_id:
            for name in ("subuid", "subgid"):
                (lab.work / name).write_text("")
        # The engines write here whatever their settings say.
        for directory in ("/etc/docker", "/var/lib/containers"):
            run("mount", "-t", "tmpfs", "-o", "X-mount.mkdir", "engine", directory)
        base = self.home / "base.tar"
        save(base, {"docker.io/library/base:1": ([busybox()], {"Env": ["PATH=/bin"]})})
        lab.callback(self.attempt, self.binary, "rm", "dev")
        self.coracle("up", "-d", "--cluster=dev", *way.flags)
        match way.builder:
            case "cluster":
                save(self.images, {BUILDER_IMAGE: builder_image(peers)})
                self.coracle("image", "import", self.images, base)
            case "buildkit":
                self._set(PATH=f"{peers}:{os.environ['PATH']}")
                self.host.launch(peers / "buildkitd", "--containerd-worker=false", f"--root={lab.work}/buildkit", name="buildkitd")
                until("buildkitd", lambda: self.run("buildctl", "debug", "workers"))
                self.coracle("image", "import", base)
            case "docker":
                self.write({"daemon.json": json.dumps({"iptables": False, "data-root": f"{lab.work}/docker"})})
                self.host.launch("dockerd", f"--config-file={self.home}/daemon.json", name="dockerd")
                until("dockerd", lambda: self.run("docker", "load", "--input", base))
            case program:
                self._keep_storage_here(installed(program, program).resolve().parents[1])
                # They cache no step over an image without a history, such as those of `save`.
                self.write({"base/Dockerfile": "FROM scratch\nADD layer.tar /\nENV PATH=/bin\n"})
                (self.home / "base/layer.tar").write_bytes(busybox())
                self.run(program, "build", "--tag=docker.io/library/base:1", "base")

    def _set(self, **variables: object) -> None:
        place = self.wrapper.index(f"HOME={self.home}")
        self.wrapper[place:place] = [f"{name}={value}" for name, value in variables.items()]

    def _keep_storage_here(self, prefix: Path) -> None:
        storage = f'[storage]\ndriver = "overlay"\ngraphroot = "{self.lab.work}/containers"\nrunroot = "/run/containers"\n'
        policy = json.dumps({"default": [{"type": "insecureAcceptAnything"}]})
        self.write({"storage.conf": storage, ".config/containers/policy.json": policy})
        # Their own limits are above those of some machines.
        containers = '[containers]\nnetns = "host"\ndefault_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]\n'
        helpers = [str(prefix / folder / "podman") for folder in ("lib", "libexec")]
        engine = f'[engine]\ncgroup_manager = "cgroupfs"\nhelper_binaries_dir = {json.dumps(helpers)}\n'
        self.write({"containers.conf": containers + engine})
        self._set(CONTAINERS_STORAGE_CONF=self.home / "storage.conf", CONTAINERS_CONF=self.home / "containers.conf")

    def write(self, files: Mapping[str, str]) -> None:
        """Paths are below the home directory."""
        for name, text in files.items():
            (self.home / name).parent.mkdir(parents=True, exist_ok=True)
            (self.home / name).write_text(text)
