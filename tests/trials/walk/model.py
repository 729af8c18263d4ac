"""What a cluster must hold, and what the walk sees of it."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto


class Fate(Enum):
    """What has to have happened to the database's process since the last check."""

    # It still runs.
    KEPT = auto()
    # It has had its preStop hook and SIGTERM, has finished its save, and has a successor.
    SAVED = auto()
    # It may have been killed, or a restore has replaced the volume that would tell.
    UNKNOWN = auto()


@dataclass(frozen=True)
class Model:
    """The acknowledged state of one cluster. It is immutable, so the model of a backup is that of its moment."""

    # By the names of their flags.
    settings: Mapping[str, str]
    secrets: Mapping[str, str] = field(default_factory=dict)
    # The rows in the database's volume, or None if the cluster lacks that volume.
    rows: tuple[str, ...] | None = ()
    # The id of the database's process at the last check.
    process: str = ""
    fate: Fate = Fate.UNKNOWN


@dataclass(frozen=True)
class Database:
    """The database as its own container sees it."""

    process: str
    # The lines of its volume's log: `row NAME`, `hook PROCESS`, `saved PROCESS` and `task JOB`.
    log: Sequence[str]

    def entries(self, kind: str) -> list[str]:
        return [line.removeprefix(f"{kind} ") for line in self.log if line.startswith(f"{kind} ")]


@dataclass(frozen=True)
class Observation:
    # The Secrets that each of several new connections has listed.
    lists: Sequence[Mapping[str, str]]
    # None if its pod does not run.
    database: Database | None
    # The record of the settings.
    settings: Mapping[str, str]
    # The HTTP statuses of a request without credentials, and of one with the token of `--token-auth-file`.
    anonymous_status: int
    token_status: int
    # The user's own files and kubeconfig entries that are gone.
    missing_belongings: Sequence[str] = ()
