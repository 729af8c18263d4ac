"""Debian systems in qemu, each in a network namespace of its own."""
