"""Faults for a whole cluster under load. docs/design/chaos.md describes a run and its checks."""
