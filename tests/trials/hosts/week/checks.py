"""Conditions that several steps demand. Each raises Failure."""

import contextlib
import json
from collections.abc import Iterator

import database
from hosts.options import GUEST
from server import DATA_DIR, PAGE, Server, eventually

from lab import Failure
from lab.vm.machine import Machine


def in_service(server: Server) -> None:
    """The API and the database accept writes, no row is lost, the page is served, and `status` sees no problem."""
    eventually("a write to the API", lambda: server.kubectl("annotate", "--overwrite", "service/page", _stamp(server)))
    database.write(server)
    database.has_all_rows(server)
    eventually("the page", server.page, lambda page: page == PAGE)
    eventually("a status without problems", lambda: _problems(server), lambda problems: not problems)


def _problems(server: Server) -> list[str]:
    """A full disk costs the history its records, which `status` tells for an hour."""
    said = server.machine.run("root", f"coracle status -o json --data-dir {DATA_DIR} 2>/dev/null || :")
    try:
        report = json.loads(said)
    except json.JSONDecodeError as error:
        raise Failure(f"`status` prints no report: {said!r}") from error
    return [str(problem) for problem in report["problems"] if problem["reason"] != "HistoryLost"]


def _stamp(server: Server) -> str:
    return f"rows={len(database.acknowledged(server))}"


@contextlib.contextmanager
def applications_go_on(server: Server) -> Iterator[None]:
    """After the block the applications are in service, in the same containers, and PostgreSQL has not crashed."""

    def identity() -> list[str]:
        # The recovery from a crash, which the container survives, resets these statistics.
        return [*server.containers(), database.sql(server, "select stats_reset from pg_stat_bgwriter")]

    before = eventually("the applications", identity)
    yield
    if (after := eventually("the applications", identity)) != before:
        raise Failure(f"an application was restarted: {before} became {after}")
    in_service(server)


@contextlib.contextmanager
def service_goes_on(server: Server) -> Iterator[None]:
    before = server.invocation()
    yield
    if server.invocation() != before:
        raise Failure("the service has ended meanwhile")


def nothing_left(machine: Machine) -> None:
    """No process, cgroup, interface, firewall rule, mount or unit is Coracle's."""
    script = (GUEST / "leftovers").read_text() + "list mount cat /proc/mounts\n"
    script += "list unit systemctl list-units --all --plain --state=loaded\n"
    script += "list file find /etc/systemd /run/systemd/system /home/user -name 'coracle*.*' -path '*/systemd/*'\n"
    eventually("nothing to be left", lambda: machine.run("root", "sh -s", script.encode()), lambda left: not left)
