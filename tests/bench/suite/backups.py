"""The row on the backup and restore of a volume, at first and after a change, beside restic."""

import os
import random
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass
from pathlib import Path

import parts

from lab import Lab, run
from lab.commands import Word

from . import usage
from .clusters import DEFAULT, Coracle, beside
from .meter import Meter, cost, means
from .results import Outcome, Side
from .setup import Setup

FILES, FILE_BYTES = 100, 10_000_000
# Half of each page is random and half is text, so the files compress to about a half.
PAGE_BYTES = 8000
TEXT = b"a row of a table".ljust(20) * (PAGE_BYTES // 2 // 20)
# Seconds between two samples of the memory.
SAMPLE_INTERVAL = 0.02
# Seconds after a change of the files, by which their times show both programs that they are at rest.
SETTLING = 3


@dataclass
class Subject:
    """A backup program and the directory that it saves."""

    volume: Path
    backup: list[Word]
    # Restores the latest backup to `restored`, over whatever is there.
    restore: list[Word]
    restored: Path


def _write_file(path: Path, seed: int) -> None:
    source = random.Random(seed)
    path.write_bytes(b"".join(source.randbytes(PAGE_BYTES // 2) + TEXT for _ in range(FILE_BYTES // PAGE_BYTES)))


def _memory() -> float:
    return usage.own_memory(usage.own_descendants())


def _step(name: str, command: list[Word], meter: Meter, idle_mib: float) -> Side:
    samples: list[float] = []
    seconds: list[float] = []

    def timed() -> float:
        began = time.monotonic()
        run(*command)
        return time.monotonic() - began

    def sampled() -> None:
        with ThreadPoolExecutor() as pool:
            running = pool.submit(timed)
            while wait([running], SAMPLE_INTERVAL).not_done:
                samples.append(_memory() - idle_mib)
        seconds.append(running.result())

    os.sync()  # A step does not wait for the writes of the one before.
    spent = cost(meter.seconds_with_commands, sampled)
    return {(name, "CPU s"): spent, (name, "s"): seconds[0], (name, "MiB"): max(samples, default=0)}


def _once(setup: Setup, prepare: Callable[[Setup, Lab], Subject]) -> Side:
    with Lab() as lab:
        os.environ["HOME"] = os.environ["XDG_CACHE_HOME"] = str(lab.work)  # Each round begins without caches.
        meter = Meter(lab)
        subject = prepare(setup, lab)
        files = setup.count(FILES)
        idle_mib = _memory()
        figures: Side = {}
        # The last seed changes the first file.
        for turn, seeds in [("first", range(files)), ("repeated", [files])]:
            for seed in seeds:
                _write_file(subject.volume / str(seed % files), seed)
            time.sleep(SETTLING)
            figures |= _step(f"{turn} backup", subject.backup, meter, idle_mib)
            figures |= _step(f"{turn} restore", subject.restore, meter, idle_mib)
            run("diff", "--recursive", "--brief", subject.volume, subject.restored)
        return figures


def _coracle(setup: Setup, lab: Lab) -> Subject:
    """A running pod has the claim, so the node copies the volume and pauses the pod as it would for a database."""
    cluster = Coracle(lab, lab.work, setup.coracle)
    cluster.start()
    cluster.await_node()
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "2Gi"}}}
    cluster.api.create(f"{DEFAULT}/persistentvolumeclaims", "data", spec=claim)
    container = {"name": "c", "image": parts.IMAGE, "volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    cluster.api.create(f"{DEFAULT}/pods", "holder", spec={"containers": [container], "volumes": volumes})
    cluster.host.until("the pod", lambda: cluster.is_running("holder"))
    data, target = cluster.kubeconfig.parent, lab.work / "restored"
    [volume] = data.glob("volumes/pvc-*")
    repository = f"--repository={lab.work}/repository"
    return Subject(
        volume,
        [setup.coracle, "backup", repository, f"--data-dir={data}"],
        [setup.coracle, "restore", repository, f"--data-dir={target}", "--force"],
        target / volume.relative_to(data),
    )


def _restic(setup: Setup, lab: Lab) -> Subject:
    os.environ["RESTIC_PASSWORD"] = "only-for-this-benchmark"
    restic: list[Word] = [*setup.need_peers("restic"), f"--repo={lab.work}/repository"]
    volume, target = lab.work / "volume", lab.work / "restored"
    volume.mkdir()
    run(*restic, "init")
    restore: list[Word] = [*restic, "restore", "latest", f"--target={target}"]
    return Subject(volume, [*restic, "backup", volume], restore, target / volume.relative_to("/"))


def backups(setup: Setup) -> Outcome:
    setup.need("busybox", "diff")

    def measure(prepare: Callable[[Setup, Lab], Subject]) -> Side:
        return means(_once(setup, prepare) for _ in range(setup.rounds))

    return beside(lambda: measure(_coracle), "restic", lambda: measure(_restic))
