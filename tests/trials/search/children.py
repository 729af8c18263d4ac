"""The objects that the controllers create for a Widget."""

import secrets

from search.api import Object


def child(widget: Object, suffix: str = "", **fields: object) -> Object:
    name, uid = widget["metadata"]["name"], widget["metadata"]["uid"]
    owner = {"apiVersion": "example.com/v1", "kind": "Widget", "name": name, "uid": uid, "controller": True}
    return {"metadata": {"name": name + suffix, "labels": {"widget": name}, "ownerReferences": [owner]}, **fields}


def unowned(item: Object) -> Object:
    """The same object, hidden from the garbage collector."""
    return item | {"metadata": {key: value for key, value in item["metadata"].items() if key != "ownerReferences"}}


def config_map(widget: Object) -> Object:
    return child(widget, data={"config": widget["spec"]["config"]})


def secret(widget: Object, suffix: str = "") -> Object:
    return child(widget, suffix, stringData={"key": secrets.token_hex(16)})


def service(widget: Object) -> Object:
    return child(widget, spec={"selector": {"widget": widget["metadata"]["name"]}, "ports": [{"port": 80}]})


def claim(widget: Object) -> Object:
    return child(widget, spec={"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}})


def pod(widget: Object, **spec: object) -> Object:
    return child(widget, spec={"containers": [{"name": "main", "image": "widget:1"}], **spec})


def deployment(widget: Object) -> Object:
    labels = {"widget": widget["metadata"]["name"]}
    template = {"metadata": {"labels": labels}, "spec": pod(widget)["spec"]}
    spec = {"replicas": widget["spec"]["replicas"], "selector": {"matchLabels": labels}, "template": template}
    return child(widget, spec=spec)
