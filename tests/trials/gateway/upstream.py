"""Programs, definitions and images from the Go modules that ../peers/gateway pins. Labs have no network, so call these before."""

import json
import re
import subprocess
from pathlib import Path

from lab import run
from lab.images import Image, installed, tar

PEERS = Path(__file__).resolve().parents[1] / "peers"
API = "sigs.k8s.io/gateway-api"


def build(peers: Path, peer: str, last_program: str) -> None:
    if not (peers / last_program).exists():
        subprocess.run([PEERS / "build", peer, "--into", peers], check=True)


def module(name: str) -> Path:
    return Path(json.loads(run("go", "-C", PEERS / "gateway", "mod", "download", "-json", name))["Dir"])


def definitions() -> str:
    """The standard channel, as one file."""
    return "\n---\n".join(file.read_text() for file in sorted(module(API).glob("config/crd/standard/*.yaml")))


def image(program: Path) -> Image:
    """As upstream's images, it has no shell, and a user without privileges."""
    users = {"etc/passwd": b"nonroot:x:65532:65532::/:/sbin/nologin\n", "etc/group": b"nonroot:x:65532:\n"}
    return [tar({program.name: program, **users}, directories=["tmp"])], {"Entrypoint": [f"/{program.name}"], "User": "65532:65532"}


def images_of_suite(peers: Path) -> dict[str, Image]:
    # Only tests of UDPRoute ask CoreDNS, but the suite waits for its pod.
    idle = ["/busybox", "sh", "-c", "trap 'exit 0' TERM; /busybox sleep inf & wait"]
    stand_in: Image = [tar({"busybox": installed("busybox", "busybox-static")})], {"Entrypoint": idle}
    recipes = {"echo-basic": image(peers / "echo-basic"), "coredns": stand_in}
    source = module(f"{API}/conformance")
    manifests = "\n".join(file.read_text() for folder in ("base", "tests") for file in (source / folder).rglob("*.yaml"))
    return {tag: recipes[name] for tag, name in re.findall(r"image: (\S+/([\w-]+):\S+)", manifests) if name in recipes}
