"""The steps of the week, in their order. The operator types only what the manual says."""

import contextlib
import re
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

import archive
import checks
import database
import greedy
import load
from hosts.options import REPOSITORY
from server import DATA_DIR, DEADLINE, DOWNLOAD, UNIT, Server, eventually

from lab import Failure
from lab.vm.machine import DATA_MOUNT

SSH_PORT = 22
# The only flag for the trial's sake: by default a node refuses pods for five minutes after each pressure.
FLAGS = f"--data-dir {DATA_DIR} --ingress --eviction-pressure-transition-period 30s"
# What systemd says when a shutdown waits in vain, or leaves a disk mounted.
BAD_SHUTDOWN = re.compile(r".*(?:Waiting for process|Sending SIGKILL to PID|[Ff]ailed unmounting|: .* timed out\.).*")


def install(server: Server) -> None:
    """The server becomes a service, with its data on the second disk."""
    server.machine.copy(server.previous or server.binary, DOWNLOAD)
    server.root(f"{DOWNLOAD} install server {FLAGS}")
    server.take_kubeconfig()
    server.kubectl("get", "--raw=/readyz")


def deploy(server: Server) -> None:
    """PostgreSQL gets a claim and a Service, and a page gets an Ingress."""
    images = server.machine.folder / "images.tar"
    archive.write(images, server.mirror)
    server.machine.copy(images, "/root/images.tar")
    images.unlink()
    server.root(f"coracle image import --data-dir {DATA_DIR} images.tar && rm images.tar")
    server.kubectl("apply", "--filename", Path(__file__).with_name("applications.yaml"))
    database.create(server)
    checks.in_service(server)


def restart(server: Server) -> None:
    """The service is restarted under load."""
    with checks.applications_go_on(server), load.steady(server):
        server.root(f"systemctl restart {UNIT}")


def kill(server: Server) -> None:
    """The server gets SIGKILL under load, and comes back by itself."""
    with checks.applications_go_on(server), load.steady(server):
        before = server.invocation()
        server.root(f"systemctl kill --kill-whom=main --signal=KILL {UNIT}")
        eventually("a new start of the service", server.invocation, lambda now: now not in ("", before))


def outage(server: Server) -> None:
    """The only server is stopped for minutes under load."""
    with checks.applications_go_on(server), load.steady(server):
        server.root(f"systemctl stop {UNIT}")
        time.sleep(server.outage)
        server.root(f"systemctl start {UNIT}")


def reboot(server: Server) -> None:
    """Pods stop with their hooks, nothing waits for a timeout, and the data disk is unmounted."""
    # systemd's last words go to the kernel's log, of which the console shows only errors so far.
    boot = server.root("dmesg --console-level info && cat /proc/sys/kernel/random/boot_id").strip()
    since, seen = server.root("date +@%s").strip(), len(server.machine.console.read_bytes())
    server.machine.shut_down()
    console = server.machine.console.read_bytes()[seen:].decode(errors="replace")
    server.machine.power_on()
    checks.in_service(server)
    journal = server.root(f"journalctl --boot=-1 --since={since} --output=cat _PID=1")
    faults = BAD_SHUTDOWN.findall(console + journal)
    if not re.search(f"Unmounted .*{DATA_MOUNT}\\.$", journal, re.MULTILINE):
        faults.append(f"systemd has not unmounted {DATA_MOUNT}")
    if boot not in server.kubectl(*database.EXEC, "sh", "-c", "cat /var/lib/postgresql/hooks || true"):
        faults.append("the preStop hook has not run")
    if "database system was shut down at" not in server.kubectl("logs", "postgres-0"):
        faults.append("PostgreSQL was not shut down in order")
    if faults:
        raise Failure("\n".join(faults))
    database.is_whole(server)


def power_off(server: Server) -> None:
    """The power fails amid commits. All that the database and the API have acknowledged is there afterwards."""
    name = f"before-power-off-{time.time_ns()}"
    with database.writing(server):
        server.kubectl("create", "configmap", name)
        server.machine.cut_power()
    server.machine.power_on()
    checks.in_service(server)
    server.get("configmap", name)
    database.is_whole(server)


def upgrade(server: Server) -> None:
    """The service moves to another binary under load."""
    server.machine.copy(server.binary, DOWNLOAD)
    if not server.previous:
        server.root(f"date >>{DOWNLOAD}")
    # Without one, DNS and the Ingress end with the former process.
    has_data_plane = "coracle data-plane" in server.root("ps -eo args")
    if not has_data_plane:
        print("  without load, because the previous release has no data plane")
    with checks.applications_go_on(server), load.steady(server) if has_data_plane else contextlib.nullcontext():
        server.root(f"{DOWNLOAD} upgrade plan --data-dir {DATA_DIR}")
        server.root(f"{DOWNLOAD} upgrade apply --data-dir {DATA_DIR} --yes")
        server.root(f"cmp {DOWNLOAD} /proc/$(systemctl show --value --property=MainPID {UNIT})/exe")


