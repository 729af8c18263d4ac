"""Tests of the action's script, in the environment that a runner gives it. kits/check runs them."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

PACKAGES = os.environ["PACKAGES"]
FILES = ("GITHUB_ENV", "GITHUB_PATH", "GITHUB_OUTPUT")


def install(temporary: Path, inputs: dict[str, str]) -> subprocess.CompletedProcess[str]:
    runner = {"RUNNER_TEMP": str(temporary), "HOME": str(temporary), "XDG_CACHE_HOME": str(temporary)}
    runner |= {name: str(temporary / name) for name in FILES}
    environment = {**os.environ, **runner, "BASE": "", "BINARY": "", "ENVTEST": "", **inputs}
    script = Path(os.environ["ACTION"], "install")
    return subprocess.run([script], env=environment, stdout=subprocess.PIPE, text=True, check=False)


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


@pytest.mark.parametrize(
    ("inputs", "message"),
    [
        ({}, "set the input base"),
        ({"BASE": PACKAGES, "BINARY": "/bin/true"}, "exclude each other"),
        ({"BASE": PACKAGES, "ENVTEST": "true"}, "use api, cleanup or cluster"),
        ({"BINARY": "/no/coracle"}, "is no file"),
        ({"BINARY": "/bin/false"}, "does not run"),
    ],
)
def test_a_bad_input_is_named_and_changes_no_later_step(tmp_path: Path, inputs: dict[str, str], message: str) -> None:
    done = install(tmp_path, inputs)
    assert done.returncode == 1 and message in done.stdout
    assert not any((tmp_path / name).exists() for name in FILES)
