"""The objects that try one template: its pod with a stand-in image, and all that the pod refers to."""

import base64
import copy
from collections.abc import Iterator

from lab.images import Image, installed, tar

from .sources import Object, Template, name_of

POD = "trial"
# As root, and as a user for containers that demand one and leave the choice to their image.
ROOT_IMAGE, USER_IMAGE = "stand-in:root", "stand-in:user"
# A directory that no volume hides.
BIN = "/.stand-in"
ENDS = [f"{BIN}/true"]
STAYS = [f"{BIN}/sh", "-c", f"trap 'exit 0' TERM; {BIN}/sleep inf & wait"]
# Fields that ask for other nodes or a registry, and those that need the real program.
DROPPED_OF_POD = ["nodeName", "nodeSelector", "affinity", "topologySpreadConstraints", "schedulerName"]
DROPPED_OF_POD += ["imagePullSecrets"]
DROPPED_OF_CONTAINER = ["args", "livenessProbe", "readinessProbe", "startupProbe", "lifecycle"]
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}


def images() -> dict[str, Image]:
    files = {f"{BIN[1:]}/busybox": installed("busybox", "busybox-static")}
    links = {f"{BIN[1:]}/{name}": "busybox" for name in ["true", "sh", "sleep"]}
    # As in nearly every real image, /var/run is a link that mounts have to follow.
    layer = tar(files, {**links, "var/run": "/run"}, ["tmp", "run"])
    return {ROOT_IMAGE: ([layer], {}), USER_IMAGE: ([layer], {"User": "65532:65532"})}


def objects(template: Template, project: list[Object]) -> list[Object]:
    """The objects to create, in order. They name no namespace."""
    spec = _spec(template)
    metadata = {key: template.metadata.get(key, {}) for key in ["labels", "annotations"]}
    account = spec.get("serviceAccountName") or spec.get("serviceAccount") or "default"
    namespace = template.owner.get("metadata", {}).get("namespace")

    def original(kind: str, name: str) -> Object:
        named = [each for each in project if (each["kind"], name_of(each)) == (kind, name)]
        near = [each for each in named if each["metadata"].get("namespace") == namespace]
        return next(iter(near + named), {})

    classes = [("PriorityClass", "priorityClassName"), ("RuntimeClass", "runtimeClassName")]
    made = [found for kind, field in classes if field in spec and (found := original(kind, spec[field]))]
    if account != "default":
        given = original("ServiceAccount", account)
        made.append(_object("ServiceAccount", account, **_fields(given, "automountServiceAccountToken")))
    for (kind, name), keys in _required(spec, {(each["kind"], name_of(each)) for each in project}).items():
        made.append(_with_keys(kind, name, original(kind, name), keys))
    for name in {claim["claimName"] for claim in _sources(spec, "persistentVolumeClaim")}:
        made.append(_object("PersistentVolumeClaim", name, spec=CLAIM))
    return [*made, {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": POD, **metadata}, "spec": spec}]


def _spec(template: Template) -> Object:
    spec = copy.deepcopy({key: value for key, value in template.spec.items() if key not in DROPPED_OF_POD})
    for container in spec.get("containers", []):
        _replace_program(container, spec, STAYS)
    for container in spec.get("initContainers", []):
        _replace_program(container, spec, STAYS if container.get("restartPolicy") == "Always" else ENDS)
    for image in _sources(spec, "image"):
        image.update(reference=ROOT_IMAGE, pullPolicy="Never")
    for ephemeral in _sources(spec, "ephemeral"):
        ephemeral["volumeClaimTemplate"] = {"spec": CLAIM}
    claims = [name_of(claim) for claim in template.owner.get("spec", {}).get("volumeClaimTemplates", [])]
    spec["volumes"] = [volume for volume in spec.get("volumes", []) if volume.get("name") not in claims]
    spec["volumes"] += [{"name": name, "persistentVolumeClaim": {"claimName": f"{name}-{POD}"}} for name in claims]
    return spec


def _replace_program(container: Object, spec: Object, command: list[str]) -> None:
    security = {**spec.get("securityContext", {}), **container.get("securityContext", {})}
    image = USER_IMAGE if security.get("runAsNonRoot") else ROOT_IMAGE
    container.update(image=image, imagePullPolicy="Never", command=command)
    for key in DROPPED_OF_CONTAINER:
        container.pop(key, None)


def _sources(spec: Object, kind: str) -> list[Object]:
    return [volume[kind] for volume in spec.get("volumes", []) if kind in volume]


def _required(spec: Object, given: set[tuple[str, str]]) -> dict[tuple[str, str], set[str]]:
    """The keys that the pod needs, by kind and name. What is optional and not given stays absent."""
    required: dict[tuple[str, str], set[str]] = {}
    for kind, reference, keys in _references(spec):
        which = kind, reference.get("secretName") or reference.get("name", "")
        if not reference.get("optional"):
            required.setdefault(which, set()).update(keys)
        elif which in given:
            required.setdefault(which, set())
    return required


def _references(spec: Object) -> Iterator[tuple[str, Object, list[str]]]:
    """Each mention of a ConfigMap or Secret: the kind, the reference, and the keys that it uses."""
    containers = spec.get("initContainers", []) + spec.get("containers", [])
    mounts = [mount for container in containers for mount in container.get("volumeMounts", [])]
    for kind, field in [("ConfigMap", "configMap"), ("Secret", "secret")]:
        for volume in spec["volumes"]:
            if field in volume and not volume[field].get("items"):
                own = [mount for mount in mounts if mount.get("name") == volume.get("name")]
                yield kind, volume[field], [mount["subPath"] for mount in own if _is_key(mount.get("subPath", ""))]
            for source in [volume, *volume.get("projected", {}).get("sources", [])]:
                if field in source:
                    yield kind, source[field], [item.get("key", "") for item in source[field].get("items", [])]
        for container in containers:
            for source in container.get("envFrom", []):
                if reference := source.get(f"{field}Ref"):
                    yield kind, reference, []
            for variable in container.get("env", []):
                if reference := variable.get("valueFrom", {}).get(f"{field}KeyRef"):
                    yield kind, reference, [reference.get("key", "")]


def _is_key(path: str) -> bool:
    return bool(path) and "/" not in path


def _with_keys(kind: str, name: str, original: Object, keys: set[str]) -> Object:
    """The project's own object if there is one, with the keys that its programs would have added."""
    content = _fields(original, "data", "binaryData", "stringData")
    missing = keys.difference(*content.values())
    value = base64.b64encode(b"stand-in").decode() if kind == "Secret" else "stand-in"
    content["data"] = {**dict.fromkeys(missing, value), **content.get("data", {})}
    return _object(kind, name, **content)


def _fields(each: Object, *keys: str) -> Object:
    return {key: each[key] for key in keys if key in each}


def _object(kind: str, name: str, **fields: object) -> Object:
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, **fields}
