"""What a cluster does with cgroup v2 and AppArmor, on one pod. Each check raises `Failure`."""

from collections.abc import Callable
from pathlib import Path

from cluster import Cluster
from guest import ROOT, STEP_TIMEOUT

from lab import Failure, run, until

HERE = Path(__file__).resolve().parent
FORMER_PROFILE = "profile coracle-default flags=(attach_disconnected) { capability, file, network, signal, ptrace, }"


def prepare(programs: Path) -> None:
    """Before the boot, writes the pod's manifest and its program into this directory."""
    run("cc", "-static", "-o", programs / "families", HERE / "families.c")
    (programs / "pod.yaml").write_text((HERE / "pod.yaml").read_text().replace("PROGRAMS", str(programs)))


class Checks:
    def __init__(self, cluster: Cluster, programs: Path) -> None:
        self.cluster, self.programs = cluster, programs

    def in_order(self, *, is_quick: bool) -> list[Callable[[], None]]:
        checks = [self.start, self.limits, self.out_of_memory, self.own_cgroups]
        if self.cluster.account == ROOT:
            checks += [self.socket_families] if is_quick else [self.socket_families, self.profile_of_adopted_pods]
        return [*checks, self.nothing_left]

    def start(self) -> None:
        if self.cluster.account == ROOT:
            self._load_former_profile()
        self.cluster.start()
        self.cluster.kubectl("create --validate=false -f", self.programs / "pod.yaml")
        state = until("the last container", lambda: self._state("nested", ""), _has_settled, timeout=STEP_TIMEOUT, pause=2)
        if "running" not in state:
            raise Failure(state)

    def limits(self) -> None:
        _expect(self._sh("limited", "cd /sys/fs/cgroup; cat memory.max cpu.max"), "67108864 90000 100000")

    def out_of_memory(self) -> None:
        reason = until("an end", lambda: self._state("greedy", ".terminated.reason"), timeout=STEP_TIMEOUT, pause=2)
        _expect(reason, "OOMKilled")

    def own_cgroups(self) -> None:
        """Commands still run after the container has done as systemd, dockerd and BuildKit do."""
        own = self._sh("nested", "cat /proc/1/cgroup").strip()
        group = own.replace("0::", "/sys/fs/cgroup")
        self._sh("nested", f"mkdir {group}/init && echo 1 >{group}/init/cgroup.procs")
        self._sh("nested", f"echo +memory +pids >{group}/cgroup.subtree_control")
        _expect(self._sh("nested", "cat /proc/self/cgroup"), f"{own}/init")

    def socket_families(self) -> None:
        """The default profile has replaced the former one, and closes the kernel's ciphers and the hypervisor."""
        _expect(self._sh("limited", "/programs/families"), "inet unix")

    def profile_of_adopted_pods(self) -> None:
        self._load_former_profile()
        _expect(self._sh("limited", "/programs/families"), "inet unix alg vsock")
        self.cluster.kill()
        self.cluster.start()
        until("the new profile", self._families, lambda found: found == ["inet", "unix"], timeout=STEP_TIMEOUT, pause=2)
        _expect(self._sh("nested", "echo adopted"), "adopted")

    def nothing_left(self) -> None:
        self.cluster.coracle("rm --force")
        _expect(self.cluster.guest.run("find /sys/fs/cgroup -name 'coracle*' -prune"), "")

    def _families(self) -> list[str]:
        return self._sh("limited", "/programs/families").split()

    def _load_former_profile(self) -> None:
        self.cluster.guest.run(f"echo '{FORMER_PROFILE}' | apparmor_parser --replace --skip-cache")

    def _state(self, container: str, field: str) -> str:
        path = f'{{.status.containerStatuses[?(@.name=="{container}")].state{field}}}'
        return self.cluster.kubectl("get pod checks", f"--output=jsonpath={path}")

    def _sh(self, container: str, script: str) -> str:
        return self.cluster.kubectl(f"exec checks --container={container} -- sh -c", script)


def _has_settled(state: str) -> bool:
    return bool(state) and "ContainerCreating" not in state


def _expect(output: str, words: str) -> None:
    if output.split() != words.split():
        raise Failure(f"expected {words!r}, found {output!r}")