def restore(server: Server) -> None:
    """A backup brings the cluster back on a wiped machine, where the old kubeconfig stays valid."""
    backup = server.folder / "cluster.tar.gz"
    try:
        _back_up(server, backup)
        server.boot_anew()
        server.machine.copy(server.binary, DOWNLOAD)
        server.machine.copy(backup, "/root/cluster.tar.gz")
    finally:
        backup.unlink(missing_ok=True)
    said = server.root(f"{DOWNLOAD} restore cluster.tar.gz --data-dir {DATA_DIR}")
    command = re.search(r"coracle (server .*)", said)
    if not command:
        raise Failure(f"`restore` prints no command that starts the server:\n{said}")
    server.root(f"{DOWNLOAD} install {command[1]}")
    server.kubectl("scale", "statefulset/postgres", "--replicas=1")
    checks.in_service(server)
    database.is_whole(server)


def _back_up(server: Server, backup: Path) -> None:
    # The manual says to stop a database first.
    server.kubectl("scale", "statefulset/postgres", "--replicas=0")
    eventually("the end of PostgreSQL", lambda: not server.get("pods", "--selector=app=postgres")["items"])
    server.root(f"coracle backup cluster.tar.gz --data-dir {DATA_DIR}")
    server.root("coracle backup verify cluster.tar.gz")
    with backup.open("wb") as file:
        backup.chmod(0o600)
        subprocess.run([*server.machine.ssh("root"), "cat cluster.tar.gz"], stdout=file, timeout=DEADLINE, check=True)


def uninstall(server: Server) -> None:
    """The service, the pods and the data are removed, and nothing is left."""
    server.root("coracle uninstall")
    server.root(f"coracle clean --data-dir {DATA_DIR}")
    checks.nothing_left(server.machine)
    server.root(f"coracle rm --data-dir {DATA_DIR}")
    places = f"{DATA_DIR} /etc/coracle /run/coracle /var/lib/coracle /var/lib/kubelet /var/log/pods /var/log/containers"
    # All clusters of a host share this empty file, so none can remove it safely. It goes at the next boot.
    if left := server.root(f"find {places} ! -type d ! -path /run/coracle/host.lock 2>/dev/null | head"):
        raise Failure(f"files are left:\n{left}")
    server.root(f"umount {DATA_MOUNT} && mount {DATA_MOUNT}")


def logout(server: Server) -> None:
    """A user installs a cluster without root, and it serves on after a logout, a crash and a reboot."""

    def pod() -> str:
        return server.machine.run("root", "curl -fsS -m 30 http://localhost:8080")

    def processes() -> str:
        return server.machine.run("root", "pgrep --uid user --exact --oldest coracle")

    def state() -> str:
        return server.machine.run("root", "loginctl show-user user --value --property=State || echo gone").strip()

    server.user("mkdir -p .local/bin")
    server.machine.copy(server.binary, "/home/user/.local/bin/coracle")
    server.machine.copy(REPOSITORY / "examples/web.yaml", "/home/user/web.yaml")
    said = server.user(".local/bin/coracle install --user up --apply web.yaml")
    advice = re.search(r"(sudo )?loginctl enable-linger( user\b)?", said)
    if not advice:
        raise Failure(f"`install` does not say how the cluster outlives a logout:\n{said}")
    server.user(advice[0])
    eventually("the user's pod", pod)
    before = processes()
    server.machine.log_out("user", SSH_PORT)
    if eventually("the end of the logins", state, lambda now: now in ("lingering", "gone")) == "gone":
        raise Failure("the user's systemd has ended with the login")
    pod()
    if processes() != before:
        raise Failure("the cluster has ended with the login")
    server.root("systemctl --user --machine=user@ kill --kill-whom=main --signal=KILL coracle-up")
    eventually("a new process of the user", processes, lambda now: now != before)
    eventually("the user's pod after a crash", pod)
    server.machine.shut_down()
    server.machine.power_on()
    eventually("the user's pod after a reboot", pod)
    server.user(".local/bin/coracle uninstall --user && .local/bin/coracle rm --force")
    eventually("the end of the user's cluster", lambda: server.machine.run("root", "! pgrep --uid user coracle") == "")


Step = Callable[[Server], None]
# All other steps but the last need these.
SETUP: list[Step] = [install, deploy]
ALL: list[Step] = [
    *SETUP,
    *(greedy.memory, greedy.reserved_memory, greedy.forks, greedy.disk),
    *(restart, kill, outage, reboot, power_off, upgrade, restore, uninstall, logout),
]
