"""A cluster whose first host is that of this process."""

from pathlib import Path

import registry
import runtimes
from lab import Host, run


def isolate(work: Path) -> None:
    """Gives the lab its own /var/lib, in which the drivers' manifests have their paths."""
    (work / "lib").mkdir()
    run("mount", "--bind", work / "lib", "/var/lib")
    Path("/var/lib/kubelet").symlink_to(work / "host-1/kubelet")


def start(lab, options, runtime=runtimes.containers):
    """Starts all nodes, with the images of `images.tar` in the lab's directory, and returns the kubeconfig."""
    kubeconfig = lab.work / "host-1/admin.kubeconfig"
    for number in range(1, options.nodes + 1):
        host = Host(lab, f"host-{number}", number, local=number == 1)
        host.launch(*registry.command(lab.work), name=f"{host.name}-registry")
        data = lab.work / host.name
        flags = runtime(host, options, data)
        lab.callback(host.remove_pods, options.binary, data)
        if number == 1:
            host.launch(options.binary, "up", *flags, "--bind-address", host.address, "--data-dir", data).says("ready in")
        else:
            join(host, options, data, flags, f"--kubeconfig={kubeconfig}")
    return kubeconfig


def join(host, options, data, flags, admin):
    bootstrap = data.with_suffix(".conf")
    bootstrap.write_text(host.run(options.binary, "token", "create", "--print-kubeconfig", admin))
    host.launch(options.binary, "kubelet", *flags, "--hostname-override", host.name, "--root-dir", data,
                "--bootstrap-kubeconfig", bootstrap, "--kubeconfig", data / "kubelet.conf", "--cluster-dns", "10.96.0.10")
    for state in ["create", "condition=Ready"]:
        host.run(options.peers / "kubectl", admin, "wait", f"--for={state}", f"node/{host.name}", "--timeout=60s")
