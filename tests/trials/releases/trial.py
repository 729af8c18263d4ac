"""The course of the trial. Each release has to use the history, the deleted volumes and the pods of the other."""

import json
from collections.abc import Sequence
from pathlib import Path

from moving.programs import POSTGRES, postgres
from undo.database import Shop

from lab import TIMEOUT, Failure, Host, Lab, run, until
from lab.cluster import Cluster
from lab.images import installed, save, tar

from .load import Load
from .machine import Machine, write_ssh

# The history keeps the updates of an object of this size as differences.
LARGE = " ".join(map(str, range(1000)))
# On a follower, 0.1.0 can lose a name to the controller that makes a stand-in, and then gives this advice.
LOST_NAME = "another object has its name, or has yet to go; run the command again"
OLD_REPEATS = 10


class Trial:
    def __init__(self, lab: Lab, old: Path, new: Path) -> None:
        self.lab = lab
        self.old = old
        self.new = new
        Host(lab, "client", 9, local=True)
        self.servers = [Machine(lab, f"server-{number}", number, old) for number in (1, 2, 3)]
        self.hosts = [*self.servers, Machine(lab, "agent", 4, old)]
        self.cluster = Cluster(lab)
        self._start()
        self.shop = Shop(self.cluster, new)
        self.load = Load(self.shop, [server.address for server in self.servers])

    def _start(self) -> None:
        links = {"bin/sh": "busybox", "bin/sleep": "busybox"}
        tools = tar({"bin/busybox": installed("busybox", "busybox-static")}, links, ["tmp"])
        save(archive := self.lab.work / "images.tar", {POSTGRES: postgres(tools)})
        first = self.servers[0]
        for host in self.hosts:
            role, flags = ("server", "--encrypt-secrets --ingress") if host in self.servers else ("agent", "")
            if host is not first:
                flags += f" --server=https://{first.address}:6443 --token-file={first.data}/{role}-token"
            host.start(role, flags)
            host.sh(f"coracle image import {archive} --data-dir=/var/lib/coracle")
        self.cluster.kubeconfig.write_text(first.sh("coracle server kubeconfig"))
        until("three voters", lambda: first.sh("coracle server ls"), lambda table: table.count("voter") + table.count("leader") == 3)

    def run(self) -> None:
        archive, outlet, kiosk = (Shop(self.cluster, self.new, name) for name in ("archive", "outlet", "kiosk"))
        for shop in (self.shop, archive, outlet, kiosk):
            shop.install()
        self.shop.call("kubectl", "create", "configmap", "prices", f"--from-literal=list={LARGE}")
        self.set_price("first")
        self.set_price("old")
        old_update = self.last_update(self.old)
        archived = archive.uids()
        for shop in (archive, outlet, kiosk):
            self.delete(shop, self.old)
        self.load.start()
        pods = self.pods("--namespace=shop")

        self.move("apply", self.hosts[:1], self.new)
        self.bring_back(outlet, self.new)
        for host in self.hosts[1:]:
            self.move("apply", [host], self.new)
        self.bring_back(kiosk, self.new)
        self.restart_database(outlet)
        self.delete(outlet, self.new)
        self.set_price("new")
        new_update = self.last_update(self.new)

        self.move("rollback", self.hosts, self.old)
        self.bring_back(outlet, self.old)
        self.restart_database(kiosk)
        self.delete(kiosk, self.old)
        self.undo_or_refuse(new_update)

        self.move("apply", self.hosts, self.new)
        for shop in (archive, kiosk):
            self.bring_back(shop, self.new)
        assert archive.uids() == archived, f"{archive.uids()} is not {archived}"
        for update, expected in [(new_update, "old"), (old_update, "first")]:
            self.shop.call(self.new, "undo", update, "--yes")
            assert self.price() == expected, self.price()
        assert self.pods("--namespace=shop") == pods, f"the pods were {pods}"
        print(until("a healthy cluster", lambda: self.servers[0].sh("coracle status")))
        print(f"passed: {self.load.check()}")

    def move(self, command: str, hosts: Sequence[Machine], target: Path) -> None:
        """Runs `coracle upgrade`, which has to leave all containers running."""
        before = self.pods("--all-namespaces")
        names = ",".join(host.name for host in hosts)
        flags = [f"--host={names}", f"--ssh={write_ssh(self.lab)}", "--data-dir=/var/lib/coracle", "--yes"]
        print(f"== upgrade {command} --host {names}", flush=True)
        with_notes = ["sh", "-c", 'exec "$@" 2>&1', "-"]
        print(run(*with_notes, self.new, "upgrade", command, *flags, timeout=TIMEOUT * len(hosts)), end="")
        assert all(host.runs(target) for host in hosts), f"not all of {names} run {target}"
        print(self.load.check(), flush=True)
        after = self.pods("--all-namespaces")
        assert after == before, f"{before - after} became {after - before}"

    def pods(self, scope: str) -> set[tuple[str, str, str, int]]:
        """Waits until all pods are ready, and returns the identities of their containers."""
        self.cluster.kubectl(f"wait pods --all {scope} --for=condition=Ready --timeout={TIMEOUT}s")
        return {
            (pod["metadata"]["name"], pod["metadata"]["uid"], container["containerID"], container["restartCount"])
            for pod in self.cluster.get(f"pods {scope}")["items"]
            for container in pod["status"]["containerStatuses"]
            # These stand for the parts of the restarted process.
            if not container["containerID"].startswith("coracle-built-in:")
        }

    def delete(self, shop: Shop, binary: Path) -> None:
        volume = self.cluster.get(f"-n {shop.namespace} pvc data-db-0")["spec"]["volumeName"]
        self.cluster.kubectl("delete namespace", shop.namespace)
        until("the end of the volume", lambda: volume not in self.cluster.kubectl("get pv"))
        listing = ["history", "volumes", f"--kubeconfig={self.cluster.kubeconfig}"]
        until("the volume in the bin", lambda: volume in run(binary, *listing))

    def bring_back(self, shop: Shop, binary: Path) -> None:
        repeats = OLD_REPEATS if binary == self.old else 0
        for attempt in range(repeats + 1):
            try:
                shop.call(binary, "undo", f"namespace/{shop.namespace}", "--yes")
                break
            except Failure as failure:
                if attempt == repeats or LOST_NAME not in str(failure):
                    raise
                print(f"repeating the undo, as the old release advises: {LOST_NAME}", flush=True)
        shop.expect_rows()
        print(f"the namespace {shop.namespace} is back with its rows", flush=True)

    def restart_database(self, shop: Shop) -> None:
        """A new container has to find its volume in a pod that the other release has set up."""
        self.cluster.kubectl(f"-n {shop.namespace} exec db-0 -- busybox kill -INT 1", check=False)
        field = "--output=jsonpath={..restartCount}"
        until("the restart", lambda: shop.call("kubectl", "get", "pod/db-0", field), lambda count: count == "1")
        shop.expect_rows()

    def undo_or_refuse(self, update: str) -> None:
        """The old release may be unable to read the new one's record, but must not write a wrong value."""
        try:
            self.shop.call(self.old, "undo", update, "--yes")
        except Failure as refusal:
            assert "no longer has its former state" in str(refusal), refusal
            print(f"the old release cannot undo the update: {refusal}", flush=True)
            assert self.price() == "new", self.price()
        else:
            assert self.price() == "old", self.price()
            self.set_price("new")

    def price(self) -> str:
        data: dict[str, str] = self.cluster.get("-n shop configmap prices")["data"]
        assert data["list"] == LARGE, data
        return data["price"]

    def set_price(self, price: str) -> None:
        self.shop.call("kubectl", "patch", "configmap/prices", "--patch", json.dumps({"data": {"price": price}}))

    def last_update(self, binary: Path) -> str:
        """The number of the price's last change, which the history has to list."""
        number: str = self.cluster.get("-n shop configmap prices")["metadata"]["resourceVersion"]
        assert number in self.shop.call(binary, "history", "configmap/prices", "--output=json")
        return number
