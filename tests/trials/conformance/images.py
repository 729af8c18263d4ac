"""Stand-ins for the images of the official suite, made of this machine's programs."""

import json
from pathlib import Path

from lab import run
from lab.images import installed, libraries, save, tar

type Recipes = dict[str, tuple[dict[str, Path | bytes], dict[str, object]]]

# Programs of which busybox's own version will not do, with their Debian packages.
TOOLS = {"bash": "bash", "curl": "curl", "dig": "dnsutils", "getent": "libc-bin", "nc.openbsd": "netcat-openbsd"}
LINKS = {"bin/sh": "bash", "bin/nc": "nc.openbsd", "usr/bin": "../bin", "agnhost-2": "agnhost", "var/run": "../run"}
SETUID = "usr/local/bin/nnp"
FILES = {
    "etc/passwd": b"root:x:0:0::/root:/bin/sh\nnobody:x:65534:65534::/:/bin/false\n",
    "etc/group": b"root:x:0:\nnobody:x:65534:\n",
    "usr/share/nginx/html/index.html": b"<h1>Welcome to nginx!</h1>\n",
}
# Tests expect the messages of busybox's shell, but Debian's drops variables such as `data-1`, which they print.
BUSYBOX_SHELL = b"""#!/bin/bash
[ "$*" = "-c env" ] && exec env
exec -a "$0" /bin/busybox "$@"
"""


def programs(packages: dict[str, str], directory: str = "usr/local/bin") -> dict[str, Path]:
    """Programs of this machine, given with their Debian packages, and their libraries, by their places in an image."""
    files = {}
    for program, package in packages.items():
        files[f"{directory}/{program}"] = path = installed(program, package)
        files.update(libraries(path))
    return files


def base_layer():
    files = {**FILES, "bin/busybox": installed("busybox", "busybox-static"), **programs(TOOLS, "bin")}
    applets = {f"bin/{name}": "busybox" for name in run("busybox", "--list").split()}
    links = {name: target for name, target in {**applets, **LINKS}.items() if name not in files}
    return tar(files, links, ["tmp", "var/tmp", "run", "root", "uploads"])


def recipes(peers: Path, module: Path) -> Recipes:
    """Further files and the configuration of each image, by the last part of its repository."""
    porter = module / "test/images/agnhost/porter"
    agnhost = {"agnhost": peers / "agnhost", **{name: porter / name for name in ["localhost.crt", "localhost.key"]}}

    def until_stopped(command):
        return {"Cmd": ["sh", "-c", f"trap 'exit 0' TERM; {command} & wait"]}

    def pictures(name):
        # The test of image volumes reads both files.
        files = {"data.json": json.dumps({"image": f"{name}.jpg"}).encode(), "etc/os-release": b"NAME='For Alpine Linux'\n"}
        return files, until_stopped("httpd -f -h /")

    return {
        "agnhost": (agnhost, {"Entrypoint": ["/agnhost"], "Cmd": ["pause"]}),
        "busybox": ({"bin/sh": BUSYBOX_SHELL}, {"Cmd": ["sh"]}),
        "etcd": ({"usr/local/bin/etcd": peers / "etcd"}, {"Cmd": ["etcd"]}),
        "glibc-dns-testing": ({}, {"Cmd": ["sh"]}),
        "kitten": pictures("kitten"),
        "nautilus": pictures("nautilus"),
        "nginx": ({}, until_stopped("httpd -f -h /usr/share/nginx/html")),
        "nonewprivs": ({SETUID: peers / "nonewprivs"}, {"Cmd": ["nnp"]}),
        "nonroot": ({}, {"Cmd": ["sh"], "User": "1234"}),
        "pause": ({}, until_stopped("sleep inf")),
        "sample-apiserver": ({"server": peers / "sample-apiserver"}, {"Entrypoint": ["/server"]}),
    }


def recipes_for_kind(peers: Path, module: Path) -> Recipes:
    """The recipes with what tests beyond conformance need. The wget of Debian's busybox crashes on `-T`."""
    found = recipes(peers, module)
    tools = programs({"wget": "wget", "printenv": "coreutils", "nsenter": "util-linux"})
    users = {
        "etc/passwd": FILES["etc/passwd"] + b"user-defined-in-image:x:1000:1000::/:/bin/sh\n",
        "etc/group": FILES["etc/group"] + b"user-defined-in-image:x:1000:\ngroup-defined-in-image:x:50000:user-defined-in-image\n",
    }
    found["agnhost"][0].update({**tools, **users, "coredns": peers / "coredns"})
    found["busybox"][0].update(programs({"printenv": "coreutils"}))
    server = "regression-issue-74839"
    return {
        **found,
        "distroless-iptables": (programs({"conntrack": "conntrack"}), {"Cmd": ["sh"]}),
        # Tests of DRA run their driver outside the pod, and want only a shell in it.
        "hostpathplugin": ({}, {"Cmd": ["sh"]}),
        server: ({server: peers / server}, {"Entrypoint": [f"/{server}"]}),
    }


def write(path: Path, peers: Path, module: Path | None, chosen: Recipes | None = None) -> None:
    """Writes all images into one archive, as `docker save` does."""
    wanted = run(peers / "e2e.test", "--list-images").split()
    base, images = base_layer(), {}
    environment = ["PATH=/usr/local/bin:/bin:/usr/bin:/usr/sbin:/sbin"]
    for name, (files, settings) in (chosen or recipes(peers, module)).items():
        layers = [base, tar(files, setuid=[SETUID])] if files else [base]
        # Tests of updates tell images apart by their ids, so each tag is an image of its own.
        for tag in (tag for tag in wanted if f"/{name}:" in tag and "authenticated" not in tag):
            images[tag] = layers, {**settings, "Env": environment, "Labels": {"stands-in-for": tag}}
    save(path, images)
