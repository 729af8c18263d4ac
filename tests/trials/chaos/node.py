"""A host with a server or an agent, its own disk and its own wall clock."""

import contextlib
import json
from pathlib import Path

from lab import Lab, run, until
from lab.disk import Disk, mounts_below
from lab.namespace import kill_all
from lab.node import Node

CGROUPS = Path("/sys/fs/cgroup")


class FaultyNode(Node):
    def __init__(self, lab: Lab, name: str, number: int, binary: Path, clock_library: Path) -> None:
        super().__init__(lab, name, number, binary)
        self.disk, self._shift = Disk(lab.work / name), lab.work / f"{name}.shift"
        self.data = self.disk.path / "data"
        self.wrapper = ["env", f"LD_PRELOAD={clock_library}", f"CLOCK_SHIFT={self._shift}"]
        # The node's id in the names of its cgroups, namespaces and interfaces.
        self._tag = ""
        lab.callback(self.disk.unmount)
        self.disk.mount()

    def start(self, *arguments: str) -> None:
        super().start(*arguments)
        # Now, because a disk without power cannot be read.
        self._tag = json.loads((self.data / "runtime/network.json").read_text())["cluster_id"]

    def shift_clock(self, seconds: int) -> None:
        new = self._shift.with_suffix(".new")
        new.symlink_to(str(seconds))
        new.replace(self._shift)

    def tag(self) -> str:
        with contextlib.suppress(OSError, ValueError):  # Its first start has failed early.
            self._tag = self._tag or json.loads((self.data / "runtime/network.json").read_text())["cluster_id"]
        return self._tag or "none"

    def clean(self) -> None:
        """Takes away all that a host has in memory, without the help of the program under test."""
        self.stop()
        # First those that are forked, but are no shim yet.
        kill_all(self._forks)
        kill_all(self._pod_processes)
        for namespace in self._pod_namespaces():
            run("umount", "--lazy", namespace, check=False)
            namespace.unlink()
        until("the removal of cgroups", self._remove_cgroups, lambda left: not left)
        Path(f"/run/coracle/clusters/{self.tag()}.json").unlink(missing_ok=True)
        self.disk.unmount()

    def _forks(self) -> list[str]:
        found = []
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):  # It has ended.
                if f"--data-dir={self.data}" in (process / "cmdline").read_text(errors="replace").split("\0"):
                    found.append(process.name)
        return found

    def _pod_processes(self) -> list[str]:
        found, group = [], f"/coracle-{self.tag()}/"
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):  # It has ended.
                words = (process / "cmdline").read_text(errors="replace").split("\0")
                is_shim = words[1:2] == ["shim"] and any(f"{self.data}/" in word for word in words)
                if words[0] and (is_shim or group in (process / "cgroup").read_text()):
                    found.append(process.name)
        return found

    def _pod_namespaces(self) -> list[Path]:
        return list(Path("/run/netns").glob(f"cora-{self.tag()}-*"))

    def _cgroups(self) -> list[Path]:
        """Those of v2, or of each hierarchy of v1."""
        return [*CGROUPS.glob(f"coracle-{self.tag()}"), *CGROUPS.glob(f"*/coracle-{self.tag()}")]

    def _remove_cgroups(self) -> list[Path]:
        for top in self._cgroups():
            for group in sorted(top.glob("**/"), reverse=True):
                group.rmdir()
        return self._cgroups()

    def _links(self) -> list[str]:
        return [
            link["ifname"] for link in json.loads(self.run("ip -json link")) if link["ifname"] not in ("lo", "eth0")
        ]

    def traces_of_pods(self) -> list[str]:
        found = [f"process {one}" for one in self._pod_processes()]
        found += [f"namespace {one}" for one in self._pod_namespaces()]
        found += [f"mount {one}" for one in mounts_below(self.data)]
        found += [f"link {one}" for one in self._links() if one.startswith(f"cv{self.tag()}-")]
        found += [f"cgroup {one}" for top in self._cgroups() for one in top.glob("*/")]
        found += [f"address {one}" for one in json.loads((self.data / "runtime/ipam.json").read_text())["holders"]]
        for logs in Path("/var/log/pods").glob("*"):
            with contextlib.suppress(OSError):  # It is just being made or removed.
                found += [f"file {logs}"] if str((logs / ".coracle").readlink()).startswith(f"{self.tag()}:") else []
        patterns = ("kubelet/pods/*", "kubelet/logs/pods/*", "pods/*", "logs/pods/*", "runtime/sandboxes/*")
        patterns_of_volumes = ("volumes/[!.]*", "volumes/.bin/removing-*")  # The bin keeps released ones.
        files = [one for pattern in patterns + patterns_of_volumes for one in self.data.glob(pattern)]
        return found + [f"file {one}" for one in files if not one.name.startswith("built-in-")]

    def traces(self) -> list[str]:
        """Those of the node too."""
        found = [f"link {one}" for one in self._links()] + [f"cgroup {one}" for one in self._cgroups()]
        found += [f"rules in {one}" for one in self.run("nft list tables").splitlines()]
        return self.traces_of_pods() + found
