"""The credentials of a kubeconfig."""

import base64
import json
import ssl
from pathlib import Path


def tls_of(kubeconfig: Path) -> ssl.SSLContext:
    """For the first cluster and user of a kubeconfig in JSON. Their key is written to a file beside it."""
    config = json.loads(kubeconfig.read_text())
    pair = kubeconfig.with_suffix(".pem")
    pair.write_bytes(b"".join(map(base64.b64decode, config["users"][0]["user"].values())))
    authority = base64.b64decode(config["clusters"][0]["cluster"]["certificate-authority-data"])
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(cadata=authority.decode())
    context.load_cert_chain(pair)
    return context
