"""One run: load, faults, quiet, and the checks."""

import itertools
import signal
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial

from lab import Failure, until

from . import checks
from .api import NAMESPACE, WIDGETS
from .cluster import SAVED, FaultyCluster
from .faults import inflict
from .informer import SUBJECTS, Informer
from .loops import Loops
from .probe import Pod, Probe, steady_pods
from .schedule import AGENTS, Fault, Kind
from .webhooks import Webhooks
from .widgets import Upgrades
from .workload import Workload, install
from .writes import BATCH, Writer, burst, recorded_values

# The promised times, in seconds. README.md states them.
RECOVERY, CONVERGENCE, INFORMER_LAG, POD_OUTAGE, SERVICE_OUTAGE = 90, 180, 40, 3, 10
# Seconds between two steps of the load.
WRITE_PAUSE, WORKLOAD_PAUSE, BURST_PAUSE, WATCH_PAUSE = 0.4, 6, 15, 0.5
WIDGET_PAUSE = 2
UPGRADE_PAUSE = 4
ROTATION_PAUSE = 20
# Seconds after a recovery in which a server may still take the store for full.
FULL_LAG = 3
JOURNAL = "the history has each write"
# The traces of every running pod on its host.
TRACES = {"process", "namespace", "mount", "link", "cgroup", "address", "file"}
# Lines of one violation that are shown.
SHOWN = 8


def say(text: str) -> None:
    """With the time, as in the logs."""
    print(f"{datetime.now(UTC):%H:%M:%S} {text}", flush=True)


def brief(found: list[str]) -> str:
    more = [f"and {len(found) - SHOWN} more"] if len(found) > SHOWN else []
    return "".join(f"\n    {line}" for line in found[:SHOWN] + more)


