"""Faults for a whole cluster under load. docs/chaos.md describes a run and its checks."""
