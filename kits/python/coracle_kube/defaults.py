"""Makes a test cluster the default of this process, in place of the developer's own clusters.

KUBECONFIG is not enough for the generated clients. They read it once, when they are imported, and an operator's module
may have loaded a configuration or made a client before any fixture runs.
"""

import os
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import cache, wraps
from importlib import import_module
from pathlib import Path
from threading import Lock
from typing import Any
from unittest.mock import patch

from .error import Error

CLIENTS = ("kubernetes", "kubernetes.aio", "kubernetes_asyncio")
# Read on import, before a cluster changes the variable.
OWN_KUBECONFIGS = [os.path.expanduser("~/.kube/config"), *os.environ.get("KUBECONFIG", "").split(os.pathsep)]
_running: list[tuple[Path, str]] = []
_patches = ExitStack()
_lock = Lock()


@contextmanager
def as_default(kubeconfig: Path, server: str) -> Iterator[None]:
    """Of several clusters, the newest is the default: a test's own hides that of the session."""
    try:
        _change(_running.append, (kubeconfig, server))
        yield
    finally:
        _change(_running.remove, (kubeconfig, server))


def _change(edit: Callable[[tuple[Path, str]], None], cluster: tuple[Path, str]) -> None:
    with _lock:
        _patches.close()
        edit(cluster)
        if _running:
            _patch_clients(*_running[-1])
            _set_variable("KUBECONFIG", str(_running[-1][0]))
            _set_variable("KUBERNETES_SERVICE_HOST", None)


def _set_variable(name: str, value: str | None) -> None:
    def assign(value: str | None) -> None:
        os.environ.pop(name, None)
        if value is not None:
            os.environ[name] = value

    _patches.callback(assign, os.environ.get(name))
    assign(value)


def _patch_clients(kubeconfig: Path, server: str) -> None:
    def replace(owner: object, name: str, value: object) -> None:
        _patches.enter_context(patch.object(owner, name, value, create=True))

    for package in CLIENTS:
        # Imported before the variable is set, or a client would keep this cluster's path for good.
        try:
            client, config = import_module(f"{package}.client"), import_module(f"{package}.config")
            loader = import_module(f"{package}.config.kube_config")
        except ImportError:
            continue
        for module in (config, loader):
            replace(module, "KUBE_CONFIG_DEFAULT_LOCATION", str(kubeconfig))
        # What the test loads ends with it.
        replace(client.Configuration, "_default", client.Configuration._default)
        if package == "kubernetes":  # The others need an event loop to load.
            config.load_kube_config()
        # In newer versions, exec and port forwarding pass only the second method.
        for name in ("call_api", "param_serialize"):
            if method := getattr(client.ApiClient, name, None):
                replace(client.ApiClient, name, _refusing(_own_servers() - {server}, method))


@cache
def _own_servers() -> frozenset[str]:
    yaml = import_module("yaml")  # Each of the clients depends on it.
    servers = set()
    for path in OWN_KUBECONFIGS:
        # No client can have loaded a file or an entry that is missing or broken.
        with suppress(OSError, yaml.YAMLError, KeyError, TypeError):
            for entry in yaml.safe_load(Path(path).expanduser().read_bytes())["clusters"]:
                with suppress(KeyError, TypeError):
                    servers.add(str(entry["cluster"]["server"]).rstrip("/"))
    return frozenset(servers)


def _refusing(servers: frozenset[str], method: Callable[..., Any]) -> Callable[..., Any]:
    @wraps(method)
    def checked(client: Any, *arguments: Any, **keywords: Any) -> Any:
        if (server := client.configuration.host.rstrip("/")) in servers:
            raise Error(
                f"{server} is a cluster of your own kubeconfig, not the test's: "
                "load the configuration and make the client in the test, not when a module is imported"
            )
        return method(client, *arguments, **keywords)

    return checked
