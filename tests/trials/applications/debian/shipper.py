"""Checks of the files that a log shipper reads on a node."""

import re
from pathlib import Path

from lab import Failure, until
from lab.cluster import Cluster

from .servers import expect

TIME = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d+(Z|[+-]\d\d:\d\d)"
# Longer than the 16 KiB at which runtimes split a line.
LONG = 40_000


def shipper(cluster: Cluster) -> None:
    def write(command: str) -> None:
        cluster.kubectl("exec --stdin writer -- tee /commands", stdin=command + "\n")

    def shipped() -> str:
        """The writer's records: the file, the pod's label from the API, and the line."""
        return cluster.kubectl("exec daemonset/shipper -- grep /writer_ /tmp/shipped")

    def record(rest: str) -> str:
        identity = cluster.get("pod writer")["status"]["containerStatuses"][0]["containerID"].partition("://")[2]
        # Fluent Bit's pattern for file names wants exactly this form.
        if not re.fullmatch("[0-9a-f]{64}", identity):
            raise Failure(f"the container's id {identity!r} is not of 64 hexadecimal digits")
        return f"^/var/log/containers/writer_default_main-{identity}.log chatty {TIME} {rest}$"

    write("echo one; echo two >&2")
    expect("a shipper finds a pod's output and labels", shipped, record("stdout F one"))
    expect("and its errors", shipped, record("stderr F two"))

    write(f"printf '%0{LONG}d\\n' 0")
    expect("a long line has a last part", shipped, record("stdout F 0+"))
    if sum(map(len, re.findall(" stdout [PF] (0+)$", shipped(), re.MULTILINE))) != LONG:
        raise Failure(f"the parts of a line of {LONG} bytes do not add up")

    directory = Path(f"/var/log/pods/default_writer_{cluster.get('pod writer')['metadata']['uid']}")
    write("yes \"filler $(printf %01000d 0)\" | head -n 11000; echo filled")
    until("a rotated log", lambda: list(directory.glob("main/0.log.*")))
    write("echo three")
    expect("the shipper follows a rotation", shipped, record("stdout F three"))

    # The end of the container may also end this command.
    cluster.kubectl("exec --stdin writer -- tee /commands", stdin="exit 1\n", check=False)
    cluster.kubectl("wait pod/writer --timeout=2m --for=jsonpath={.status.containerStatuses[0].restartCount}=1")
    until("the new pipe", lambda: cluster.kubectl("exec writer -- ls /commands"))
    write("echo four")
    expect("and a restart", shipped, record("stdout F four"))

    cluster.kubectl("delete pod writer")
    until("the end of the links", lambda: not list(Path("/var/log/containers").glob("writer_*")))
    until("the end of the files", lambda: not directory.exists())
    print("ok: files and links go with the pod", flush=True)
