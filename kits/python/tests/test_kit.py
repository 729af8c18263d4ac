"""Tests of the installed wheel, which kits/check runs."""

import os
import subprocess
import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from coracle_kube import Cluster, Error, Options, find_binary

pytest_plugins = ["pytester"]
WIDGETS = Path(__file__).parents[2] / "testdata/widgets.yaml"


@pytest.fixture(scope="session")
def coracle_options() -> Options:
    return Options(crds=[WIDGETS], level="api")


def kubectl(line: str) -> str:
    """The output or the error."""
    command = ["kubectl", "--cache-dir=", *line.split()]
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False).stdout


def test_the_controller_meets_faults_and_is_in_the_report(coracle: Cluster) -> None:
    as_controller = f"get widgets --kubeconfig={coracle.controller_kubeconfig}"
    coracle.set_rules({"faults": [{"fault": "error", "resource": "widgets", "times": "always"}]})
    assert "No resources found" in kubectl("get widgets")
    assert "leader changed" in kubectl(as_controller)
    coracle.clear_rules()
    assert "No resources found" in kubectl(as_controller)
    coracle.wait_until_quiet()
    assert "widgets" in [row["resource"] for row in coracle.report("--user=controller")["requests"]]
    with pytest.raises(Error, match="verbb"):
        coracle.set_rules("faults: [{fault: error, verbb: get}]")


@pytest.mark.coracle(level="cluster", nodes=2, clock_start="-48h")
def test_nodes_and_the_clock_are_controlled(coracle: Cluster) -> None:
    coracle.add_node("extra")
    coracle.stop_node("extra")
    coracle.start_node("extra")
    assert len(kubectl("get nodes -o name").split()) == 3
    coracle.remove_node("extra")
    assert "NotFound" in kubectl("get node extra")

    before, day = coracle.now(), timedelta(days=1)
    assert before + day < datetime.now(UTC)
    coracle.advance("24h")
    assert coracle.now() >= before + day


def test_a_state_serves_a_reset_and_another_cluster(coracle: Cluster, tmp_path: Path) -> None:
    kubectl("create configmap early")
    coracle.save()
    coracle.save(tmp_path / "state")
    assert "created" in kubectl("create configmap late")
    coracle.reset()
    assert kubectl("get configmaps -o name") == "configmap/early\n"
    with Cluster(Options(state=tmp_path / "state", level="api")) as other:
        assert kubectl(f"get configmaps -o name --kubeconfig={other.kubeconfig}") == "configmap/early\n"
    assert not other.kubeconfig.exists()


def test_a_failed_start_tells_why() -> None:
    with pytest.raises(Error, match="no-such-manifest.yaml"):
        Cluster(Options(apply=["no-such-manifest.yaml"]))
    with pytest.raises(Error, match="cannot run /no/coracle"):
        Cluster(Options(binary="/no/coracle"))
    with pytest.raises(TypeError, match="crds is a list"):
        Options(crds="config/crd")


def test_the_variable_comes_before_the_wheel_and_that_before_path(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    (tmp_path / "coracle").touch(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    assert os.path.samefile(find_binary(), Path(sys.prefix, "bin/coracle"))
    monkeypatch.setenv("CORACLE", "/my/coracle")
    assert find_binary() == "/my/coracle"


FAILING_TESTS = """
import subprocess

def test_is_refused(coracle_session):
    subprocess.run(["kubectl", "--cache-dir=", "create", "configmap", "No_Name"], check=True)

def test_has_stopped(coracle):
    coracle.stop()
    assert not "its own failure"
"""


def test_a_failed_test_shows_what_its_cluster_saw(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CORACLE_LOG_LEVEL", "debug")
    pytester.makepyfile(FAILING_TESTS)
    summary = ["*summary of coracle_session*", "Refused requests", "*create*configmaps*422*"]
    pytester.runpytest().stdout.fnmatch_lines([*summary, "*log of coracle_session*", "E*own failure*", "*2 failed*"])


OPERATOR_TESTS = """
import asyncio, os, pytest
from coracle_kube import Error
from kubernetes import client, config
from kubernetes.aio import client as async_client, config as async_config

config.load_kube_config()
early = client.CoreV1Api()

def write(api):
    api.create_namespaced_config_map("default", {"metadata": {"generateName": "from-the-test-"}})

@pytest.mark.parametrize("fixture", ["coracle", "coracle_session"] * 2)
def test_it(request, fixture):
    cluster = request.getfixturevalue(fixture)
    assert os.environ["KUBECONFIG"] == str(cluster.kubeconfig)
    for load in (lambda: None, config.load_kube_config, config.load_config):
        load()
        assert client.ApiClient().configuration.host == cluster.server
        write(client.CoreV1Api())
    asyncio.run(async_config.load_kube_config())
    assert async_client.Configuration.get_default_copy().host == cluster.server
    with pytest.raises(Error, match="your own kubeconfig"):
        write(early)
"""


def test_the_official_client_never_reaches_the_developers_cluster(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", str(pytester.path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    with Cluster(Options(level="api")) as own:
        (pytester.mkdir(".kube") / "config").write_bytes(own.kubeconfig.read_bytes())
        pytester.makepyfile(OPERATOR_TESTS)
        pytester.runpytest_subprocess().assert_outcomes(passed=4)
        assert "No resources found" in kubectl("get configmaps")