class Trial:
    def __init__(self, cluster: FaultyCluster, seed: int, inflicted: list[Fault], violations: list[str]) -> None:
        """Appends to the two lists, so that the caller has them however the run ends."""
        self.cluster, self.inflicted, self.violations = cluster, inflicted, violations
        self.load, self.observers, self.workload, self.bursts = Loops(), Loops(), Workload(), itertools.count()
        for loops in (self.load, self.observers):
            cluster.lab.callback(loops.done.set)
        service = install(cluster.api())
        self.expect("the workload starts", self.unsettled, CONVERGENCE)
        self.pods = steady_pods(cluster.api())
        self.pod_probes = {name: Probe(node, "pod", self.pods[name].address) for name, node in cluster.nodes.items()}
        self.service_probes = {name: Probe(node, "service", service) for name, node in cluster.nodes.items()}
        self.writers = [Writer(server.name, cluster.api(server), seed) for server in cluster.servers]
        self.webhooks = Webhooks(cluster.lab, cluster.first.data / "pki")
        addresses = {server.name: server.address for server in cluster.servers}
        self.upgrades = Upgrades(addresses, cluster.tls, self.webhooks.client_config, seed)
        self.upgrades.install()
        self.widget_writers = [
            Writer(server.name, cluster.api(server), seed, resource)
            for server, resource in zip(cluster.servers, itertools.cycle(WIDGETS))
        ]
        # The ConfigMaps whose records may have given way to a full disk.
        self.forgettable: set[str] = set()
        places = [*({name: address} for name, address in addresses.items()), addresses]
        self.informers = [Informer(*subject, place, cluster.tls, seed) for subject in SUBJECTS for place in places]

    def run(self, faults: list[Fault], duration: int) -> None:
        begun = time.monotonic()
        self.start_load()
        for fault in faults:
            # After a slow recovery the faults come late, but none is left out.
            time.sleep(max(1, begun + fault.at - time.monotonic()))
            if fault.kind is Kind.FULL_DISK and fault.hosts[0] not in AGENTS:
                self.suffer_full_disk(fault)
            else:
                self.suffer(fault)
        time.sleep(max(0, begun + duration - time.monotonic()))
        self.load.stop()
        self.expect("the cluster converges", self.unsettled, CONVERGENCE)
        self.expect("the Service answers every request", self.unanswered, RECOVERY)
        self.check_serving((begun, time.monotonic()))
        self.expect("Widgets are stored with the last key", self.cluster.keys.outdated, RECOVERY)
        self.check_writes("configmaps", self.writers)
        self.check_writes("widgets.v1", self.widget_writers)
        self.report(JOURNAL, self.unrecorded())
        self.report("no read denies a Widget that exists", self.upgrades.violations)
        self.check_informers()
        self.observers.done.set()
        self.check_load()
        if not self.violations:  # The objects may explain them.
            self.check_hosts()

    def start_load(self) -> None:
        for informer in self.informers:
            self.observers.add(informer.step, WATCH_PAUSE)
        for writer in self.writers:
            self.load.add(writer.step, WRITE_PAUSE)
        for writer in self.widget_writers:
            self.load.add(writer.step, WIDGET_PAUSE)
        self.load.add(self.upgrades.step, UPGRADE_PAUSE)
        self.load.add(self.cluster.keys.step, ROTATION_PAUSE)
        self.load.add(partial(self.workload.advance, self.cluster.api()), WORKLOAD_PAUSE)
        self.load.add(self.burst, BURST_PAUSE)

    def burst(self) -> list[str]:
        number = next(self.bursts)
        server = self.cluster.servers[number % len(self.cluster.servers)]
        burst(self.cluster.api(server), server, f"burst-{number}")
        return []

    def expect(self, promise: str, look: Callable[[], list[str]], seconds: int) -> None:
        """Waits until `look` finds nothing wrong. A node that ends by itself fails the run."""
        begun, running = time.monotonic(), [node.process for node in self.cluster.nodes.values()]
        until(promise, lambda: brief(look()), lambda found: not found, running, pause=1, timeout=seconds)
        say(f"  {promise}: after {time.monotonic() - begun:.0f} s")

    def report(self, promise: str, found: list[str]) -> None:
        if found:
            self.violations.append(f"{promise}:{brief(found)}")

    def suffer(self, fault: Fault) -> None:
        nodes = [self.cluster.find(name) for name in fault.hosts]
        fault, begun = replace(fault, hosts=tuple(node.name for node in nodes)), time.monotonic()
        self.inflicted.append(fault)
        say(str(fault))
        rebooted = fault.hosts if fault.kind in (Kind.POWER_CUT, Kind.BLACKOUT) else ()
        interrupted = [probes[name] for probes in (self.pod_probes, self.service_probes) for name in rebooted]
        for probe in interrupted:
            probe.stop()
        inflict(fault, nodes)
        self.expect("the cluster recovers", partial(self.unrecovered, rebooted), RECOVERY)
        for probe in interrupted:
            probe.start()
        for name in rebooted:
            self.pod_probes[name].excused.append((begun, time.monotonic()))
        for name in fault.hosts if fault.kind is Kind.PARTITION else rebooted:
            self.service_probes[name].excused.append((begun, time.monotonic()))

    def suffer_full_disk(self, fault: Fault) -> None:
        """The history gives way before objects do, so it is checked first."""
        self.expect(JOURNAL, self.unrecorded, RECOVERY)
        self.suffer(fault)
        time.sleep(FULL_LAG)
        self.forgettable = {name for writer in self.writers for name in list(writer.history)}
        # The next check needs whole objects, also if this fault is the last.
        self.expect("the writers go on", self.idle_writers, RECOVERY)

    def idle_writers(self) -> list[str]:
        return [
            f"the writer at {server.name} has finished no new object"
            for server, writer in zip(self.cluster.servers, self.writers, strict=True)
            if writer.finished() <= self.forgettable
        ]

    def unrecorded(self) -> list[str]:
        # Under load, a writer may still be at its last object.
        end = None if self.load.done.is_set() else -1
        history = dict(item for writer in self.writers for item in list(writer.history.items())[:end])
        servers = self.cluster.servers
        # All at once, since the load lengthens the history while it is read.
        with ThreadPoolExecutor(len(servers)) as pool:
            recorded = list(pool.map(recorded_values, [self.cluster.api(server, RECOVERY) for server in servers]))
        return [
            f"at {server.name}, {line}"
            for server, values in zip(servers, recorded, strict=True)
            for line in checks.unrecorded(history, values, self.forgettable)
        ]

    def unrecovered(self, rebooted: tuple[str, ...]) -> list[str]:
        """Every server takes a write, and every host reaches its pod and the Service. Only a boot restarts a pod."""
        for server in self.cluster.servers:
            patch = {"metadata": {"annotations": {"written": str(time.monotonic())}}}
            self.cluster.api(server).call("PATCH", "namespaces", f"/{NAMESPACE}", patch)
        pods: dict[str, Pod] = steady_pods(self.cluster.api())
        found = []
        for name, former in self.pods.items():
            if name not in pods or (pods[name].container != former.container) != (name in rebooted):
                found.append(f"the pod on {name} was {former}, and is {pods.get(name, 'not ready')}")
                continue
            self.pod_probes[name].address = pods[name].address
            probes = (self.pod_probes[name], self.service_probes[name])
            found += [f"{name} gets no answer from {probe.address}" for probe in probes if not probe.is_answered()]
        if not found:
            self.pods = pods
        return found

    def unsettled(self) -> list[str]:
        api = self.cluster.api()
        self.workload.tend(api)
        world = {resource: api.items(resource) for resource in SAVED if resource != "events"}
        return checks.unsettled(world, list(self.cluster.nodes))

    def unanswered(self) -> list[str]:
        """Thirty requests miss one bad endpoint of seven once in a hundred times."""
        probes = self.service_probes.items()
        return [f"a request of {name} failed" for name, probe in probes if not all(probe.is_answered() for _ in range(30))]

    def check_serving(self, during: checks.Span) -> None:
        offset = time.time() - time.monotonic()
        for probes, limit in ((self.pod_probes, POD_OUTAGE), (self.service_probes, SERVICE_OUTAGE)):
            found = [
                f"{name} had no answer from {probe.address} for {end - begin:.1f} s"
                f" from {datetime.fromtimestamp(begin + offset, UTC):%H:%M:%S}"
                for name, probe in probes.items()
                for begin, end in checks.outages(probe.answers(), during, probe.excused, limit)
            ]
            self.report("pods keep serving", found)
        pods = steady_pods(self.cluster.api())
        self.report("pods keep running", [f"{self.pods} became {pods}"] if pods != self.pods else [])

    def check_writes(self, resource: str, writers: list[Writer]) -> None:
        history = {name: writes for writer in writers for name, writes in writer.history.items()}
        for server in self.cluster.servers:
            objects = self.cluster.api(server, RECOVERY).items(resource, "labelSelector=recorded")
            stored = {one["metadata"]["name"]: one["data"]["value"] for one in objects}
            promise = f"no acknowledged write of {resource} is lost at {server.name}"
            self.report(promise, checks.lost_writes(history, stored))

    def check_informers(self) -> None:
        """A fault makes informers list again, which mends their views. So a last burst comes after all faults."""
        try:
            self.expect("informers have caught up", self.stale_views, INFORMER_LAG)
            self.expect("a last burst is written", self.burst, RECOVERY)
            self.expect("every informer's view equals a fresh list", self.stale_views, INFORMER_LAG)
        except Failure as failure:
            self.violations.append(str(failure))
        self.report("events fit", [f"{one.name} {line}" for one in self.informers for line in one.violations])

    def stale_views(self) -> list[str]:
        api, found = self.cluster.api(), []
        fresh = {subject: checks.view_of(api.items(*subject)) for subject in SUBJECTS}
        for one in self.informers:
            if wrong := checks.differences(one.view(), fresh[one.resource, one.selector]):
                found.append(f"{one.name} {wrong[0]} ({len(wrong)} differences)")
        return found

    def check_load(self) -> None:
        """A run in which nothing happened proves nothing."""
        histories = [itertools.chain(*writer.history.values()) for writer in self.writers]
        counts = [list(informer.events.values()) for informer in self.informers]
        done = {
            "acknowledged writes": sum(write.acknowledged for history in histories for write in history),
            "Widgets": sum(len(writer.finished()) for writer in self.widget_writers),
            "events of Widgets": sum(one.events.total() for one in self.informers if one.resource in WIDGETS),
            "changes of definitions and webhooks": self.upgrades.changes,
            "conversions": self.webhooks.reviews["ConversionReview"],
            "admissions": self.webhooks.reviews["AdmissionReview"],
            "key rotations": self.cluster.keys.rotations,
            "rollouts": self.workload.rollouts,
            "Jobs": len(self.workload.completed),
            "claims": sum(name.startswith("claim") for name in self.workload.completed),
            "answers of the Service": sum(len(probe.answers()) for probe in self.service_probes.values()),
            "lists": sum(informer.lists for informer in self.informers),
            "events": sum(map(sum, counts)),
            "revisions above a batch": max(sum(count > BATCH for count in one) for one in counts),
        }
        say(", ".join(f"{count} {what}" for what, count in done.items()))
        idle = [f"no {what}" for what, count in done.items() if not count]
        self.report("the load runs", idle + self.load.crashes + self.observers.crashes)

    def check_hosts(self) -> None:
        api, nodes = self.cluster.api(), self.cluster.nodes.values()
        for node in nodes:  # A search for names that have changed would find nothing, and pass.
            unseen = TRACES - {trace.split()[0] for trace in node.traces_of_pods()}
            self.report(f"the search finds the traces of running pods on {node.name}", sorted(unseen))
        api.call("DELETE", "namespaces", f"/{NAMESPACE}")

        def left() -> list[str]:
            found = [f"{node.name} has {trace}" for node in nodes for trace in node.traces_of_pods()]
            names = [one["metadata"]["name"] for one in api.items("namespaces")]
            return found + ["the namespace is still there"] * (NAMESPACE in names)

        self.expect("deleted pods leave nothing on the hosts", left, CONVERGENCE)
        for node in reversed(nodes):
            status = node.process.stop(signal.SIGTERM, RECOVERY)
            self.report("nodes stop in order", [f"{node.name} ended with status {status}"] if status else [])
            node.remove_pods(node.binary, node.data)
            self.report(f"`clean` leaves nothing on {node.name}", node.traces())
