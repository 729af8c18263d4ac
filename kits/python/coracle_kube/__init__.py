"""A Kubernetes cluster for each test: a process of `coracle test-cluster`, and the commands `coracle test`."""

from .cluster import Cluster, Error, Options, find_binary

__all__ = ["Cluster", "Error", "Options", "find_binary"]
