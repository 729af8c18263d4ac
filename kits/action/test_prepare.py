"""Tests of the changes to a runner. A directory stands in for its files, and recorders for sudo and systemctl."""

import os
from pathlib import Path

import pytest

from test_install import assignments, calls, install, recorder, step

RESTRICTION = "proc/sys/kernel/apparmor_restrict_unprivileged_userns"
CONTROLLERS = "sys/fs/cgroup/user.slice/user-1001.slice/user@1001.service/cgroup.controllers"
USER_SYSTEMD = "run/user/1001/systemd/private"
SUDO = """#!/bin/sh
[ "$1" = --non-interactive ] && shift || exit 2
echo "$*" >>"$RUNNER_TEMP/calls"
case $1 in apparmor_parser | install) cat >>"$RUNNER_TEMP/calls" ;; esac
[ "$FAILING" != sudo ]
"""
# The contents of a runner's files. None stands for a missing file.
Files = dict[str, str | None]
COMPLETE: Files = {
    "bin/sudo": SUDO,
    "bin/systemctl": '#!/bin/sh\necho "as the user: systemctl $*" >>"$RUNNER_TEMP/calls"',
    "bin/id": '#!/bin/sh\n[ "$1" = -u ] && echo 1001 || echo runner',
    "usr/bin/newuidmap": "",
    "etc/subuid": "runner:165536:65536",
    "etc/subgid": "1001:165536:65536",
    "run/systemd/system/unit": "",
    "sys/fs/cgroup/cgroup.controllers": "cpu memory pids",
    "proc/sys/net/ipv4/ip_unprivileged_port_start": "1024",
    CONTROLLERS: "cpu memory pids",
    USER_SYSTEMD: "",
}


def runner(temporary: Path, changes: Files, kind: str = "github-hosted") -> dict[str, str]:
    """Writes a runner that lacks nothing, apart from the changes. Returns its variables."""
    root = temporary / "root"
    for name, content in (COMPLETE | changes).items():
        if content is not None:
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(content + "\n")
            (root / name).chmod(0o755)
    path = f"{root}/bin:{os.environ['PATH']}"
    return {"CORACLE_ACTION_TEST_ROOT": str(root), "PATH": path, "RUNNER_ENVIRONMENT": kind}


@pytest.mark.parametrize(
    ("changes", "commands"),
    [
        ({}, []),
        ({RESTRICTION: "0"}, []),
        ({RESTRICTION: "1", "bin/id": "#!/bin/sh\necho 0"}, []),
        (
            {"usr/bin/newuidmap": None},
            ["apt-get install --yes --no-install-recommends -o DPkg::Lock::Timeout=60 uidmap"],
        ),
        ({"etc/subgid": ""}, ["usermod --add-subgids 100000-165535 runner"]),
        (
            {"etc/subuid": "runner2:3000000000:10\nadmin:100000:9"},
            ["usermod --add-subuids 3000000010-3000065545 runner"],
        ),
        ({USER_SYSTEMD: None}, ["systemctl start user@1001.service"]),
        ({USER_SYSTEMD: None, "run/systemd/system/unit": None}, []),
        (
            {CONTROLLERS: "cpuset memory pids"},
            [
                "install -D -m 644 /dev/stdin /run/systemd/system/user@1001.service.d/coracle.conf",
                "[Service]",
                "Delegate=cpu memory pids",
                "systemctl daemon-reload",
                "as the user: systemctl --user daemon-reexec",
            ],
        ),
    ],
)
def test_only_what_is_missing_is_changed(tmp_path: Path, changes: Files, commands: list[str]) -> None:
    done = install(tmp_path, recorder(tmp_path), **runner(tmp_path, changes))
    assert done.returncode == 0 and "::warning" not in done.stdout
    assert calls(tmp_path) == commands


def test_the_profile_is_for_one_program_and_outlasts_only_the_cluster(tmp_path: Path) -> None:
    variables = runner(tmp_path, {RESTRICTION: "1"})
    assert install(tmp_path, recorder(tmp_path) | {"CLUSTER_NAME": "a"}, **variables).returncode == 0
    state = {f"STATE_{name}": value for name, value in assignments(tmp_path / "GITHUB_STATE").items()}
    assert step("post.cjs", tmp_path, variables | state | {"FAILING": "delete"}).returncode == 1
    program = Path(assignments(tmp_path / "GITHUB_OUTPUT")["path"])
    profile = f'abi <abi/4.0>, profile {program.parent.name} "{program}" flags=(unconfined) {{ userns, }}'
    assert calls(tmp_path) == [
        "apparmor_parser --replace --skip-cache",
        profile,
        "kind create cluster --name=a",
        "kind delete cluster --name=a",
        "apparmor_parser --remove --skip-cache",
        profile,
    ]


def test_a_path_that_is_a_pattern_gets_no_profile(tmp_path: Path) -> None:
    work = tmp_path / "**"
    variables = runner(work, {RESTRICTION: "1"})
    assert "special characters" in install(work, recorder(work), **variables).stdout
    assert not calls(work)


@pytest.mark.parametrize(
    ("kind", "given", "is_changed"),
    [("self-hosted", "", False), ("", "", False), ("self-hosted", "true", True), ("github-hosted", "false", False)],
)
def test_only_githubs_runners_are_changed_unasked(tmp_path: Path, kind: str, given: str, is_changed: bool) -> None:
    variables = runner(tmp_path, {RESTRICTION: "1"}, kind)
    done = install(tmp_path, recorder(tmp_path) | {"PREPARE_RUNNER": given}, **variables)
    assert done.returncode == 0 and bool(calls(tmp_path)) == is_changed
    assert ("real pods lack user namespaces" in done.stdout) != is_changed


def test_a_refusal_of_sudo_is_a_warning(tmp_path: Path) -> None:
    done = install(tmp_path, recorder(tmp_path), FAILING="sudo", **runner(tmp_path, {RESTRICTION: "1"}))
    assert done.returncode == 0 and "::warning::real pods lack user namespaces" in done.stdout
    assert not (tmp_path / "GITHUB_STATE").exists()


@pytest.mark.parametrize(
    ("config", "ports"),
    [
        ("- hostPort: 443\n- {hostPort: 80}\n- hostPort: 0\n# hostPort: 22\n", [80]),
        ("- {containerPort: 80, hostPort: 8080}\n", []),
        ("kind: Cluster\n", []),
    ],
)
def test_low_ports_are_opened_as_far_as_the_file_needs(tmp_path: Path, config: str, ports: list[int]) -> None:
    (tmp_path / "kind.yaml").write_text(config)
    inputs = {"CONFIG": str(tmp_path / "kind.yaml"), "INSTALL_ONLY": "true"}
    assert install(tmp_path, recorder(tmp_path) | inputs, **runner(tmp_path, {})).returncode == 0
    assert calls(tmp_path) == [f"sysctl net.ipv4.ip_unprivileged_port_start={port}" for port in ports]
