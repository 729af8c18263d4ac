"""The tables of docs/benchmarks.md: the few figures of the results file that users notice."""

from dataclasses import dataclass, replace

from .results import Outcome, Results


@dataclass
class Excerpt:
    # For each row, the names of its figures with their labels on the page. Without labels, all are shown.
    labels: dict[str, dict[str, str]]
    # The peer's name in the heading, and the program whose version follows it.
    peer: tuple[str, str] | None = None
    # Selects one of the figures that share a name.
    unit: str | None = None
    # Shortens a row that is sorted by its ratios to so many lines and the mean.
    worst: int | None = None

    def of(self, results: Results) -> Outcome:
        shown = Outcome()
        if self.peer:
            versions = results.run_of(next(iter(self.labels))).versions
            shown.peer = f"{self.peer[0]} {versions.get(self.peer[1], '')}".strip()
        for name, labels in self.labels.items():
            row = results.row(name)
            shown.missing += row.missing
            shown.failures += row.failures
            if not labels:
                shown.figures += row.figures
            for wanted, label in labels.items():
                found = [one for one in row.figures if one.name == wanted and self.unit in (None, one.unit)]
                shown.figures += [replace(one, name=label) for one in found]
                if row.figures and not found:
                    shown.missing.append(label)
        kept = {*list(dict.fromkeys(one.name for one in shown.figures))[: self.worst], "**geometric mean**"}
        shown.figures = [one for one in shown.figures if one.name in kept]
        return shown


UPSTREAM, ETCD = ("upstream", "kube-apiserver"), ("etcd", "etcd")
EXCERPTS = {
    "cluster": Excerpt(
        {
            "first-answer": {
                "start to an API that takes pods": "start until the API accepts pods",
                "start to a pod that answers by name": "start until a Service responds",
            },
            "idle": {
                "empty: memory": "idle memory",
                "10,000 Secrets: memory": "idle memory with 10,000 Secrets",
                "empty: CPU": "idle CPU",
                "empty: writes to the device": "idle disk writes",
            },
            "pod-overhead": {"their memory": "memory overhead per pod"},
        },
        UPSTREAM,
    ),
    "images": Excerpt({"images": {}}, ("containerd", "containerd")),
    "pods": Excerpt({"pods": {}}, UPSTREAM),
    "streams": Excerpt({"streams": {}}, UPSTREAM),
    "ports": Excerpt({"ports": {}}, ("nginx", "nginx")),
    "egress": Excerpt({"egress": {}}, ("slirp4netns", "slirp4netns")),
    "backups": Excerpt({"backups": {}}, ("restic", "restic")),
    "test-clusters": Excerpt(
        {
            "test-clusters": {
                "50 at once: all ready": "start until all 50 are ready",
                "50 at once: CPU time, median": "CPU time per cluster",
                "50 at once: private memory, median": "private memory per cluster",
            }
        }
    ),
    "clients": Excerpt({"clients": {}}, UPSTREAM, worst=6),
    "growth": Excerpt({"growth": {}}, worst=4),
    "store": Excerpt({"store": {}}, ETCD),
    "failover": Excerpt(
        {"failover": {"leader killed to next write": "leader killed", "leader stopped to next write": "leader hangs"}},
        ETCD,
        "s, median",
    ),
    "server-loss": Excerpt(
        {
            "server-loss": {
                "three servers: kill -9 of the leader": "three servers: leader killed",
                "three servers: the leader is cut off": "three servers: leader partitioned",
                "three servers: each server restarts in turn": "three servers: rolling restart",
                "two and a witness: kill -9 of the leader": "two servers and a witness: leader killed",
                "two and a witness: the leader is cut off": "two servers and a witness: leader partitioned",
            }
        },
        unit="s",
    ),
    "small-servers": Excerpt(
        {
            "small-servers": {
                "private memory under one cap, at most": "peak private memory of a server and its shims",
                "processes killed for memory": "OOM kills",
                "acknowledged writes lost": "acknowledged writes lost",
            }
        }
    ),
    "dns": Excerpt({"dns": {}}, ("CoreDNS", "coredns")),
    "envelope": Excerpt(
        {
            "envelope": {
                "load: time, s": "time until all pods are ready, s",
                "churn: peak of RSS, MiB": "peak RSS under churn, MiB",
                "p99 of writes in the churn, ms": "p99 write latency under churn, ms",
                "p99 of lists in the churn, ms": "p99 list latency under churn, ms",
                "restart: time, s": "restart, s",
            }
        }
    ),
}
