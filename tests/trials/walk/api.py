"""A client that also runs commands in pods, which costs far less than a start of kubectl."""

import base64
import json
import os
import re
import shutil
import ssl
from collections import defaultdict
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path
from typing import IO, Any, Self
from urllib.parse import urlencode

from lab import Failure, tls_of
from lab.api import Client, Refusal

Object = dict[str, Any]
# Seconds for an answer. The caller repeats the request.
TIMEOUT = 30
# WebSocket's opcode of a binary frame, and the sizes of extended payload lengths.
BINARY = 2
EXTENDED_LENGTHS = {126: 2, 127: 8}
# Channels of the protocol v4.channel.k8s.io.
STDOUT = 1
STATUS = 3


@dataclass(frozen=True)
class Credentials:
    port: int
    administrator: ssl.SSLContext
    # Trusts the cluster, and has no client certificate.
    anonymous: ssl.SSLContext

    @classmethod
    def from_kubeconfig(cls, kubeconfig: Path, scratch: Path) -> Self:
        """Works on a copy, since `tls_of` would leave a file in the data directory."""
        copy = Path(shutil.copy(kubeconfig, scratch))
        administrator = tls_of(copy)
        anonymous = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        anonymous.load_verify_locations(cadata=b"".join(administrator.get_ca_certs(binary_form=True)))
        return cls(int(re.findall(r"https://[^:]+:(\d+)", copy.read_text())[0]), administrator, anonymous)


class Api(Client):
    def __init__(self, address: str, port: int, tls: ssl.SSLContext) -> None:
        super().__init__(address, tls, TIMEOUT, port)

    def items(self, path: str) -> list[Object]:
        return self.get(path)["items"] or []

    def ensure(self, path: str, name: str, **fields: Any) -> None:
        """Creates an object, unless an earlier attempt has done so."""
        try:
            self.create(path, name, **fields)
        except Refusal as refusal:
            if refusal.code != HTTPStatus.CONFLICT:
                raise

    def discard(self, path: str) -> None:
        try:
            self.send("DELETE", f"{path}?propagationPolicy=Background")
        except Refusal as refusal:
            if refusal.code != HTTPStatus.NOT_FOUND:
                raise

    def status(self, token: str = "") -> int:
        """The status of a request that every user may make. The error of a server that is not ready is raised."""
        self.connection.request("GET", "/version", headers={"Authorization": f"Bearer {token}"} if token else {})
        response = self.connection.getresponse()
        text = response.read().decode()
        if response.status >= HTTPStatus.TOO_MANY_REQUESTS:
            raise Refusal(response.status, text)
        return response.status

    def execute(self, pod: str, script: str) -> str:
        """The output of a shell script that has succeeded in the pod at this path."""
        query = urlencode({"command": ["sh", "-ec", script], "stdout": "true"}, doseq=True)
        headers = {
            "Connection": "Upgrade",
            "Upgrade": "websocket",
            "Sec-WebSocket-Version": "13",
            "Sec-WebSocket-Key": base64.b64encode(os.urandom(16)).decode(),
            "Sec-WebSocket-Protocol": "v4.channel.k8s.io",
        }
        try:
            self.connection.request("GET", f"{pod}/exec?{query}", headers=headers)
            response = self.connection.getresponse()
            if response.status != HTTPStatus.SWITCHING_PROTOCOLS:
                raise Refusal(response.status, f"exec in {pod}: {response.read().decode()}")
            channels = _read_channels(response.fp)
        finally:
            self.connection.close()
        if json.loads(channels[STATUS])["status"] != "Success":
            raise Failure(f"exec in {pod}: {channels[STATUS].decode()}")
        return channels[STDOUT].decode()


def _read_channels(stream: IO[bytes]) -> dict[int, bytes]:
    def read(size: int) -> bytes:
        if len(content := stream.read(size)) < size:
            raise Failure("an exec has ended without a status")
        return content

    channels: dict[int, bytes] = defaultdict(bytes)
    while not channels[STATUS]:
        flags, length = read(2)
        if length in EXTENDED_LENGTHS:
            length = int.from_bytes(read(EXTENDED_LENGTHS[length]))
        payload = read(length)
        if flags & 0xF == BINARY and payload:
            channels[payload[0]] += payload[1:]
    return channels
