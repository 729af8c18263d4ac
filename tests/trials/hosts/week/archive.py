"""The archive of the week's images, made of Debian's packages without a registry."""

import hashlib
from pathlib import Path

from lab import run
from lab.images import save, tar
from lab.vm import image

HERE = Path(__file__).resolve().parent
ENTRYPOINT = HERE.parents[1] / "applications/debian/entrypoints/postgres"
# Seconds.
BUILD_TIMEOUT = 1800
ENVIRONMENT = [
    "PATH=/usr/local/bin:/usr/lib/postgresql/15/bin:/usr/sbin:/usr/bin",
    "PGDATA=/var/lib/postgresql/data",
    "PGUSER=postgres",
    "PGPASSWORD=only-for-this-test",
]


def write(path: Path, mirror: str | None) -> None:
    """Writes `postgres:week` and `tools:week`. Their common layer is built once for each recipe."""
    recipe = hashlib.sha256((HERE / "build").read_bytes()).hexdigest()[:12]
    debian = image.cache() / f"week-{recipe}.tar"
    if not debian.exists():
        print(f"Building {debian}", flush=True)
        for outdated in image.cache().glob("week-*.tar"):
            outdated.unlink()
        run(HERE / "build", debian, *filter(None, [mirror or image.host_mirror()]), timeout=BUILD_TIMEOUT)
    layers = [debian.read_bytes(), tar({"usr/local/bin/entrypoint": ENTRYPOINT, "usr/local/bin/visit": HERE / "visit"})]
    postgres = {
        "Entrypoint": ["entrypoint"],
        "Cmd": ["postgres", "-c", "listen_addresses=*", "-c", "shared_buffers=32MB", "-c", "jit=off"],
        "Env": ENVIRONMENT,
        "StopSignal": "SIGINT",
    }
    save(path, {"postgres:week": (layers, postgres), "tools:week": (layers, {"Env": ENVIRONMENT})})
