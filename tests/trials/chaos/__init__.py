"""Faults for a whole cluster under load. README.md describes a run and its checks."""
