"""The long trials that run unattended, with their commands and requirements."""

import os
import shutil
import subprocess
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
LAB = ("ip", "nft", "setpriv", "unshare")
SUITE = (*LAB, "go", "busybox", "curl", "dig", "nc.openbsd")
MACHINES = ("debootstrap", "qemu-system-x86_64", "mkfs.ext4", "ip", "ssh", "ssh-keygen", "unshare", "kubectl")
CONTROL_PLANE = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
NODE = ("kubelet", "kube-proxy", "coredns", "flanneld")
BACKENDS = ("vxlan", "host-gw", "udp", "direct", "calico")
SWAPPED = (*CONTROL_PLANE, *NODE, "etcdctl", "etcdutl", "kubeadm", "cfssl", "kubectl")


@dataclass(frozen=True)
class Trial:
    name: str
    command: Sequence[str | Path]
    # Names on PATH, or paths.
    programs: Sequence[str | Path] = ()
    needs_root: bool = True
    # Returns what else is missing. It may rely on root and the programs.
    probe: Callable[[], list[str]] = list

    def obstacle(self) -> str:
        """The reason why this trial cannot run here; empty if it can."""
        missing = ["root"] if self.needs_root and os.geteuid() != 0 else []
        missing += [Path(program).name for program in self.programs if not shutil.which(program)]
        missing = missing or self.probe()
        return f"needs {', '.join(missing)}" if missing else ""


def missing_wireguard() -> list[str]:
    command = ["unshare", "--net", "ip", "link", "add", "probe", "type", "wireguard"]
    return ["a kernel with WireGuard"] if subprocess.run(command, capture_output=True, check=False).returncode else []


def missing_cni_plugins() -> list[str]:
    found = any(Path(directory, "bridge").exists() for directory in ("/opt/cni/bin", "/usr/lib/cni"))
    return [] if found else ["the CNI plugins"]


def missing_previous_release() -> list[str]:
    return [] if Path(os.environ.get("OLD", "")).is_file() else ["the previous release's binary in $OLD"]


