"""A Kubernetes cluster for each test: a process of `coracle test-cluster`, and the commands `coracle test`."""

from .cluster import Cluster, Options, find_binary
from .error import Error

__all__ = ["Cluster", "Error", "Options", "find_binary"]
