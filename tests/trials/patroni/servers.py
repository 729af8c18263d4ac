"""The PostgreSQL servers under Patroni."""

import contextlib
import json
import os
import pwd
from pathlib import Path

from lab import NETWORK, Failure, Host, Lab, run
from lab.api import Client
from lab.namespace import OWN, kill_all, neighbours

NUMBERS = (1, 2, 3)
# PostgreSQL refuses to run as root.
USER = pwd.getpwnam("nobody")
UNPRIVILEGED = f"setpriv --reuid={USER.pw_uid} --regid={USER.pw_gid} --clear-groups --reset-env"
# Seconds for which the primary's lease lasts.
TTL = 30


def get(host: Host, port: int, path: str) -> str:
    client = Client(host.address, None, port=port)
    with contextlib.closing(client.connection):
        return client.send("GET", path)


class Database(Host):
    def __init__(self, lab: Lab, number: int, patroni: Path, programs: Path) -> None:
        super().__init__(lab, f"postgres{number}", 10 + number)
        self._patroni, self._programs, self._home = patroni, programs, lab.work / self.name
        self._home.mkdir(mode=0o700)
        os.chown(self._home, USER.pw_uid, USER.pw_gid)
        (self._home / "patroni.yaml").write_text(json.dumps(self._configuration()))
        self.start()

    def _configuration(self) -> dict[str, object]:
        shared = {
            "ttl": TTL,
            "loop_wait": 2,
            "retry_timeout": 10,
            # Otherwise PostgreSQL itself may lose commits in a failover.
            "synchronous_mode": True,
            "synchronous_mode_strict": True,
            "postgresql": {"use_pg_rewind": True},
        }
        return {
            "scope": "trial",
            "name": self.name,
            "etcd3": {"hosts": [f"{NETWORK}.{number}:2379" for number in NUMBERS]},
            "restapi": dict.fromkeys(("listen", "connect_address"), f"{self.address}:8008"),
            "bootstrap": {"dcs": shared, "initdb": ["data-checksums", "no-locale"]},
            "watchdog": {"mode": "off"},
            "postgresql": {
                **dict.fromkeys(("listen", "connect_address"), f"{self.address}:5432"),
                "bin_dir": str(self._programs),
                "data_dir": str(self._home / "data"),
                "pgpass": str(self._home / "pgpass"),
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}},
                "use_unix_socket": True,
                "use_unix_socket_repl": True,
                "pg_hba": ["local all,replication all trust", f"host all,replication all {NETWORK}.0/24 trust"],
                "parameters": {"unix_socket_directories": str(self._home), "dynamic_shared_memory_type": "mmap"},
            },
        }

    def start(self) -> None:
        # The IPC namespace takes the shared memory of a killed server with it.
        user = f"unshare --ipc {UNPRIVILEGED}"
        self.process = self.launch(user, "--pdeathsig=TERM", self._patroni, "patroni.yaml", cwd=self._home)

    def kill(self) -> None:
        """Kills all processes of this host, because PostgreSQL is no child of Patroni."""
        with self.entered():
            network = (OWN / "net").readlink()

        def is_here(process: str) -> bool:
            with contextlib.suppress(OSError):  # It has ended.
                return Path("/proc", process, "ns/net").readlink() == network
            return False

        kill_all(lambda: list(filter(is_here, neighbours())))
        self.process.wait()
        # They name a process that may stay a zombie, which PostgreSQL takes for a running server.
        for lock in ("data/postmaster.pid", ".s.PGSQL.5432.lock"):
            (self._home / lock).unlink(missing_ok=True)

    def query(self, statement: str) -> list[str]:
        """Uses the Unix socket, which also reaches a host that is cut off."""
        return run(self._programs / "psql", "-XAtq", "-Upostgres", "-p5432", "-h", self._home, "-c", statement).split()

    def roles(self) -> list[str]:
        """The roles of all servers, as Patroni reads them from the store."""
        return [member["role"] for member in json.loads(get(self, 8008, "/cluster"))["members"]]

    def is_primary(self) -> bool:
        with contextlib.suppress(Failure):
            return self.query("SELECT pg_is_in_recovery()") == ["f"]
        return False