def catalog(binary: Path, peers: Path, logs: Path) -> list[Trial]:
    """Scripts without flags for them read the binary from $CORACLE, and upstream's programs from $PEERS."""

    def upstream(*names: str) -> list[Path]:
        return [peers / name for name in names]

    def verdicts(name: str, stock: str, *flags: str) -> Trial:
        command: list[str | Path] = [HERE / "verdicts/run", binary, f"--stock={peers / stock}", *flags]
        return Trial(name, command, ["openssl", peers / stock], needs_root=False)

    tested, checker, cluster = f"--binary={binary}", binary.with_name("robustness"), (*LAB, "kubectl")
    suite = (HERE / "conformance/run", tested, f"--peers={peers}", "--timeout=5h")
    availability = (HERE / "availability/run", tested, f"--checker={checker}")
    backups = (HERE / "backups/run", tested)
    databases = (*cluster, "busybox", "cc", "pg_config", "sqlite3")
    return [
        Trial("conformance", [*suite, f"--out={logs}/conformance"], SUITE),
        Trial("isolated", [*suite, "--isolated", "--nodes=3", f"--out={logs}/isolated"], SUITE),
        Trial("kind", [*suite, "--selection=kind", f"--out={logs}/kind"], [*SUITE, "wget", "conntrack"]),
        Trial("slow", [*suite, "--selection=slow", f"--out={logs}/slow"], [*SUITE, "wget", "conntrack", "runc"]),
        Trial("hosts", [HERE / "hosts/run", f"--logs={logs}/hosts"], MACHINES),
        Trial(
            "cgroups",
            [HERE / "cgroups/run", tested, f"--peers={peers}", f"--logs={logs}/cgroups"],
            [*SUITE, "qemu-system-x86_64", "mkfs.ext4", "cc", "kubectl", "newuidmap"],
        ),
        Trial("week", [HERE / "hosts/week/run", f"--logs={logs}/week"], [*MACHINES, "mmdebstrap", "curl"]),
        *(
            Trial(
                f"install-{way}",
                [HERE / "install/run", way, tested, f"--logs={logs}/install-{way}"],
                [*LAB, "mmdebstrap", "nsenter", "busybox", "cargo", "git"],
            )
            for way in ("script", "deb", "git", "clone")
        ),
        Trial("chaos", [HERE / "chaos/run", tested, "--duration=20m", f"--keep={logs}/chaos"], [*LAB, "cc", "mkfs.ext4"]),
        Trial("walk", [HERE / "walk/run", tested, "--steps=143", f"--keep={logs}/walk"], [*cluster, "busybox", "newuidmap"]),
        *(
            Trial(f"availability-{scenario}", [*availability, scenario], [*cluster, "dig", checker])
            for scenario in ("three", "witness", "external")
        ),
        Trial("network", [HERE / "network/run", *BACKENDS], [*cluster, "dig", "bird"]),
        Trial("wireguard", [HERE / "network/run", "wireguard"], [*cluster, "dig"], probe=missing_wireguard),
        Trial("upgrade", [HERE / "operations/upgrade"], cluster),
        Trial(
            "releases",
            [HERE / "releases/run", tested, f"--logs={logs}/releases"],
            [*cluster, "busybox", "helm", "nsenter", "pg_config"],
            probe=missing_previous_release,
        ),
        Trial("releases-parts", [HERE / "operations/releases"], [*cluster, "jq"], probe=missing_previous_release),
        Trial("services", [HERE / "operations/services"], [*cluster, "/lib/systemd/systemd"]),
        Trial("bucket", [HERE / "operations/bucket"], [*cluster, "weed"]),
        Trial("backups", [*backups, f"--logs={logs}/backups"], databases),
        Trial("backups-large", [*backups, "--large", f"--logs={logs}/backups-large"], databases),
        Trial(
            "registries",
            [HERE / "registries/run", binary],
            [*cluster, "docker-registry", "busybox", "containerd", "curl", "openssl"],
        ),
        Trial(
            "builders",
            [HERE / "builders/run", tested, f"--peers={peers}", f"--logs={logs}/builders"],
            [*cluster, "busybox", "runc", "newuidmap", "dockerd", "podman", "buildah", *upstream("buildkitd", "buildctl")],
        ),
        Trial("debian", [HERE / "applications/debian/run", tested, f"--keep={logs}/debian"], [*cluster, "mmdebstrap"]),
        Trial(
            "clients",
            [HERE / "clients/run", binary],
            ["go", "cargo", "pip3", "git", "jq", "kubectl", "helm", "java", "mvn", *upstream(*CONTROL_PLANE)],
        ),
        Trial(
            "operators",
            [HERE / "operators/run", binary, f"--stock={peers}"],
            ["go", *upstream("etcd", "kube-apiserver")],
            needs_root=False,
        ),
        Trial("search", [HERE / "search/run", binary, "--busy", f"--logs={logs}/search"], ["setpriv"], needs_root=False),
        verdicts("verdicts", "kube-apiserver"),
        verdicts("verdicts-oldest", "kube-apiserver-1.34", "--minor=34"),
        Trial(
            "store",
            [HERE / "peers/kube-apiserver-on-coracle", "--members", "3", "--peers", peers, "--", binary, "store"],
            ["kubectl", "curl", "openssl", *upstream("etcdctl", "kube-apiserver")],
            needs_root=False,
        ),
        Trial("etcd", [HERE / "etcd/run", tested, f"--peers={peers}", f"--logs={logs}/etcd", "stock", "ours"], [*LAB, "go", "curl"]),
        Trial("patroni", [HERE / "patroni/run", tested, f"--logs={logs}/patroni"], [*LAB, "patroni", "pg_config"]),
        Trial(
            "moving",
            [HERE / "moving/run", tested, f"--peers={peers}", f"--logs={logs}/moving", "kubeadm", "k3s"],
            [*LAB, "busybox", "containerd", "runc", "helm", "pg_config", *upstream(*CONTROL_PLANE, "kubeadm", "kubelet", "kine")],
            probe=missing_cni_plugins,
        ),
        Trial(
            "undo",
            [HERE / "undo/run", tested, f"--peers={peers}", f"--logs={logs}/undo", "audit", "database"],
            [*cluster, "busybox", "helm", "openssl", "pg_config", *upstream("kube-apiserver")],
        ),
        Trial(
            "gateway",
            [HERE / "gateway/run", tested, f"--peers={peers}", f"--logs={logs}/gateway", "suite", "certificates"],
            [*cluster, "busybox", "go", "openssl", "pebble"],
        ),
        Trial(
            "linearizability",
            [HERE / "linearizability/run", tested, f"--peers={peers}", f"--logs={logs}/linearizability"],
            [*LAB, "go"],
        ),
        Trial(
            "alerts",
            [HERE / "alerts/run", tested, f"--logs={logs}/alerts"],
            [*LAB, "cc", "go", "jsonnet", "prometheus", "tc"],
        ),
        Trial("crowd", [HERE / "crowd/run", tested, f"--logs={logs}/crowd"], [*cluster, "ss"]),
        Trial("nginx", [HERE / "nginx/run", tested, f"--logs={logs}/nginx"], [*cluster, "curl", "nginx", "openssl"]),
        Trial(
            "layout",
            [HERE / "layout/run", tested, f"--peers={peers}", f"--logs={logs}/layout"],
            [*cluster, "busybox", "containerd", "runc", *upstream("kubelet")],
            probe=missing_cni_plugins,
        ),
        Trial(
            "swap",
            [HERE / "peers/swap", tested, f"--peers={peers}"],
            [*LAB, "busybox", "containerd", "runc", *upstream(*SWAPPED)],
            probe=missing_cni_plugins,
        ),
    ]
