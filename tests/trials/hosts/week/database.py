"""PostgreSQL's rows, and the record of those that it has acknowledged, which is kept off the machine."""

import contextlib
import subprocess
from collections.abc import Iterator

from server import DEADLINE, Server, eventually

from lab import Failure

EXEC = ("exec", "postgres-0", "--")
# Through the Service and its name.
PSQL = "psql --host=postgres --no-psqlrc --quiet --tuples-only --no-align --set=ON_ERROR_STOP=1"
INSERT = "insert into entries default values returning id;"
# Acknowledgements to wait for before a stream of writes counts as running.
STREAM_ROWS = 10


def sql(server: Server, statement: str) -> str:
    return server.kubectl(*EXEC, *PSQL.split(), f"--command={statement}")


def create(server: Server) -> None:
    # A sequence could hand out the number of a lost row again.
    columns = "id uuid primary key default gen_random_uuid(), filler text default repeat('x', 1000)"
    eventually("a table", lambda: sql(server, f"create table if not exists entries ({columns}); select 1"))
    (server.folder / "acknowledged").write_text("")


def acknowledged(server: Server) -> list[str]:
    """A line that the loss of power has cut short does not count."""
    lines = (server.folder / "acknowledged").read_text().split()
    return [line for line in lines if len(line) == len("00000000-0000-0000-0000-000000000000")]


def write(server: Server) -> None:
    row = eventually("a write to the database", lambda: sql(server, INSERT))
    with (server.folder / "acknowledged").open("a") as record:
        record.write(f"\n{row}")


@contextlib.contextmanager
def writing(server: Server, pause: float = 0) -> Iterator[None]:
    """Commits one row after another. Each is recorded when its acknowledgement has left the machine."""
    before = len(acknowledged(server))
    # The loop ends with psql, and psql with its output.
    command = server.kubectl_line(*EXEC, "sh", "-c", f"while echo '{INSERT}'; do sleep {pause}; done | {PSQL}")
    with (
        (server.folder / "acknowledged").open("a") as record,
        subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=record, stderr=subprocess.DEVNULL) as writer,
    ):
        try:
            eventually("a stream of writes", lambda: len(acknowledged(server)) - before, lambda new: new >= STREAM_ROWS)
            yield
        finally:
            writer.kill()


def has_all_rows(server: Server) -> None:
    # A writer may still run, so the record is read first.
    wanted = set(acknowledged(server))
    stored = eventually("the rows", lambda: sql(server, "select id from entries")).split()
    if lost := wanted - set(stored):
        raise Failure(f"{len(lost)} acknowledged rows are lost, such as {min(lost)}")


def is_whole(server: Server) -> None:
    """PostgreSQL's own checker finds no damage in the table or its index."""
    server.kubectl(*EXEC, "pg_amcheck", "--install-missing", "--heapallindexed", "--table=entries", timeout=DEADLINE)
