"""Servers and clients in the networks of pods, and the table of who reaches whom."""

import contextlib
import itertools
import os
import socket
import threading
from concurrent.futures import ThreadPoolExecutor

from lab import until

TCP, UDP = socket.SOCK_STREAM, socket.SOCK_DGRAM
PORTS = [(TCP, 80), (TCP, 81), (UDP, 80), (UDP, 81)]
# Several full packets, in both directions.
SIZE = 4000
# Seconds after which a call counts as dropped.
SILENCE = float(os.environ.get("SILENCE", 1))


def serve(pod):
    """Answers each call with the client's address."""
    for address, (kind, port) in itertools.product(pod.addresses, PORTS):
        server = pod.socket(address, kind)
        server.bind((address, port))
        threading.Thread(target=accept if kind == TCP else answer, args=[server], daemon=True).start()
    return pod


def accept(server):
    server.listen()
    while True:
        threading.Thread(target=answer, args=server.accept(), daemon=True).start()


def answer(server, client=None):
    with server, contextlib.suppress(OSError):
        while (received := server.recvfrom(SIZE, socket.MSG_WAITALL))[0]:
            to = client or received[1]
            server.sendto(to[0].encode().ljust(SIZE), to)


def connect(client, address, port, kind=TCP):
    connection = client.socket(address, kind)
    connection.settimeout(SILENCE)
    connection.connect((address, port))
    return connection


def ask(connection):
    """The client's address as the server sees it, or None."""
    with contextlib.suppress(OSError), connection.makefile("rb") as reader:
        connection.sendall(bytes(SIZE))
        return reader.read(SIZE).decode().strip() or None


def call(*arguments):
    with contextlib.suppress(OSError), connect(*arguments) as connection:
        return ask(connection)


def table(pods, allowed):
    """Waits until each pod reaches, from its own address, exactly what `allowed` says. Returns the number of cells."""
    cells = list(itertools.product(itertools.permutations(pods, 2), PORTS, [0, 1]))

    def fault(cell):
        (client, server), (kind, port), family = cell
        expected = client.addresses[family] if allowed(client.name, server.name, kind, port) else None
        seen = call(client, server.addresses[family], port, kind)
        return seen != expected and f"{client.name} to {server.name} {server.addresses[family]} {port} {kind.name}: {seen}"

    with ThreadPoolExecutor(48) as pool:
        until("table as expected", lambda: list(filter(None, pool.map(fault, cells)))[:8], lambda faults: not faults)
    return len(cells)
