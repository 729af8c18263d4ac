"""Tests of the action's script, in the environment that a runner gives it. kits/check runs them."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

PACKAGES = os.environ["PACKAGES"]
FILES = ("GITHUB_ENV", "GITHUB_PATH", "GITHUB_OUTPUT", "GITHUB_STATE")
# A program that records its name and arguments.
RECORDER = '#!/bin/sh\necho "${0##*/} $*" >>"$RUNNER_TEMP/calls"\n[ "$2" != cluster ] || [ "$1" != "$FAILING" ]\n'


def step(script: str, temporary: Path, variables: dict[str, str]) -> subprocess.CompletedProcess[str]:
    runner = {"RUNNER_TEMP": str(temporary), "HOME": str(temporary), "XDG_CACHE_HOME": str(temporary)}
    runner |= {name: str(temporary / name) for name in FILES}
    # The gate may itself run on GitHub, and must not change its runner.
    runner["RUNNER_ENVIRONMENT"] = "self-hosted"
    command = ["node", str(Path(os.environ["ACTION"], script))]
    environment = {**os.environ, **runner, **variables}
    return subprocess.run(command, env=environment, stdout=subprocess.PIPE, text=True, check=False)


def install(temporary: Path, inputs: dict[str, str], **variables: str) -> subprocess.CompletedProcess[str]:
    return step("main.cjs", temporary, {f"INPUT_{name}": value for name, value in inputs.items()} | variables)


def recorder(temporary: Path) -> dict[str, str]:
    (temporary / "recorder").write_text(RECORDER)
    return {"BINARY": str(temporary / "recorder")}


def calls(temporary: Path) -> list[str]:
    """Those after the check of the version."""
    return (temporary / "calls").read_text().splitlines()[1:]


def assignments(file: Path) -> dict[str, str]:
    return dict(line.split("=", 1) for line in file.read_text().splitlines())


def test_a_release_is_installed_for_later_steps(tmp_path: Path) -> None:
    assert install(tmp_path, {"BASE": PACKAGES}).returncode == 0
    program = assignments(tmp_path / "GITHUB_OUTPUT")["path"]
    assert assignments(tmp_path / "GITHUB_ENV") == {"CORACLE": program}
    assert shutil.which("coracle", path=(tmp_path / "GITHUB_PATH").read_text().strip()) == program
    assert subprocess.check_output([program, "--version"]).startswith(b"coracle ")


def test_an_artifact_without_its_mode_is_installed_for_envtest(tmp_path: Path) -> None:
    artifact = shutil.copyfile(Path(PACKAGES, "../launcher"), tmp_path / "my artifact")
    assert install(tmp_path, {"BINARY": str(artifact), "ENVTEST": "cleanup"}).returncode == 0
    variables = assignments(tmp_path / "GITHUB_ENV")
    assert variables["CORACLE_ENVTEST"] == "cleanup"
    assert os.access(Path(variables["KUBEBUILDER_ASSETS"], "kube-apiserver"), os.X_OK)


def test_the_inputs_of_kinds_action_create_a_cluster_that_ends_with_the_job(tmp_path: Path) -> None:
    inputs = {"CONFIG": "a b.yaml", "NODE_IMAGE": "node:1", "REGISTRY": "true", "VERSION": "v0.1.0"}
    done = install(tmp_path, recorder(tmp_path) | inputs)
    assert done.returncode == 0 and "no effect with Coracle: version" in done.stdout
    assert assignments(tmp_path / "GITHUB_OUTPUT")["LOCAL_REGISTRY"] == "localhost:5000"
    state = {f"STATE_{name}": value for name, value in assignments(tmp_path / "GITHUB_STATE").items()}
    assert step("post.cjs", tmp_path, state).returncode == 0
    assert calls(tmp_path) == [
        "kind create cluster --name=chart-testing --config=a b.yaml --image=node:1",
        "coracle cluster set chart-testing -- --registry --registry-port=5000",
        "kind delete cluster --name=chart-testing",
    ]
    state["FAILING"] = "delete"
    assert step("post.cjs", tmp_path, state).returncode == 1
    assert step("post.cjs", tmp_path, state | {"INPUT_IGNORE_FAILED_CLEAN": "true"}).returncode == 0


@pytest.mark.parametrize("inputs", [{}, {"INSTALL_ONLY": "true", "CLUSTER_NAME": "a"}])
def test_no_cluster_is_created_or_deleted_unless_one_is_asked_for(tmp_path: Path, inputs: dict[str, str]) -> None:
    assert install(tmp_path, recorder(tmp_path) | inputs).returncode == 0
    assert step("post.cjs", tmp_path, {}).returncode == 0 and not calls(tmp_path)
    assert Path((tmp_path / "GITHUB_PATH").read_text().strip(), "kind").exists() == bool(inputs)


def test_a_cluster_that_the_step_has_not_created_is_not_deleted(tmp_path: Path) -> None:
    assert install(tmp_path, recorder(tmp_path) | {"INSTALL_ONLY": "false"}, FAILING="create").returncode == 1
    assert not (tmp_path / "GITHUB_STATE").exists()


@pytest.mark.parametrize(
    ("inputs", "message"),
    [
        ({}, "set the input base"),
        ({"BASE": PACKAGES, "BINARY": "/bin/true"}, "exclude each other"),
        ({"BASE": PACKAGES, "ENVTEST": "true"}, "use api, cleanup or cluster"),
        ({"BASE": PACKAGES, "REGISTRY": "yes"}, "use true or false"),
        ({"BASE": PACKAGES, "PREPARE_RUNNER": "yes"}, "prepare_runner is"),
        ({"BASE": PACKAGES, "CLOUD_PROVIDER": "true"}, "extraPortMappings"),
        ({"BINARY": "/no/coracle"}, "is no file"),
        ({"BINARY": "/bin/false"}, "does not run"),
    ],
)
def test_a_bad_input_is_named_and_changes_no_later_step(tmp_path: Path, inputs: dict[str, str], message: str) -> None:
    done = install(tmp_path, inputs)
    assert done.returncode == 1 and message in done.stdout
    assert not any((tmp_path / name).exists() for name in FILES)
