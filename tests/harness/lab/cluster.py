"""A cluster of nodes in a lab."""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from .commands import Word, until
from .hosts import NETWORK, Lab
from .images import Image, installed, save
from .namespace import Namespace
from .node import Node
from .root import make_root_disposable

# An address for `coracle server --vip`.
VIP = f"{NETWORK}.100"


class Cluster:
    """Empty until `up` or `join` starts its first server."""

    def __init__(self, lab: Lab, kubectl: Path = Path("kubectl")) -> None:
        self.lab, self.kubeconfig = lab, lab.work / "kubeconfig"
        self.servers: list[Node] = []
        self.agents: list[Node] = []
        # kubectl as the administrator, and where it runs.
        self.command: list[Word] = [kubectl, f"--kubeconfig={self.kubeconfig}", f"--cache-dir={lab.work}/cache"]
        self._client: Namespace = lab.switch

    @property
    def first(self) -> Node:
        return self.servers[0]

    def up(self, node: Node, *flags: str) -> None:
        node.start("up", *flags)
        self.kubeconfig.symlink_to(node.data / "admin.kubeconfig")
        self.servers, self._client = [node], node

    def join(self, node: Node, role: str, *flags: str) -> None:
        """Starts a `server` or an `agent` with real containers."""
        if self.servers:
            token = self.lab.work / f"{node.name}.token"  # A copy, for restarts while the first server's disk is away.
            token.write_bytes((self.first.data / f"{role}-token").read_bytes())
            flags += (f"--server={self.first.url}", f"--token-file={token}")
        node.start(role, "--runtime=containers", f"--node-name={node.name}", *flags)
        (self.servers if role == "server" else self.agents).append(node)
        if not self.kubeconfig.exists():
            self.kubeconfig.write_text(node.coracle("server", "kubeconfig"))

    def join_kubelet(self, node: Node, *flags: str) -> None:
        """Starts `coracle kubelet` with a bootstrap token, without waiting."""
        config = self.first.run(node.binary, "token", "create", "--print-kubeconfig", f"--kubeconfig={self.kubeconfig}")
        bootstrap = self.lab.work / f"{node.name}.conf"
        bootstrap.write_text(config.replace("127.0.0.1", self.first.address))
        node.spawn("kubelet", f"--bootstrap-kubeconfig={bootstrap}", f"--kubeconfig={node.data}/kubelet.conf", *flags)
        self.agents.append(node)

    def leader(self) -> Node:
        """The server with the virtual address, which is the store's leader unless the store is external."""

        def holders() -> list[Node]:
            return [server for server in self.servers if f"{VIP}/" in server.ip("address")]

        return until("one holder of the virtual address", holders, lambda found: len(found) == 1)[0]

    def kubectl(self, line: str, *more: Word, stdin: str = "", check: bool = True) -> str:
        """The output of kubectl. The first argument is split at spaces."""
        return self._client.run(*self.command, *line.split(), *more, stdin=stdin, check=check)

    def get(self, line: str) -> Any:
        """The result of `kubectl get`, parsed."""
        return json.loads(self.kubectl(f"get --output=json {line}"))


def single_node(lab: Lab, binary: Path, images: Mapping[str, Image], *needed: Path) -> Cluster:
    """`coracle up` on this process's host, under a disposable root in which the `needed` paths stay visible."""
    kubectl = installed("kubectl", "kubectl")
    make_root_disposable(lab, binary, kubectl, *needed)
    cluster, node = Cluster(lab, kubectl), Node(lab, "node", 1, binary, local=True)
    if images:
        save(archive := lab.work / "images.tar", images)
        node.import_images(archive)
        archive.unlink()
    cluster.up(node, "--runtime=containers", f"--bind-address={node.address}")
    return cluster
