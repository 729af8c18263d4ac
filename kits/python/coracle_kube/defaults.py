"""Makes a test cluster the default of this process, in place of the developer's own clusters.

KUBECONFIG is not enough for the generated clients. They read it once, when they are imported, and an operator's module
may have loaded a configuration or made a client before any fixture runs.
"""

import os
from collections.abc import Callable
from contextlib import suppress
from functools import cache, wraps
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest

from .cluster import Cluster, Error

CLIENTS = ("kubernetes", "kubernetes.aio", "kubernetes_asyncio")
# Read when pytest loads the plug-in, before a fixture changes the variable.
OWN_KUBECONFIGS = [os.path.expanduser("~/.kube/config"), *os.environ.get("KUBECONFIG", "").split(os.pathsep)]


def make_default(cluster: Cluster, patch: pytest.MonkeyPatch) -> None:
    """Lasts until `patch` is undone."""
    for package in CLIENTS:
        # Imported before the variable is set, or a client would keep this cluster's path for good.
        try:
            client, config = import_module(f"{package}.client"), import_module(f"{package}.config")
            loader = import_module(f"{package}.config.kube_config")
        except ImportError:
            continue
        for module in (config, loader):
            patch.setattr(module, "KUBE_CONFIG_DEFAULT_LOCATION", str(cluster.kubeconfig), raising=False)
        # What the test loads ends with it.
        patch.setattr(client.Configuration, "_default", client.Configuration._default)
        if package == "kubernetes":  # The others need an event loop to load.
            config.load_kube_config()
        # In newer versions, exec and port forwarding pass only the second method.
        for name in ("call_api", "param_serialize"):
            if method := getattr(client.ApiClient, name, None):
                patch.setattr(client.ApiClient, name, _refusing(_own_servers() - {cluster.server}, method))
    patch.setenv("KUBECONFIG", str(cluster.kubeconfig))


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
