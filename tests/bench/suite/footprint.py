"""Rows on the cost of a whole cluster: its start, its rest, and a pod."""

import base64
import random
import socket
import statistics
import time
from pathlib import Path

from lab import Lab, run, until
from lab.api import Client
from lab.disk import Disk

from . import usage
from .clusters import DEFAULT, Cluster, Make, beside_stock, deploy, ready_replicas, web_pod
from .results import Outcome, Side
from .setup import Setup, Unavailable

STARTS = 3
# Seconds. Work that a start or a burst has left behind ends within the first, and the kernel writes dirty pages.
SETTLE, IDLE_WINDOW = 15, 60
# Seconds after which the short-lived processes of a start, such as runc and iptables, have ended.
HELPERS_END = 5
SECRETS, PODS = 10_000, 10
# Seconds for an answer in the lab. A packet that comes before the rules of its Service gets none.
PROBE_TIMEOUT = 0.05


def noise(size: int, seed: int = 0) -> str:
    """Text in base64 that compresses no further than its encoding."""
    return base64.b64encode(random.Random(seed).randbytes(size * 3 // 4)).decode()


def _address_of(name: str, server: str) -> str:
    question = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.settimeout(PROBE_TIMEOUT)
        udp.sendto(b"\0\0\1\0\0\1\0\0\0\0\0\0" + question + b"\0\0\1\0\1", (server, 53))
        answer = udp.recv(512)
    if answer[6:8] != b"\0\1":
        raise LookupError(f"{name} has no address")
    return socket.inet_ntoa(answer[-4:])


def _page(cluster: Cluster) -> str:
    address = _address_of("web.default.svc.cluster.local", cluster.dns)
    return Client(address, None, PROBE_TIMEOUT, port=80).send("GET", "/index.html")


def first_answer(setup: Setup) -> Outcome:
    def once(make: Make) -> list[float]:
        with Lab() as lab:
            cluster = make(lab, lab.work)
            began = time.monotonic()
            cluster.start()
            usable = time.monotonic() - began
            ports = [{"port": 80, "targetPort": 8080}]
            cluster.api.create(f"{DEFAULT}/services", "web", spec={"selector": {"app": "web"}, "ports": ports})
            deploy(cluster.api, web_pod(), 1)
            cluster.host.until("a page by the Service's name", lambda: _page(cluster))
            return [usable, time.monotonic() - began, usage.processor_seconds(usage.lab_processes())]

    def measure(make: Make) -> Side:
        names = ["start to an API that takes pods", "start to a pod that answers by name", "CPU time until then"]
        runs = [once(make) for _ in range(setup.count(STARTS))]
        return {(name, "s"): statistics.median(times) for name, *times in zip(names, *runs, strict=True)}

    return beside_stock(setup, measure)


def _at_rest(setup: Setup, disk: Path, state: str) -> Side:
    setup.wait(SETTLE)
    run("sync", "--file-system", disk)
    pids = usage.lab_processes()

    def counters() -> list[float]:
        return [usage.processor_seconds(pids), usage.bytes_written(pids), usage.device_bytes_written(disk)]

    before = counters()
    setup.wait(IDLE_WINDOW)
    run("sync", "--file-system", disk)
    processor, written, device = ((b - a) / setup.seconds(IDLE_WINDOW) for a, b in zip(before, counters(), strict=True))
    return {
        (f"{state}: memory", "MiB"): usage.memory(pids),
        (f"{state}: private memory", "MiB"): usage.own_memory(pids),
        (f"{state}: CPU", "% of a core"): processor * 100,
        (f"{state}: writes of the processes", "kB/s"): written / 1000,
        (f"{state}: writes to the device", "kB/s"): device / 1000,
    }


def idle(setup: Setup) -> Outcome:
    def measure(make: Make) -> Side:
        with Lab() as lab:
            # A file system of its own, whose device sees no other writes.
            disk = Disk(lab.work / "disk")
            disk.mount()
            cluster = make(lab, disk.path)
            cluster.start()
            cluster.await_node()
            empty = _at_rest(setup, disk.path, "empty")
            for number in range(secrets := setup.count(SECRETS)):
                cluster.api.create(f"{DEFAULT}/secrets", f"s{number}", data={"key": noise(1024, number)})
            return empty | _at_rest(setup, disk.path, f"{secrets:,} Secrets")

    setup.need("mkfs.ext4")
    if not Path("/dev/loop-control").exists():
        raise Unavailable("the kernel has no loop devices")
    return beside_stock(setup, measure)


def pod_overhead(setup: Setup) -> Outcome:
    def measure(make: Make) -> Side:
        with Lab() as lab:
            cluster, pods = make(lab, lab.work), setup.count(PODS, 2)
            cluster.start()
            cluster.await_node()
            setup.wait(HELPERS_END)
            node = usage.lab_processes()
            deploy(cluster.api, web_pod(), pods)
            until("the pods", lambda: ready_replicas(cluster.api) == pods)
            setup.wait(HELPERS_END)
            added = [pid for pid in usage.lab_processes() - node if not usage.runs(pid, "httpd")]
            return {
                ("processes of a pod beside its container", ""): len(added) / pods,
                ("their memory", "MiB"): usage.memory(added) / pods,
                ("their private memory", "MiB"): usage.own_memory(added) / pods,
            }

    return beside_stock(setup, measure)
