"""A trial of the pod templates of charts and manifests. README.md describes the command."""
