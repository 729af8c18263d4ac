"""Checks of the servers. Each starts with its manifest applied and its pods ready."""

import re
from collections.abc import Callable

from lab import run, until
from lab.cluster import Cluster


def expect(what: str, look: Callable[[], str], pattern: str) -> None:
    until(what, look, re.compile(pattern, re.MULTILINE).search, pause=0.5)
    print(f"ok: {what}", flush=True)


def fetch(url: str) -> str:
    return run("curl", "--silent", "--show-error", "--max-time", "5", url)


def runs_as(cluster: Cluster, pod: str, user: str) -> None:
    expect(f"{pod} has dropped root", lambda: cluster.kubectl(f"exec {pod} -- busybox ps -o pid,user"), rf"^ *1 {user}")


def stops(cluster: Cluster, pod: str, last_words: str) -> None:
    """Deletes the pod, whose log tells the signal that it got."""
    follower = cluster.first.launch(*cluster.command, "logs", "--follow", "--all-containers", pod, name=pod)
    follower.says(".")
    cluster.kubectl(f"delete pod {pod}")
    expect(f"{pod} ends in order", follower.output, last_words)


def nginx(cluster: Cluster) -> None:
    address = cluster.get("service nginx")["spec"]["clusterIP"]
    expect("nginx serves its template", lambda: fetch(f"{address}/greeting"), "^ahoy$")
    fetch(f"{address}/missing")
    expect("its access log is the pod's", lambda: cluster.kubectl("logs nginx"), r'"GET /greeting HTTP/1.1" 200')
    expect("and so is its error log", lambda: cluster.kubectl("logs nginx"), r"\[error\] .*/missing")
    stops(cluster, "nginx", r"signal 3 \(SIGQUIT\) received")


def postgres(cluster: Cluster) -> None:
    def sql(query: str) -> str:
        return cluster.kubectl("exec postgres-0 -- psql -h postgres-0.postgres -U postgres -Atc", query)

    expect("PostgreSQL has run its first script", lambda: sql("table first"), "^from the script$")
    runs_as(cluster, "postgres-0", "postgres")
    sql("create table kept as select 6 * 7")
    stops(cluster, "postgres-0", r"received fast shutdown request\n(.*\n)*.*\[1\] LOG: +database system is shut down")
    expect("its claim outlives the pod", lambda: sql("table kept"), "^42$")


def mariadb(cluster: Cluster) -> None:
    def sql(query: str) -> str:
        return cluster.kubectl("exec mariadb-0 -- mariadb -h mariadb -u clerk -ponly-for-this-test shop -BNe", query)

    expect("MariaDB answers at its Service", lambda: sql("select current_user()"), "^clerk@%$")
    runs_as(cluster, "mariadb-0", "mysql")
    sql("create table kept as select 6 * 7")
    stops(cluster, "mariadb-0", "Shutdown complete")
    expect("its claim outlives the pod", lambda: sql("select * from kept"), "^42$")


def redis(cluster: Cluster) -> None:
    runs_as(cluster, "redis", "redis")
    expect("Redis saves into its VOLUME", lambda: cluster.kubectl("exec redis -- redis-cli save"), "^OK$")
    stops(cluster, "redis", "DB saved on disk\n.*ready to exit")


def docker(cluster: Cluster) -> None:
    def client(line: str) -> str:
        return cluster.kubectl("exec docker --container=client -- sh -ec", line)

    # On the container's own overlay, Docker would fall back to vfs.
    expect("Docker has overlays in its VOLUME", lambda: client("docker info --format {{.Driver}}"), "^overlay2$")
    client("tar c -C /usr bin/busybox | docker import - busybox")
    client("""printf 'FROM busybox\\nRUN ["busybox", "sh", "-c", "echo built >/page"]' | docker build --tag=site -""")
    client("docker run --detach --memory=64m --publish=8080:80 site busybox httpd -f -h /")
    address = cluster.get("pod docker")["status"]["podIP"]
    expect("an image that it built serves the pod's port", lambda: fetch(f"{address}:8080/page"), "^built$")
    stops(cluster, "docker", "Daemon shutdown complete")
