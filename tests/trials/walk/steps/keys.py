"""Steps that replace certificates, tokens and encryption keys."""

import base64
import json
import re
import signal
import ssl
from http import HTTPStatus

from lab import Failure, until
from lab.encryption import configuration

from ..api import Api, Credentials
from ..check import check
from ..cluster import Cluster, Directory
from ..world import World


def _await_rejection(cluster: Cluster, former: Credentials) -> None:
    """No control plane accepts the former certificate. The check that follows shows that they accept the new one."""
    former.administrator.load_verify_locations(cluster.first.path / "pki/ca.crt")
    port = cluster.credentials().port

    def rejects(address: str) -> bool:
        try:
            return Api(address, port, former.administrator).status() == HTTPStatus.UNAUTHORIZED
        except (ssl.SSLError, ConnectionResetError):
            return True

    until("the rejection of the former certificate", lambda: all(map(rejects, cluster.addresses())))


def _check_kubelets(cluster: Cluster) -> None:
    """Each joined kubelet has the revocation list. Only the API reaches those of isolated nodes."""
    lists = (cluster.first.path / "pki/crl.pem").read_text()

    def lacking(api: Api) -> list[str]:
        nodes = [node["metadata"] for node in api.items("/api/v1/nodes")]
        joined = [node["name"] for node in nodes if "coracle.dev/host-key" in node.get("annotations", {})]
        return [name for name in joined if lists not in api.get(f"/api/v1/nodes/{name}/proxy/certificates")["revocations"]]

    if names := cluster.ask("the kubelets' revocations", lacking):
        raise Failure(f"the revocation has not reached {', '.join(names)}")


def renew(world: World) -> None:
    world.dice.choice(world.original.directories).coracle("certs", "renew", "all")


def revoke(world: World) -> None:
    original = world.original
    former = original.credentials()
    world.machine.run("cp", original.first.path / "admin.kubeconfig", "leaked.conf")
    original.coracle("certs", "renew", "all")
    original.coracle("certs", "revoke-certificate", "leaked.conf")
    _check_kubelets(original)
    _await_rejection(original, former)


def rotate_authorities(world: World) -> None:
    """The manual's recovery from a leaked key, for which servers keep running."""
    original = world.original
    former = original.credentials()
    if not world.shape.has_servers:
        original.stop()
    original.coracle("certs", "rotate-ca", "all", "--step=announce")
    original.coracle("certs", "rotate-ca", "all", "--step=switch")
    original.coracle("certs", "renew", "all")
    original.coracle("certs", "rotate-ca", "all", "--step=retire")
    original.start()
    _await_rejection(original, former)


def rotate_without_server(world: World) -> None:
    world.dice.choice(world.original.directories[1:]).end_process(signal.SIGTERM)
    world.original.first.refuses("certs", "rotate-ca", "all", "--step=announce", saying="nothing was changed")
    world.original.start()


def rotate_tokens(world: World) -> None:
    files = [store.with_name("server-token") for store in world.original.stores()]
    former = files[0].read_text()
    world.original.coracle("token", "rotate")
    tokens = {file.read_text() for file in files}
    if len(tokens) != 1 or former in tokens:
        raise Failure("the control planes do not share one new token")


def _last_rewrite(cluster: Cluster) -> int:
    """The revision at which all objects had the first key, or 0 while they are being rewritten."""
    (progress,) = json.loads(cluster.first.ctl("get", "encryption_rewrite_key", "-w", "json"))["kvs"]
    return int(progress["mod_revision"]) if base64.b64decode(progress["value"]) == b"done" else 0


def _restart_with_keys(cluster: Cluster, keys: dict[str, str]) -> None:
    cluster.stop()
    for directory in cluster.directories:
        (directory.path / "pki/encryption.yaml").write_text(configuration(["secrets"], keys))
    cluster.start()


def _restart_server_with_keys(cluster: Cluster, server: Directory, keys: dict[str, str]) -> None:
    (server.path / "pki/encryption.yaml").write_text(configuration(["secrets"], keys))
    server.end_process(signal.SIGTERM)
    cluster.start()


def _change_keys_host_by_host(world: World, keys: dict[str, str]) -> None:
    """The server that has the new key first says that it waits, and writes nothing that the others cannot read."""
    original = world.original
    early, *others = world.dice.sample(original.directories, len(original.directories))
    _restart_server_with_keys(original, early, keys)
    status = world.machine.attempt(*early.command("status"), host=early.host).stdout
    if "ChangePending" not in status:
        raise Failure(f"the status does not say that the other servers lack the new key: {status}")
    check(original)
    for server in others:
        _restart_server_with_keys(original, server, keys)


def rotate_key(world: World) -> None:
    original = world.original
    text = (original.first.path / "pki/encryption.yaml").read_text()
    former = dict(re.findall(r'name"?: "?([\w-]+)\W+secret"?: "?([\w+/=]+)', text))
    new = {world.machine.unique("key"): base64.b64encode(world.dice.randbytes(32)).decode()}
    before = until("the end of the last rewrite", lambda: _last_rewrite(original))
    if len(original.directories) > 1:
        _change_keys_host_by_host(world, new | former)
    else:
        _restart_with_keys(original, new | former)
    until("the rewrite with the new key", lambda: _last_rewrite(original) > before)
    _restart_with_keys(original, new)
