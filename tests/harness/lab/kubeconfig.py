"""The credentials of a kubeconfig."""

import base64
import re
import ssl
from pathlib import Path


def tls_of(kubeconfig: Path) -> ssl.SSLContext:
    """For the first cluster and user of a kubeconfig in JSON or YAML. Their key is written to a file beside it."""
    text = kubeconfig.read_text()
    authority, certificate, key = (
        base64.b64decode(re.findall(rf'{name}-data"?:\s*"?([\w+/=]+)', text)[0])
        for name in ["certificate-authority", "client-certificate", "client-key"]
    )
    pair = kubeconfig.with_suffix(".pem")
    pair.touch(0o600)
    pair.write_bytes(certificate + key)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(cadata=authority.decode())
    context.load_cert_chain(pair)
    return context
