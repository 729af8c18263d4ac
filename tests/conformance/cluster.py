"""A cluster of hosts made of network namespaces, whose default route leads nowhere."""

import ctypes
import os
import subprocess
import sys

import registry
import runtimes
from images import output
from processes import spawn

CLONE_NEWNET = 0x40000000
NETWORK = "198.51.100"


def ip(commands, enter=()):
    subprocess.run([*enter, "ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


def addressed(link, number):
    return ["link set lo up", f"address add {NETWORK}.{number}/24 dev {link}", f"link set {link} up",
            f"route add default via {NETWORK}.254"]


def start(stack, options, work, runtime=runtimes.containers):
    """Moves this process to the first host, starts all nodes, and returns the kubeconfig."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
        sys.exit(f"cannot make a network namespace: {os.strerror(ctypes.get_errno())}")
    ip(["link add lan type bridge", *addressed("lan", 1)])
    spawn(stack, registry.command(work), os.devnull)
    data, log = work / "host-1", options.out / "host-1.log"
    flags = runtime(stack, options, data, [])
    up = [options.binary, "up", *flags, "--bind-address", f"{NETWORK}.1", "--data-dir", data]
    if not spawn(stack, up, log).stdout.readline().startswith("ready in"):
        sys.exit(f"the cluster did not start:\n{log.read_text()}")
    for number in range(2, options.nodes + 1):
        join(stack, options, work, runtime, number)
    return data / "admin.kubeconfig"


def join(stack, options, work, runtime, number):
    name, first = f"host-{number}", work / "host-1"
    holder = spawn(stack, ["unshare", "--net", "sh", "-c", "echo; exec sleep infinity"], os.devnull)
    holder.stdout.readline()
    enter = ["nsenter", f"--net=/proc/{holder.pid}/ns/net"]
    ip([f"link add {name} type veth peer name eth0 netns {holder.pid}", f"link set {name} master lan up"])
    ip(addressed("eth0", number), enter)
    spawn(stack, [*enter, *registry.command(work)], os.devnull)
    data, bootstrap = work / name, work / f"{name}.conf"
    flags = runtime(stack, options, data, enter)
    admin = f"--kubeconfig={first / 'admin.kubeconfig'}"
    bootstrap.write_text(output(options.binary, "token", "create", "--print-kubeconfig", admin))
    kubelet = [options.binary, "kubelet", *flags, "--hostname-override", name, "--root-dir", data,
               "--bootstrap-kubeconfig", bootstrap, "--kubeconfig", data / "kubelet.conf", "--cluster-dns", "10.96.0.10"]
    # Pods outlive their kubelet.
    stack.callback(output, *enter, options.binary, "clean", "--data-dir", data)
    spawn(stack, [*enter, *kubelet], options.out / f"{name}.log")
    for state in ["create", "condition=Ready"]:
        output(options.peers / "kubectl", admin, "wait", f"--for={state}", f"node/{name}", "--timeout=60s")
