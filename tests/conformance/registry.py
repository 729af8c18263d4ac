"""A registry on each host's loopback, for the few tests whose pods always pull. It is a tree of static files."""

import json
import os
import sys
import tarfile

PORT = 5999
OCI = "application/vnd.oci.image"


def redirect_suite(work):
    """Makes the suite name its images in this registry."""
    keys = ["promoterE2eRegistry", "gcRegistry", "gcEtcdRegistry"]
    (work / "registries.json").write_text(json.dumps(dict.fromkeys(keys, f"127.0.0.1:{PORT}")))
    os.environ["KUBE_TEST_REPO_LIST"] = str(work / "registries.json")


def fill(work):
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
            (repository / "manifests" / tag).write_text(json.dumps({
                "schemaVersion": 2,
                "mediaType": f"{OCI}.manifest.v1+json",
                "config": descriptor(image["Config"], "config.v1+json"),
                "layers": [descriptor(layer, "layer.v1.tar") for layer in image["Layers"]],
            }))


def command(work):
    return [sys.executable, "-m", "http.server", "--bind", "127.0.0.1", "--directory", work / "registry", str(PORT)]
