"""The judge: pure functions from a model and an observation to violations, one line each."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from http import HTTPStatus

from .model import Database, Fate, Model, Observation

# The settings that the walk changes and removes, with the unit of their values.
VARIED = {"max-pods": "", "event-burst": "", "history-max-age": "d"}


def judge(model: Model, seen: Observation) -> list[str]:
    return [
        *_objects(model, seen.lists),
        *_database(model, seen.database),
        *_settings(model, seen),
        *(f"the user's {name} is gone" for name in seen.missing_belongings),
    ]


def _differences(kind: str, wanted: Mapping[str, str], found: Mapping[str, str]) -> Iterator[str]:
    for name in sorted(wanted.keys() | found.keys()):
        if wanted.get(name) != found.get(name):
            yield f"the {kind} {name} is {found.get(name, 'absent')}, but has to be {wanted.get(name, 'absent')}"


def _objects(model: Model, lists: Sequence[Mapping[str, str]]) -> Iterator[str]:
    if any(other != lists[0] for other in lists):
        yield f"more than one cluster answers: the lists are {[sorted(one) for one in lists]}"
    yield from _differences("Secret", model.secrets, lists[0])


def _database(model: Model, database: Database | None) -> Iterator[str]:
    if database is None:
        if model.rows is not None:
            yield "the database does not run"
        return
    if model.rows is None:
        yield "the database runs although the cluster lacks its volume"
        return
    rows = database.entries("row")
    if rows != list(model.rows):
        lost = [row for row in model.rows if row not in rows]
        foreign = [row for row in rows if row not in model.rows]
        yield f"the volume has other rows: it lacks {lost}, and must not have {foreign}"
    for job, runs in Counter(database.entries("task")).items():
        if runs > 1:
            yield f"the Job {job} has run {runs} times"
    yield from _process(model, database)


def _process(model: Model, database: Database) -> Iterator[str]:
    events = [line.split()[0] for line in database.log if line.endswith(f" {model.process}")]
    is_same = database.process == model.process
    if model.fate is Fate.KEPT and (events or not is_same):
        yield "the database was stopped"
    if model.fate is Fate.SAVED and is_same:
        yield "the database was not stopped"
    # Kubernetes runs a hook at least once.
    if model.fate is Fate.SAVED and list(dict.fromkeys(events)) != ["hook", "saved"]:
        yield f"the database did not get its hook and then finish its save: it logged {events}"


def _settings(model: Model, seen: Observation) -> Iterator[str]:
    recorded = {name: value for name, value in seen.settings.items() if name in VARIED or name in model.settings}
    yield from _differences("setting", model.settings, recorded)
    if seen.anonymous_status != HTTPStatus.UNAUTHORIZED:
        yield f"--anonymous-auth=false has no effect: a request got {seen.anonymous_status}"
    if seen.token_status != HTTPStatus.OK:
        yield f"--token-auth-file has no effect: a request got {seen.token_status}"


def judge_repository(lines: Sequence[Sequence[str]], listed: Mapping[str, int]) -> list[str]:
    """`lines` has the backups that each cluster has kept, and `listed` the line that the repository gives to each."""
    wanted = sorted(sorted(line) for line in lines if line)
    found = sorted(sorted(name for name in listed if listed[name] == number) for number in set(listed.values()))
    return [] if found == wanted else [f"the repository has the lines {found}, but has to have {wanted}"]
