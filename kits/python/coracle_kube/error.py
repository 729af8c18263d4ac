"""The package's exception."""


class Error(Exception):
    """A failed start or command, with the program's own message."""
