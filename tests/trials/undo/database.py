"""A Helm release of PostgreSQL on an agent: its namespace is deleted, the leader is killed, and an undo brings it back."""

import json
import time
from datetime import UTC, datetime
from pathlib import Path

from moving.programs import POSTGRES, postgres

from lab import Host, Lab, until
from lab.cluster import VIP, Cluster
from lab.images import installed, save, tar
from lab.node import Node

HERE = Path(__file__).resolve().parent
KINDS = "statefulsets,controllerrevisions,services,secrets,serviceaccounts,persistentvolumeclaims,persistentvolumes"


class Shop:
    def __init__(self, cluster: Cluster, binary: Path, namespace: str = "shop") -> None:
        self.cluster, self.binary = cluster, binary
        self.namespace = namespace

    def call(self, program: str | Path, *words: str | Path) -> str:
        """On a machine that has nothing of the cluster but its kubeconfig."""
        return self.cluster.lab.switch.run(program, *words, f"--kubeconfig={self.cluster.kubeconfig}", "-n", self.namespace)

    def install(self) -> None:
        self.call("helm", "install", "db", HERE / "chart", "--create-namespace", "--wait")
        until("a table", lambda: self.sql("create table rows as select generate_series(1, 1000)") == [])

    def sql(self, statement: str) -> list[str]:
        return self.cluster.kubectl(f"-n {self.namespace} exec db-0 -- psql -XAtq -h 127.0.0.1 -c", statement).split()

    def uids(self) -> dict[str, str]:
        found = self.cluster.get(f"-n {self.namespace} {KINDS}")["items"]
        found = [one for one in found if one.get("spec", {}).get("claimRef", one["metadata"])["namespace"] == self.namespace]
        return {f"{one['kind']} {one['metadata']['name']}": one["metadata"]["uid"] for one in found}

    def expect_rows(self) -> None:
        until("the rows", lambda: self.sql("select count(*) from rows"), lambda rows: rows == ["1000"])


def start(lab: Lab, binary: Path) -> Cluster:
    cluster = Cluster(lab)
    Host(lab, "client", 9, local=True)
    for number in (1, 2, 3):
        cluster.join(Node(lab, f"server-{number}", number, binary), "server", f"--vip={VIP}", "--encrypt-secrets")
    tools = tar({"bin/busybox": installed("busybox", "busybox-static")}, {"bin/sh": "busybox"}, ["tmp"])
    save(archive := lab.work / "images.tar", {POSTGRES: postgres(tools)})
    agent = Node(lab, "agent", 4, binary)
    agent.import_images(archive)
    cluster.join(agent, "agent")

    def voters() -> int:
        return sum(not member.get("isLearner") for member in json.loads(cluster.first.ctl("member", "list", "-w", "json"))["members"])

    until("three voters", voters, lambda count: count == 3)
    return cluster


def lose_and_recover(lab: Lab, binary: Path) -> None:
    cluster = start(lab, binary)
    shop = Shop(cluster, binary)
    shop.install()
    before = shop.uids()

    cluster.kubectl("delete namespace shop --as=intern --as-group=system:masters --wait=false")
    cluster.leader().stop()
    until("the end of the volume", lambda: cluster.get("persistentvolumes,namespaces")["items"], is_without_shop)
    last = shop.call(binary, "history").splitlines()[-1]
    assert "as intern deleted Namespace shop" in last, last
    print(last, flush=True)

    begun = time.monotonic()
    print(shop.call(binary, "undo", "namespace/shop", "--yes"), end="")
    written = time.monotonic() - begun
    shop.expect_rows()
    print(f"the undo took {written:.1f} s, and the rows were back after {time.monotonic() - begun:.1f} s", flush=True)
    assert shop.uids() == before, f"{shop.uids()} is not {before}"

    shop.call("helm", "upgrade", "db", HERE / "chart", "--set=note=second", "--wait")
    shop.expect_rows()
    for command in (["upgrade", "db", str(HERE / "chart"), "--set=note=third"], ["uninstall", "db"]):
        shop.call("helm", *command, "--wait")
        shop.call(binary, "undo", "--release=db", "--yes")
        assert json.loads(shop.call("helm", "get", "values", "db", "-o=json")) == {"note": "second"}
        shop.expect_rows()
    shop.call("helm", "upgrade", "db", HERE / "chart", "--set=note=fourth", "--wait")
    print("helm upgrades the release, also after undos of an upgrade and of an uninstallation", flush=True)
    go_back(shop)


def go_back(shop: Shop) -> None:
    """One undo mends an upgrade, an uninstallation, a deleted claim and a new installation on an empty one."""
    good = datetime.now(UTC).isoformat()
    shop.call("helm", "upgrade", "db", HERE / "chart", "--set=note=wrong", "--wait")
    shop.call("helm", "uninstall", "db", "--wait")
    shop.cluster.kubectl("-n shop delete persistentvolumeclaims --all")
    shop.call("helm", "install", "db", HERE / "chart", "--wait")
    print(shop.call(shop.binary, "undo", f"--to={good}", "--yes"), end="")
    shop.expect_rows()
    assert json.loads(shop.call("helm", "get", "values", "db", "-o=json")) == {"note": "fourth"}
    shop.call("helm", "upgrade", "db", HERE / "chart", "--set=note=fifth", "--wait")


def is_without_shop(objects: list[dict[str, dict[str, str]]]) -> bool:
    return not any(one["metadata"]["name"].startswith(("shop", "pvc-")) for one in objects)
