"""The rotation of the keys that encrypt Widgets."""

import base64
import json
from collections.abc import Sequence
from pathlib import Path

from lab.encryption import configuration
from lab.node import Node

from .api import DEFINITION, GROUP, NAMESPACE
from .widgets import LASTING

REWRITTEN = "all objects are stored with their first encryption provider"


class Keys:
    """One file, which all servers reload."""

    def __init__(self, path: Path, servers: Sequence[Node]) -> None:
        self._path = path
        self._servers = servers
        # The number of rewrites that each server had logged at the last change of the file.
        self._rewrites = [0] * len(servers)
        self.rotations = 0
        self.flags = (f"--encryption-provider-config={path}", "--encryption-provider-config-automatic-reload")
        self._write()

    def _write(self) -> None:
        """A key is announced one rotation before it encrypts. It stays for two more, for a paused server's writes."""
        first = self.rotations
        numbers = [first, first + 1, *range(max(0, first - 2), first)]
        keys = {f"key-{number}": base64.b64encode(number.to_bytes(32)).decode() for number in numbers}
        new = self._path.with_suffix(".new")
        new.write_text(configuration([DEFINITION], keys))
        new.replace(self._path)

    def step(self) -> None:
        """Rotates once every server has finished the last rotation."""
        rewrites = [server.process.output().count(REWRITTEN) for server in self._servers]
        if all(now > before for now, before in zip(rewrites, self._rewrites, strict=True)):
            self._rewrites = rewrites
            self.rotations += 1
            self._write()

    def outdated(self) -> list[str]:
        """The lasting Widgets that the store does not hold under the first key."""
        prefix = f"/registry/{GROUP}/widgets/{NAMESPACE}/"
        pairs = json.loads(self._servers[0].ctl("get", "--prefix", prefix, "-w", "json")).get("kvs", [])
        stored = {base64.b64decode(pair["key"]).decode(): base64.b64decode(pair["value"]) for pair in pairs}
        mark = f"k8s:enc:secretbox:v1:key-{self.rotations}:"
        return [
            f"{name} does not begin with {mark}"
            for name in LASTING
            if not stored.get(prefix + name, b"").startswith(mark.encode())
        ]
