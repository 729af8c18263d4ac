"""A program that calls ADDRESS PORT until it is stopped, and prints each outcome with its monotonic time.

As a thread beside the informers, it would not get its turn for seconds on a busy machine, which looks like an outage.
"""

import socket
import sys
import time

# Seconds for an answer. Until a lost node is noticed, a part of the Service's requests get none.
TIMEOUT = 0.5
PAUSE = 0.2


def failure(connection: socket.socket, address: str, port: int) -> str | None:
    """Makes one request, and closes the socket."""
    try:
        with connection:
            connection.settimeout(TIMEOUT)
            connection.connect((address, port))
            connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
            with connection.makefile("rb") as answer:
                return None if b"hello from" in answer.read() else "a wrong response"
    except OSError as error:
        return str(error)


def main(address: str, port: int) -> None:
    print(f"calling {address}", flush=True)
    while True:
        outcome = failure(socket.socket(), address, port) or "answered"
        print(f"{time.strftime('%H:%M:%S', time.gmtime())} {time.monotonic():.3f} {outcome}", flush=True)
        time.sleep(PAUSE)


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]))
