"""Kubernetes' node conformance tests, which run on the host against a cluster in the guest."""

import argparse
import shlex
from pathlib import Path

from cluster import Cluster
from conformance import images, registry, report, suite
from guest import ROOT

from lab import Failure, Lab

LABELS = "NodeConformance"
# The substitute of agnhost lacks the image that its registry serves.
LEFT_OUT = "pull from private registry with secret"
# Upstream's mark of the tests that need root, and those in which the host's network has to reach a pod's address.
NEEDS_ROOT = "Environment:NotInUserNS|node-pod communication"
# No test with that label needs these, and the guest would take minutes to unpack them.
UNUSED_IMAGES = ("etcd", "sample-apiserver")


def prepare(lab: Lab, peers: Path) -> None:
    """Before the boot, writes the images into the lab's directory."""
    suite.build_missing(peers, suite.PEERS)
    registry.redirect_suite(lab.work)
    recipes = images.recipes(peers, suite.source())
    used = {name: recipe for name, recipe in recipes.items() if name not in UNUSED_IMAGES}
    images.write(lab.work / "images.tar", peers, None, used)
    registry.fill(lab.work)


def run(cluster: Cluster, options: argparse.Namespace, out: Path) -> None:
    """Runs the tests, and prints their summary."""
    work = cluster.guest.lab.work
    cluster.guest.run(f"setsid -f {shlex.join(map(str, registry.command(work)))}")
    cluster.coracle(f"image import {work}/images.tar")
    skipped = [LEFT_OUT, options.skip, *([] if cluster.account == ROOT else [NEEDS_ROOT])]
    tests = suite.Run(LABELS, options.focus, skipped, 1, options.parallel, options.timeout)
    out.mkdir(exist_ok=True)
    try:
        cluster.start()
        finished = tests.passes(options.peers, cluster.kubeconfig, out)
    finally:
        cluster.save_log(out / "coracle.log")
    if not (report.summarize(out / "report.json", may_skip=True) and finished):
        raise Failure(f"see {out}")
