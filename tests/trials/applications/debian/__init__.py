"""Servers from Debian's packages, in images like the official ones."""
