"""A cluster of one node, on the host of this process."""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from .commands import Word, run
from .hosts import Host, Lab
from .images import Image, installed, save
from .root import make_root_disposable


class Cluster:
    """`coracle up` with real containers, under a disposable root, so that pods may have any hostPath volume."""

    def __init__(self, lab: Lab, binary: Path, images: Mapping[str, Image], *needed: Path) -> None:
        """The `needed` paths stay visible to this process."""
        kubectl = installed("kubectl", "kubectl")
        make_root_disposable(lab, binary, kubectl, *needed)
        self.host, self.data = Host(lab, "node", 1, local=True), lab.work / "node"
        # kubectl as the administrator.
        self.command: list[Word] = [kubectl, f"--kubeconfig={self.data}/admin.kubeconfig", f"--cache-dir={lab.work}"]
        if images:
            archive = lab.work / "images.tar"
            save(archive, images)
            self.data.mkdir(mode=0o700, exist_ok=True)
            run(binary, "image", "import", "--data-dir", self.data, archive)
            archive.unlink()
        lab.callback(self.host.remove_pods, binary, self.data)
        flags = ["--runtime=containers", f"--bind-address={self.host.address}", f"--data-dir={self.data}"]
        self.host.launch(binary, "up", *flags).says("ready in")

    def kubectl(self, line: str, *more: Word, stdin: str = "", check: bool = True) -> str:
        """The output of kubectl. The first argument is split at spaces."""
        return run(*self.command, *line.split(), *more, stdin=stdin, check=check)

    def get(self, line: str) -> Any:
        """The result of `kubectl get`, parsed."""
        return json.loads(self.kubectl(f"get --output=json {line}"))
