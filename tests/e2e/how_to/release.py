"""A proxy on loopback that plays GitHub with one file of a release: release.py URL FILE CERTIFICATE KEY."""

import ssl
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

URL, FILE = sys.argv[1], Path(sys.argv[2])
# GitHub redirects to another host, with a signature in the query.
ASSET = "https://assets.example/1?signature=a%2Bb"
CONTEXT = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
CONTEXT.load_cert_chain(sys.argv[3], sys.argv[4])


class Release(BaseHTTPRequestHandler):
    def do_CONNECT(self) -> None:
        self.send_response(200)
        self.end_headers()
        with CONTEXT.wrap_socket(self.connection, server_side=True) as tunnel:
            Release(tunnel, self.client_address, self.server)

    def do_GET(self) -> None:
        asked = f"https://{self.headers['Host']}{self.path}"
        body = FILE.read_bytes() if asked == ASSET else b""
        self.send_response({URL: 302, ASSET: 200}.get(asked, 404))
        if asked == URL:
            self.send_header("Location", ASSET)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


server = ThreadingHTTPServer(("127.0.0.1", 3128), Release)
print("listening", flush=True)
server.serve_forever()
