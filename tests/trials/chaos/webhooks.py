"""The conversion webhook and the admission webhook of Widgets."""

import base64
import contextlib
import json
import ssl
import threading
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from lab import NETWORK, Lab

from .checks import Object

ADDRESS = f"{NETWORK}.1"


def _respond(review: Object) -> Object:
    """All versions have the same fields, so an object is the same with and without the conversion webhook."""
    request = review["request"]
    response = {"uid": request["uid"]}
    if review["kind"] == "ConversionReview":
        converted = [one | {"apiVersion": request["desiredAPIVersion"]} for one in request["objects"]]
        response |= {"result": {"status": "Success"}, "convertedObjects": converted}
    else:
        patch = json.dumps([{"op": "add", "path": "/metadata/annotations", "value": {"admitted": "yes"}}])
        response |= {"allowed": True, "patchType": "JSONPatch", "patch": base64.b64encode(patch.encode()).decode()}
    return {"apiVersion": review["apiVersion"], "kind": review["kind"], "response": response}


class _Handler(BaseHTTPRequestHandler):
    server: Webhooks
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self) -> None:
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        body = json.dumps(_respond(review)).encode()
        self.server.reviews[review["kind"]] += 1
        self.send_response_only(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class Webhooks(ThreadingHTTPServer):
    """Serves until the lab ends, with the certificate of an API server that has `ADDRESS` among its names."""

    def __init__(self, lab: Lab, pki: Path) -> None:
        super().__init__((ADDRESS, 0), _Handler)
        self._tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._tls.load_cert_chain(pki / "apiserver.crt", pki / "apiserver.key")
        authority = base64.b64encode((pki / "ca.crt").read_bytes()).decode()
        self.client_config = {"url": f"https://{ADDRESS}:{self.socket.getsockname()[1]}/", "caBundle": authority}
        # Number of requests of each kind.
        self.reviews: Counter[str] = Counter()
        threading.Thread(target=self.serve_forever, daemon=True).start()
        lab.callback(self.shutdown)

    def server_bind(self) -> None:
        """Skips the base class's lookup of the host's name, since the lab has no DNS."""
        self.socket.bind(self.server_address)

    def finish_request(self, request: Any, client_address: Any) -> None:
        """The handshake runs in the connection's thread, so that a paused server holds up no other."""
        with contextlib.suppress(OSError, ValueError), self._tls.wrap_socket(request, server_side=True) as secured:
            super().finish_request(secured, client_address)
