"""Checks of a running cluster: the manual's first steps, and what users try next. Each raises Failure."""

import re
from collections.abc import Callable
from pathlib import Path

from cluster import Cluster
from options import GUEST, REPOSITORY

from lab import Failure, run, until
from lab.vm import world
from lab.vm.machine import Machine
from lab.vm.terminal import Terminal

Check = Callable[[Cluster], None]

# Seconds. Rules return within 30 s of a reload and metrics come every 15 s; the rest is for emulation.
RETRY_TIMEOUT = 60
ATTEMPT_TIMEOUT = 25
POD_TIMEOUT = "--timeout=120s"

CURL = ("curl", "--silent", "--show-error", "--fail", "--noproxy", "*", "--max-time", "10")
# The limit of the pod `limited` in pods.yaml.
MEMORY_LIMIT = 200 << 20


def eventually(expected: str, attempt: Callable[[], str]) -> None:
    """Repeats the attempt until its output contains the expected text."""
    until(repr(expected), attempt, lambda got: expected in got, pause=2, timeout=RETRY_TIMEOUT)


def in_pod(cluster: Cluster, pod: str, *command: str) -> str:
    return cluster.kubectl("exec", pod, "--", *command, timeout=ATTEMPT_TIMEOUT)


def fetch_in_pod(cluster: Cluster, url: str, expected: str) -> None:
    eventually(expected, lambda: in_pod(cluster, "deployment/hello", "wget", "-qO-", url))


def await_pod(cluster: Cluster, name: str) -> None:
    cluster.kubectl("wait", "--for=condition=Ready", f"pod/{name}", POD_TIMEOUT)


def real_pods(cluster: Cluster) -> None:
    if notes := [note for note in cluster.notes() if "simulated" in note]:
        raise Failure(notes[0])


def refusal(machine: Machine, prefix: str) -> str:
    """The output of a start that has to fail, and to name the flag for simulated pods."""
    output = machine.run("user", f"! {prefix} coracle up -d 2>&1")
    if "--runtime hollow" not in output:
        raise Failure(output)
    return output


def explained_refusal(machine: Machine, prefix: str) -> None:
    """Where containers cannot run, the start fails and names the cause."""
    output = refusal(machine, prefix)
    if not any(cause in output for cause in ("namespace", "cgroup", "privileged", "CAP_SYS_ADMIN")):
        raise Failure(f"no cause is named: {output}")


def allowed_by_one_command(machine: Machine) -> None:
    """Without user namespaces, the start fails. Runs the command that its message names."""
    output = refusal(machine, "")
    command = re.search(r"(sudo sysctl -w [\w.]+=\d+|echo 'abi .*/coracle-local)", output)
    if not command:
        raise Failure(output)
    machine.run("user", command[1])


def default_profile(cluster: Cluster) -> None:
    """A container that names no profile of AppArmor has the default one, and so has a command that enters it."""
    for process in ("1", "self"):
        profile = in_pod(cluster, "deployment/hello", "cat", f"/proc/{process}/attr/current")
        if profile.strip() != "coracle-default (enforce)":
            raise Failure(f"process {process} has the profile {profile}")


def deployment(cluster: Cluster) -> None:
    cluster.kubectl("create", "deployment", "hello", "--image=coracle/hello:1", "--replicas=3")
    cluster.kubectl("apply", "-f", REPOSITORY / "examples/node-port.yaml")
    cluster.kubectl("rollout", "status", "deployment/hello", POD_TIMEOUT)


def more_pods(cluster: Cluster) -> None:
    cluster.kubectl("apply", "-f", REPOSITORY / "examples/web.yaml", "-f", Path(__file__).with_name("pods.yaml"))


def node_port(cluster: Cluster) -> None:
    eventually("hello-", lambda: cluster.nearby("curl -fsS -m 10 http://localhost:30080"))


def node_port_from_outside(cluster: Cluster) -> None:
    eventually("hello-", lambda: run(*cluster.machine.outside(*CURL, f"http://{world.MACHINE}:30080")))


def service_name(cluster: Cluster) -> None:
    fetch_in_pod(cluster, "hello", "hello-")


def logs(cluster: Cluster) -> None:
    eventually("[pod/hello-", lambda: cluster.kubectl("logs", "-l", "app=hello", "--prefix"))


def host_port(cluster: Cluster) -> None:
    await_pod(cluster, "web")
    eventually("web", lambda: cluster.nearby("curl -fsS -m 10 http://localhost:8080"))


def outside_page(cluster: Cluster) -> None:
    fetch_in_pod(cluster, f"http://{world.ADDRESS}/", world.PAGE)


def outside_name(cluster: Cluster) -> None:
    eventually(world.ADDRESS, lambda: in_pod(cluster, "deployment/hello", "nslookup", world.NAME))


def host_page(cluster: Cluster) -> None:
    fetch_in_pod(cluster, f"http://{world.MACHINE}:8000/", "hello from the host")


def api(cluster: Cluster) -> None:
    await_pod(cluster, "api-client")
    account = "/var/run/secrets/kubernetes.io/serviceaccount"
    script = (
        f"/host/lib/ld-linux-x86-64.so.2 --library-path /host/lib /host/bin/curl -fsS -m 15 --cacert {account}/ca.crt "
        f'-H "Authorization: Bearer $(cat {account}/token)" https://$KUBERNETES_SERVICE_HOST/api'
    )
    eventually("APIVersions", lambda: in_pod(cluster, "api-client", "sh", "-c", script))


def memory_limit(cluster: Cluster) -> None:
    """A cgroup that has processes has the pod's limit."""
    await_pod(cluster, "limited")
    script = f"""grep -rlx {MEMORY_LIMIT} --include=memory.max /sys/fs/cgroup |
        sed s/memory.max$/cgroup.events/ | xargs -r -d '\\n' cat"""
    eventually("populated 1", lambda: cluster.machine.run("root", script))


def top(cluster: Cluster) -> None:
    eventually("limited", lambda: cluster.kubectl("top", "pod", "limited"))


def other_user(cluster: Cluster) -> None:
    await_pod(cluster, "other-user")
    eventually("uid=1000", lambda: in_pod(cluster, "other-user", "id"))


def doctor(cluster: Cluster) -> None:
    cluster.as_owner("coracle doctor")


def same_cgroup(terminal: Terminal, before: str) -> None:
    if (now := terminal.cgroup()) != before:
        raise Failure(f"was {before!r}, is {now!r}")


def interrupt(terminal: Terminal) -> None:
    if status := terminal.interrupt():
        raise Failure(f"exit status {status}")


def nothing_left(cluster: Cluster) -> None:
    def look() -> str:
        return cluster.nearby("sh -s", (GUEST / "leftovers").read_bytes()) or "nothing is left"

    # systemd removes an empty scope a moment after its last process.
    eventually("nothing is left", look)


def removal(machine: Machine, prefix: str) -> None:
    machine.run("user", f"{prefix} coracle rm --all --force")
    if left := machine.run("root", "find /home/user /root /var/lib -xdev -name admin.kubeconfig").strip():
        raise Failure(f"still there: {left}")


NETWORK = (node_port, service_name, host_port, outside_page, outside_name, host_page, api)
RESOURCES = (memory_limit, top, other_user)
