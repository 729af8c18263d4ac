"""Tests of the script of the action `prepared`, on clusters with simulated pods. A copy stands in for the cache."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from test_install import assignments

SCRIPT = Path(os.environ["ACTION"], "prepared/backup")


class Job:
    """A runner with the cluster `e2e`."""

    def __init__(self, home: Path) -> None:
        self.home = home
        (home / "bin").mkdir()
        (home / "bin/coracle").symlink_to(os.environ["CORACLE_UNDER_TEST"])
        self.variables = {name: str(home) for name in ("HOME", "RUNNER_TEMP", "TMPDIR")}
        self.variables |= {"CORACLE_CLUSTERS_DIR": f"{home}/clusters", "GITHUB_OUTPUT": f"{home}/output"}
        self.variables["PATH"] = f"{home}/bin:{os.environ['PATH']}"

    def run(self, *command: str | Path) -> subprocess.CompletedProcess[str]:
        return subprocess.run(command, env=self.variables, stdout=subprocess.PIPE, text=True, check=False)

    def coracle(self, line: str) -> str:
        done = self.run("coracle", *line.split())
        assert done.returncode == 0
        return done.stdout

    def begin(self) -> None:
        """Leaves nothing of an earlier job's cluster."""
        self.coracle("rm --all")
        self.coracle("up --detach --cluster=e2e --runtime=hollow")

    def step(self, name: str, *arguments: str) -> dict[str, str]:
        """The step's outputs, and under `log` what it has printed."""
        (self.home / "output").write_text("")
        done = self.run(SCRIPT, name, "e2e", *arguments)
        assert done.returncode == 0
        return assignments(self.home / "output") | {"log": done.stdout}


@pytest.fixture
def job(tmp_path: Path) -> Iterator[Job]:
    job = Job(tmp_path)
    job.begin()
    yield job
    job.coracle("rm --all")


def test_a_later_job_gets_the_cluster_as_it_was_before_the_tests(job: Job) -> None:
    entry = job.step("locate", "1")
    job.coracle("kubectl create namespace prepared")
    assert job.step("save")["saved"] == "true"
    cached = shutil.copytree(entry["path"], job.home / "cached")
    job.coracle("kubectl create namespace tested")
    job.begin()
    assert job.step("locate", "1") == entry
    shutil.copytree(cached, entry["path"])
    assert job.step("restore")["restored"] == "true"
    namespaces = job.run("kubectl", "get", "namespaces").stdout
    assert "prepared" in namespaces and "tested" not in namespaces


def test_the_entry_changes_with_the_key_and_with_the_settings(job: Job) -> None:
    keys = {job.step("locate", key)["key"] for key in ("1", "2")}
    job.coracle("cluster set e2e -- --nodes=2")
    assert len(keys | {job.step("locate", "1")["key"]}) == 3


def test_a_damaged_backup_leaves_the_new_cluster_running(job: Job) -> None:
    repository = Path(job.step("locate", "1")["path"])
    job.step("save")
    files = [path for path in repository.rglob("*") if path.is_file()]
    max(files, key=lambda path: path.stat().st_size).write_text("damaged")
    job.coracle("kubectl create namespace new")
    outputs = job.step("restore")
    assert "restored" not in outputs and "::warning::" in outputs["log"]
    job.coracle("kubectl get namespace new")


def test_a_failed_backup_is_a_warning_and_is_not_cached(job: Job) -> None:
    repository = Path(job.step("locate", "1")["path"])
    repository.parent.mkdir()
    repository.write_text("no directory")
    outputs = job.step("save")
    assert "saved" not in outputs and "::warning::" in outputs["log"]


@pytest.mark.parametrize(
    ("cluster", "key", "message"),
    [("e2e", "", "set the input key"), ("other", "1", "no cluster 'other'"), ("", "1", "no cluster ''")],
)
def test_a_bad_input_is_named(job: Job, cluster: str, key: str, message: str) -> None:
    done = job.run(SCRIPT, "locate", cluster, key)
    assert done.returncode == 1 and message in done.stdout
