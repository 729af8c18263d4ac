"""A registry on loopback that serves one OCI layout under any name: mirror.py LAYOUT CERTIFICATE KEY."""

import json
import ssl
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

LAYOUT = Path(sys.argv[1])
MANIFEST = json.loads((LAYOUT / "index.json").read_text())["manifests"][0]


class Registry(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        path = self.path.split("?")[0]
        digest = path if "/blobs/" in path else MANIFEST["digest"]
        body = (LAYOUT / "blobs/sha256" / digest[-64:]).read_bytes()
        self.send_response(200)
        self.send_header("Content-Type", MANIFEST["mediaType"])
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(sys.argv[2], sys.argv[3])
server = ThreadingHTTPServer(("127.0.0.1", 5000), Registry)
server.socket = context.wrap_socket(server.socket, server_side=True)
print("listening", flush=True)
server.serve_forever()
