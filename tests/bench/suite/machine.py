"""The description of a run: its machine, its build and the versions of the peers."""

import hashlib
import json
import os
import platform
import re
import statistics
import tempfile
import time
from pathlib import Path

from lab import run

from .setup import ROOT, Setup
from .usage import CGROUPS

SYNCS = 200
VERSION_FLAGS = {
    "etcd": "--version",
    "kube-apiserver": "--version",
    "kube-controller-manager": "--version",
    "kube-scheduler": "--version",
    "kubelet": "--version",
    "kube-proxy": "--version",
    "containerd": "--version",
    "runc": "--version",
    "coredns": "--version",
    "kubectl": "version --client",
    "nginx": "-v",
    "restic": "version",
    "slirp4netns": "--version",
}


def _sync_milliseconds() -> float:
    times = []
    with tempfile.TemporaryFile(buffering=0) as file:
        for _ in range(SYNCS):
            file.write(bytes(4096))
            began = time.monotonic()
            os.fdatasync(file.fileno())
            times.append(time.monotonic() - began)
    return statistics.median(times) * 1000


def machine() -> dict[str, str]:
    cpuinfo = Path("/proc/cpuinfo").read_text()
    model = re.search(r"model name\s*: (.*)", cpuinfo)
    kind = run("findmnt", "--first-only", "--noheadings", "--output=FSTYPE", "--target", tempfile.gettempdir()).strip()
    virtual = ", in a virtual machine" if " hypervisor" in cpuinfo else ""
    return {
        "CPU": f"{len(os.sched_getaffinity(0))} cores of {model[1] if model else platform.machine()}{virtual}",
        "memory": f"{os.sysconf('SC_PHYS_PAGES') * os.sysconf('SC_PAGESIZE') / 2**30:.0f} GiB",
        "disk": f"{kind}, where an append of 4 KiB with `fdatasync` takes {_sync_milliseconds():.2f} ms",
        "system": platform.freedesktop_os_release()["PRETTY_NAME"],
        "kernel": f"Linux {platform.release()} with cgroup v{2 if (CGROUPS / 'cgroup.controllers').exists() else 1}",
        "load before the run": f"{os.getloadavg()[1]:.1f}",
    }


def build(coracle: Path, profile: str) -> dict[str, str]:
    with coracle.open("rb") as file:
        digest = hashlib.file_digest(file, "sha256").hexdigest()
    version = json.loads(run(coracle, "version", "-o", "json"))["coracle"]
    # The checkout may belong to the user who has called sudo.
    commit = run("git", "-c", f"safe.directory={ROOT}", "-C", ROOT, "describe", "--always", "--dirty", check=False)
    return {
        "Coracle": f"{version}, {profile}",
        "binary": f"{coracle.stat().st_size / 1e6:.1f} MB, SHA-256 {digest[:16]}…",
        "checkout": commit.strip() or "none",
    }


def versions(setup: Setup) -> dict[str, str]:
    found = {}
    for name, flags in VERSION_FLAGS.items():
        if path := setup.find(name):
            # nginx prints it as an error.
            number = re.search(r"\d+\.\d+\.\d+", run("sh", "-c", f'"$0" {flags} 2>&1', path, check=False))
            found[name] = number[0] if number else "unknown"
    return found
