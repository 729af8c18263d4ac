"""The world outside a machine: a web server and a name server, run as a program in the machine's network namespace.

The namespace has no route to pods, so that an answer reaches a pod only if its request was masqueraded.
"""

import socket
import struct
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

GATEWAY = "192.168.77.1"
MACHINE = "192.168.77.2"
ADDRESS = "203.0.113.10"
NAME = "www.world.example"
PAGE = "hello from the world"

HEADER_SIZE = 12
TYPE_A = b"\0\1"
NO_ERROR, NO_SUCH_NAME = 0x8180, 0x8183


class Page(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.send_header("Content-Length", str(len(PAGE)))
        self.end_headers()
        self.wfile.write(PAGE.encode())


class WebServer(ThreadingHTTPServer):
    def server_bind(self) -> None:
        # The base class would look up its own name, which nobody answers here.
        self.socket.bind(self.server_address)


def answer(query: bytes) -> bytes:
    """The DNS response to a query, in which only NAME exists."""
    name = query[HEADER_SIZE:].partition(b"\0")[0]
    question = query[HEADER_SIZE : HEADER_SIZE + len(name) + 5]
    known = name.lower() == b"".join(bytes([len(label)]) + label for label in NAME.encode().split(b"."))
    record = b""
    if known and question[-4:-2] == TYPE_A:
        record = struct.pack("!HHHIH", 0xC000 | HEADER_SIZE, 1, 1, 0, 4) + socket.inet_aton(ADDRESS)
    header = query[:2] + struct.pack("!5H", NO_ERROR if known else NO_SUCH_NAME, 1, bool(record), 0, 0)
    return header + question + record


def serve() -> None:
    threading.Thread(target=WebServer((ADDRESS, 80), Page).serve_forever, daemon=True).start()
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
        server.bind((ADDRESS, 53))
        while True:
            query, client = server.recvfrom(4096)
            server.sendto(answer(query), client)


if __name__ == "__main__":
    serve()
