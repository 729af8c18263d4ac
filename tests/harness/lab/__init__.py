"""Hosts in network namespaces, for tests that need several. README.md has an example."""

from .commands import TIMEOUT, Failure, run, script, until
from .hosts import NETWORK, Host, Lab
from .kubeconfig import tls_of
from .namespace import Namespace

__all__ = ["NETWORK", "TIMEOUT", "Failure", "Host", "Lab", "Namespace", "run", "script", "tls_of", "until"]
