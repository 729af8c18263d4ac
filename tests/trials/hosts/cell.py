"""One cell of the matrix: the order of its checks, and their results."""

import contextlib
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

import checks
from cluster import Cluster
from options import GUEST

from lab import Failure
from lab.vm import image
from lab.vm.machine import PREPARE_TIMEOUT, Machine
from lab.vm.terminal import Terminal

# Those in containers run on the host "docker" only.
ACCOUNTS = (
    *("user", "isolated-user", "several-user", "root", "isolated-root", "several-root"),
    *("container-user", "container-root", "container-unprivileged"),
)
# The flags of `up`, by the first word of the account.
NODES = {"isolated": " --isolated --nodes 3 --publish 30080:30080", "several": " --nodes 3 --runtime containers"}
RELOADS = {"ufw": "ufw reload", "docker+ufw": "ufw reload", "firewalld": "firewall-cmd --reload"}
TERMINAL_SCOPE = "systemd-run --user --scope --quiet"
SSH_PORT, CONTAINER_SSH_PORT = 22, 2222


@dataclass
class Cell:
    release: str
    host: str
    account: str
    logs: Path
    failed: list[str] = field(default_factory=list)
    # False once the machine may hold something that the next cell must not see.
    left_clean: bool = True

    @property
    def name(self) -> str:
        return f"debian-{self.release}-{self.host}-{self.account}"

    @property
    def node_flags(self) -> str:
        return NODES.get(self.account.split("-")[0], "")

    def log(self, text: str) -> None:
        with (self.logs / f"{self.name}.log").open("a") as log:
            print(text, file=log)

    def check(self, name: str, step: Callable[[], object]) -> bool:
        """Runs a step and records its result. True if it passed."""
        started, reason = time.monotonic(), ""
        try:
            step()
        except Failure as failure:
            self.failed.append(name)
            reason = f"\n{failure}"
        line = f"{'FAILED' if reason else 'ok'} {name} ({time.monotonic() - started:.0f} s)"
        print(f"{self.name}: {line}", flush=True)
        self.log(line + reason)
        return not reason

    def run(self, machine: Machine) -> None:
        try:
            machine.copy(image.GUEST / "terminal", "/opt/checks/terminal")
            if self.account.startswith("container-"):
                self._in_container(machine)
            else:
                self._on_host(machine)
        except Failure as failure:
            self.failed.append("harness")
            self.left_clean = False
            self.log(f"FAILED harness\n{failure}")

    def _on_host(self, machine: Machine) -> None:
        prefix = "sudo" if self.account.endswith("root") else ""
        if (self.host, self.account) == ("apparmor", "user"):
            self.check("allowed by one command", partial(checks.allowed_by_one_command, machine))
        with self._cluster(machine, TERMINAL_SCOPE, prefix, "") as cluster:
            if cluster:
                self._first_steps(cluster)
        if self.account == "user" and self.left_clean:
            with self._cluster(machine, "", prefix, "session scope: ") as cluster:
                if cluster and self.check("session scope: real pods", partial(checks.real_pods, cluster)):
                    self._check_all(cluster, [checks.node_port, checks.memory_limit], "session scope: ")
        # The account's next cell needs a new cluster.
        self.left_clean = self.left_clean and self.check("rm", partial(checks.removal, machine, prefix))

    def _in_container(self, machine: Machine) -> None:
        flags = {"container-user": "--privileged --user user", "container-root": "--privileged"}.get(self.account, "")
        machine.run("root", f"sh -s -- {flags}", (GUEST / "runner").read_bytes(), PREPARE_TIMEOUT)
        prefix = "sudo docker exec runner"
        if self.account == "container-unprivileged":
            self.check("explained refusal", partial(checks.explained_refusal, machine, prefix))
        else:
            with self._cluster(machine, "", prefix, "") as cluster:
                if cluster:
                    self._first_steps(cluster)
        machine.log_out("root", CONTAINER_SSH_PORT)
        machine.run("root", 'kill "$(cat /run/runner.pid)" && docker rm --force runner')

    def _first_steps(self, cluster: Cluster) -> None:
        # Without these, each further check would only wait for its time limit.
        if all(self._check_all(cluster, [step]) for step in (checks.real_pods, checks.deployment, checks.more_pods)):
            network = [*checks.NETWORK, *([checks.node_port_from_outside] if self.account.endswith("root") else [])]
            if self.account.startswith("isolated-"):
                # Only the published node port leads to such nodes, and only from the machine.
                network = [*checks.NETWORK]
            if self.node_flags:
                # The pod may be on a node whose ports are not the machine's.
                network.remove(checks.host_port)
            working = self._check_all(cluster, network)
            self._check_all(cluster, [checks.logs])
            # The user in the container has no subordinate ids.
            lacking = [checks.other_user] if self.account == "container-user" else []
            self._check_all(cluster, [step for step in checks.RESOURCES if step not in lacking])
            if self.host == "apparmor" and self.account.endswith("root"):
                self._check_all(cluster, [checks.default_profile])
            reload = RELOADS.get(self.host)
            if reload and self.check("reload", partial(cluster.machine.run, "root", reload, timeout=PREPARE_TIMEOUT)):
                self._check_all(cluster, working, "after reload: ")
        else:
            self.log("The other checks of pods were not run.")
        self._check_all(cluster, [checks.doctor])

    def _check_all(self, cluster: Cluster, steps: Sequence[checks.Check], label: str = "") -> list[checks.Check]:
        """Runs every step, and returns those that passed."""
        return [step for step in steps if self.check(label + step.__name__.replace("_", " "), partial(step, cluster))]

    @contextlib.contextmanager
    def _cluster(self, machine: Machine, launcher: str, prefix: str, label: str) -> Iterator[Cluster | None]:
        """Starts a cluster, which is None if that fails, and checks its end."""
        transcript = self.logs / f"{self.name}.{'session' if label else 'terminal'}.log"
        with contextlib.closing(Terminal(machine, launcher, transcript)) as terminal:
            port = CONTAINER_SSH_PORT if self.account.startswith("container-") else SSH_PORT
            cluster = Cluster(machine, terminal, prefix, port)
            before = terminal.cgroup()
            self.log(f"The terminal's cgroup: {before}")
            # Root's node port is checked from another host.
            is_open = self.account.endswith("root") and not self.account.startswith("isolated-")
            flags = self.node_flags + (" --bind-address 0.0.0.0" if is_open else "")
            terminal.type(f"{prefix.replace('exec', 'exec -it')} coracle up{flags}\n")
            failures = len(self.failed)
            started = self.check(label + "start", cluster.connect)
            yield cluster if started else None
            if started and len(self.failed) > failures:
                self._describe(cluster)
            cluster.disconnect()
            self.check(label + "cgroup of the terminal", partial(checks.same_cgroup, terminal, before))
            stopped = started and self.check(label + "Ctrl-C", partial(checks.interrupt, terminal))
            self.check(label + "cgroup after Ctrl-C", partial(checks.same_cgroup, terminal, before))
            self.left_clean = self.check(label + "nothing left", partial(checks.nothing_left, cluster)) and stopped

    def _describe(self, cluster: Cluster) -> None:
        """Logs the state that may explain a failure."""
        for look in (
            partial(cluster.kubectl, "get", "pods,events", "-o", "wide"),
            partial(cluster.nearby, "ip address; ip route; /opt/checks/nft list ruleset"),
        ):
            try:
                self.log(look())
            except Failure as failure:
                self.log(str(failure))
