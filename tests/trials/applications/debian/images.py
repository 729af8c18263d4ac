"""Images with the settings of the official ones, on the layer that `build` writes."""

from pathlib import Path

from lab.images import Image, tar

ENTRYPOINTS = Path(__file__).resolve().parent / "entrypoints"
PATH = "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/usr/lib/postgresql/15/bin"
CONFIGS: dict[str, dict[str, object]] = {
    "nginx": {"Cmd": ["nginx", "-g", "daemon off; error_log stderr notice;"], "StopSignal": "SIGQUIT"},
    "postgres": {
        "Cmd": ["postgres", "-c", "listen_addresses=*"],
        "Env": [PATH, "PGDATA=/var/lib/postgresql/data", "LANG=C.UTF-8"],
        "StopSignal": "SIGINT",
        "Volumes": {"/var/lib/postgresql/data": {}},
    },
    "mariadb": {"Cmd": ["mariadbd", "--bind-address=0.0.0.0"], "Volumes": {"/var/lib/mysql": {}}},
    "redis": {"Cmd": ["redis-server"], "Volumes": {"/data": {}}, "WorkingDir": "/data"},
    "docker": {"Cmd": ["dockerd"], "Volumes": {"/var/lib/docker": {}}},
    "rsyslog": {"Cmd": ["rsyslogd", "-n"]},
}
LINKS = {"nginx": {"var/log/nginx/access.log": "/dev/stdout", "var/log/nginx/error.log": "/dev/stderr"}}


def images(layer: Path) -> dict[str, Image]:
    debian = layer.read_bytes()
    found: dict[str, Image] = {}
    for name, config in CONFIGS.items():
        if (script := ENTRYPOINTS / name).exists():
            own = tar({"usr/local/bin/entrypoint": script}, LINKS.get(name))
            found[f"{name}:debian"] = [debian, own], {"Env": [PATH], "Entrypoint": ["entrypoint"], **config}
        else:
            found[f"{name}:debian"] = [debian], {"Env": [PATH], **config}
    return found
