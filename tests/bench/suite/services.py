"""The row of the cluster's DNS beside CoreDNS."""

from pathlib import Path

from lab import Lab, run

from .clusters import DEFAULT, Coracle, beside
from .instruments import TIMEOUT, bench, medians
from .results import Outcome, Side
from .setup import Setup

SERVICES, QUERIES = 1000, 100_000
KUBECONFIG = "/var/lib/coracle/admin.kubeconfig"
COREFILE = f""".:1053 {{
    bind 127.0.0.1
    errors
    kubernetes cluster.local {{
        kubeconfig {KUBECONFIG}
        ttl 30
    }}
    prometheus 127.0.0.1:19153
    cache 30
    loadbalance
}}
"""


def dns(setup: Setup) -> Outcome:
    def measure(program: Path) -> Side:
        with Lab() as lab:
            cluster, services = Coracle(lab, lab.work, setup.coracle, "--runtime=none"), setup.count(SERVICES)
            cluster.start()
            for number in range(services):
                cluster.api.create(f"{DEFAULT}/services", f"s{number}", spec={"ports": [{"port": 80}]})
            Path("Corefile").write_text(COREFILE)
            Path("coredns").symlink_to(program)
            server = cluster.host.start("./coredns", "-conf Corefile")
            query = f"dig +short +time=1 -p 1053 @127.0.0.1 s{services - 1}.default.svc.cluster.local"
            cluster.host.until("an address", lambda: run(*query.split()).startswith("10."))
            line = f"dns --server=127.0.0.1:1053 --pid={server.pid} --numbers={services} --runs=3"
            more = [f"--queries={setup.count(QUERIES, 5000)}", "s{}.default.svc.cluster.local"]
            figures = medians(run(*bench(setup, line, *more), timeout=TIMEOUT))
            return {
                (f"DNS queries, with {services:,} Services", "per CPU second"): figures[
                    "queries per CPU second", "1/s"
                ],
                ("memory of the DNS server (RSS)", "MiB"): figures["memory after", "MiB"],
            }

    setup.need("bench", "dig", "busybox")
    return beside(lambda: measure(setup.coracle), "CoreDNS", lambda: measure(*setup.need_peers("coredns")))
