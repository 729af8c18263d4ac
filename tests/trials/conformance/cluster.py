"""A cluster whose first host is that of this process."""

from pathlib import Path

import registry
import runtimes

from lab import run
from lab.cluster import Cluster
from lab.node import Node


def isolate(work: Path) -> None:
    """Gives the lab its own /var/lib, in which the drivers' manifests have their paths."""
    (work / "lib").mkdir()
    run("mount", "--bind", work / "lib", "/var/lib")
    Path("/var/lib/kubelet").symlink_to(work / "host-1/kubelet")


def start(lab, options, runtime=runtimes.containers):
    """Starts all nodes, with the images of `images.tar` in the lab's directory, and returns the kubeconfig."""
    cluster = Cluster(lab, options.peers / "kubectl")
    for number in range(1, options.nodes + 1):
        node = Node(lab, f"host-{number}", number, options.binary, local=number == 1)
        node.launch(*registry.command(lab.work), name=f"{node.name}-registry")
        flags = runtime(node, options)
        if options.isolated:
            cluster.up(node, *flags, "--isolated", "--nodes", str(options.nodes))
            break
        if number == 1:
            cluster.up(node, *flags, "--bind-address", node.address)
            continue
        cluster.join_kubelet(node, *flags, "--hostname-override", node.name, "--cluster-dns", "10.96.0.10")
        for state in ["create", "condition=Ready"]:
            cluster.kubectl(f"wait --for={state} node/{node.name} --timeout=60s")
    return cluster.kubeconfig
