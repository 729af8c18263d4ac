"""The EncryptionConfiguration of a test that rotates keys."""

import json
from collections.abc import Mapping, Sequence


def configuration(resources: Sequence[str], keys: Mapping[str, str]) -> str:
    """`keys` has the secrets in base64 by their names, and the first one encrypts."""
    provider = {"secretbox": {"keys": [{"name": name, "secret": secret} for name, secret in keys.items()]}}
    rule = {"resources": resources, "providers": [provider]}
    return json.dumps({"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration", "resources": [rule]})
