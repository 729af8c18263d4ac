"""A registry on each host's loopback, for the few tests whose pods always pull. It is a tree of static files."""

import functools
import hashlib
import http.server
import json
import os
import sys
import tarfile
from pathlib import Path

PORT = 5999
OCI = "application/vnd.oci.image"


def redirect_suite(work: Path) -> None:
    """Makes the suite name its images in this registry."""
    keys = ["promoterE2eRegistry", "gcRegistry", "gcEtcdRegistry"]
    (work / "registries.json").write_text(json.dumps(dict.fromkeys(keys, f"127.0.0.1:{PORT}")))
    os.environ["KUBE_TEST_REPO_LIST"] = str(work / "registries.json")


def fill(work: Path) -> None:
    blobs = work / "blobs"
    blobs.mkdir()
    with tarfile.open(work / "images.tar") as archive:

        def descriptor(digest, kind):
            size = (blobs / f"sha256:{digest}").write_bytes(archive.extractfile(digest).read())
            return {"mediaType": f"{OCI}.{kind}", "digest": f"sha256:{digest}", "size": size}

        for image in json.load(archive.extractfile("manifest.json")):
            name, tag = image["RepoTags"][0].split("/", 1)[1].split(":")
            repository = work / "registry/v2" / name
            if not repository.exists():
                (repository / "manifests").mkdir(parents=True)
                (repository / "blobs").symlink_to(blobs)
            manifest = json.dumps({
                "schemaVersion": 2,
                "mediaType": f"{OCI}.manifest.v1+json",
                "config": descriptor(image["Config"], "config.v1+json"),
                "layers": [descriptor(layer, "layer.v1.tar") for layer in image["Layers"]],
            }).encode()
            for reference in [tag, f"sha256:{hashlib.sha256(manifest).hexdigest()}"]:
                (repository / "manifests" / reference).write_bytes(manifest)


def command(work: Path) -> list[Path | str]:
    return [Path(sys.executable), __file__, work / "registry"]


class Files(http.server.SimpleHTTPRequestHandler):
    def guess_type(self, path):
        """CRI runtimes go by this header, not by the manifest's own field."""
        return f"{OCI}.manifest.v1+json" if "/manifests/" in path else "application/octet-stream"


if __name__ == "__main__":
    http.server.ThreadingHTTPServer(("127.0.0.1", PORT), functools.partial(Files, directory=sys.argv[1])).serve_forever()
