"""The databases of the trial: their image, their writers, and the check of their files.

Each has accounts, between which a writer transfers. The invariant is that no account is lost and that the balances add
up to 0. Each account also counts its moves, whose sum tells a later state from an earlier one.
"""

import pwd
import re
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from moving.programs import postgres

from lab import Failure, run
from lab.images import Image, installed, libraries, tar

HERE = Path(__file__).resolve().parent
# PostgreSQL refuses root, and needs a user that this machine knows too.
USER = pwd.getpwnam("nobody")
TOTALS = "SELECT 'totals ' || count(*) || ' ' || sum(balance) || ' ' || sum(moves) FROM accounts"


@dataclass(frozen=True)
class Database:
    name: str
    # Writes to /data/db, and prints "loaded" when its transfers begin.
    writer: list[str]
    # Recovers the files of a directory as after a power cut, and returns a text with their totals.
    read: Callable[[Path], str]
    accounts: int

    def check(self, directory: Path) -> int:
        """Returns the number of moves. Fails unless the files hold the invariant."""
        output = self.read(directory)
        if not (found := re.search(r"totals (\d+) (-?\d+) (\d+)", output)):
            raise Failure(f"no totals in {output!r}")
        accounts, balance, moves = map(int, found.groups())
        if accounts != self.accounts or balance != 0:
            raise Failure(f"{accounts} of {self.accounts} accounts, with the balance {balance}")
        return moves


def postgres_program(name: str) -> Path:
    return Path(run(installed("pg_config", "postgresql"), "--bindir").strip(), name)


def read_postgres(directory: Path) -> str:
    # Its process ID is one of the pod's namespace.
    (directory / "postmaster.pid").unlink(missing_ok=True)
    user = f"unshare --ipc setpriv --reuid={USER.pw_uid} --regid={USER.pw_gid} --clear-groups env --chdir=/"
    flags = "-F --exit_on_error=on --log_min_messages=fatal postgres"
    statements = f"CREATE EXTENSION amcheck\nSELECT bt_index_check('accounts_pkey', true)\n{TOTALS}\n"
    return run(*user.split(), postgres_program("postgres"), "--single", "-D", directory, *flags.split(), stdin=statements)


def read_sqlite(directory: Path) -> str:
    output = run("sqlite3", "-bail", directory / "accounts.db", "PRAGMA integrity_check(1)", TOTALS)
    if not output.startswith("ok\n"):
        raise Failure(output)
    return output


class Programs:
    """This machine's PostgreSQL and SQLite, and `mapped.c`."""

    def __init__(self, directory: Path) -> None:
        self._mapped = directory / "mapped"
        run("cc", "-std=c23", "-O2", "-static", "-o", self._mapped, HERE / "mapped.c")

    def image(self) -> Image:
        links = {f"bin/{name}": "busybox" for name in ["sh", "cat", "mkdir", "sleep", "usleep"]}
        layers, config = postgres(tar({"bin/busybox": installed("busybox", "busybox-static")}, links, ["tmp"]))
        clients = [postgres_program("pgbench"), installed("sqlite3", "sqlite3")]
        files: dict[str, bytes | Path] = {f"bin/{path.name}": path for path in [*clients, self._mapped, *HERE.glob("*.sh")]}
        files |= libraries(*clients)
        files["etc/passwd"] = f"nobody:x:{USER.pw_uid}:{USER.pw_gid}::/tmp:/bin/sh\n".encode()
        return [*layers, tar(files)], {**config, "User": "nobody"}

    def databases(self, accounts: int) -> list[Database]:
        """PostgreSQL is the first."""
        mapped = ["sh", "-c", f"mkdir /data/db && exec mapped write /data/db/accounts {accounts}"]
        return [
            Database("postgres", ["postgres.sh", str(accounts)], read_postgres, accounts),
            Database("sqlite-journal", ["sqlite.sh", str(accounts), "delete"], read_sqlite, accounts),
            Database("sqlite-wal", ["sqlite.sh", str(accounts), "wal"], read_sqlite, accounts),
            Database("mapped", mapped, lambda directory: run(self._mapped, "read", directory / "accounts"), accounts),
        ]
