"""Tests that the judge accepts what is right, and names each kind of harm."""

import unittest
from dataclasses import replace

from .judge import judge, judge_repository
from .model import Database, Fate, Model, Observation

SECRETS = {"a": "1", "b": "2"}
ROWS = ["row a", "task job", "row b"]
MODEL = Model({"max-pods": "50"}, SECRETS, ("a", "b"), "old", Fate.KEPT)
SEEN = Observation([SECRETS, SECRETS], Database("old", ROWS), {"max-pods": "50", "secure-port": "1"}, 401, 200)


def with_log(log: list[str], process: str = "old") -> Observation:
    return replace(SEEN, database=Database(process, log))


class Judge(unittest.TestCase):
    def test_a_cluster_that_equals_its_model_passes(self) -> None:
        self.assertEqual(judge(MODEL, SEEN), [])

    def test_each_harm_is_one_violation(self) -> None:
        for seen, text in [
            (replace(SEEN, lists=[{"a": "1"}]), "Secret b is absent"),
            (replace(SEEN, lists=[SECRETS | {"b": "1"}]), "Secret b is 1"),
            (replace(SEEN, lists=[SECRETS | {"c": "3"}]), "has to be absent"),
            (replace(SEEN, lists=[SECRETS, SECRETS, {"a": "1"}]), "more than one cluster"),
            (replace(SEEN, database=None), "does not run"),
            (with_log(["row b"]), "lacks ['a']"),
            (with_log([*ROWS, "row copy"]), "must not have ['copy']"),
            (with_log(["row b", "row a"]), "other rows"),
            (with_log([*ROWS, "task job"]), "has run 2 times"),
            (replace(SEEN, settings={}), "max-pods is absent"),
            (replace(SEEN, settings={"max-pods": "9"}), "max-pods is 9"),
            (replace(SEEN, settings={"max-pods": "50", "event-burst": "2"}), "event-burst is 2"),
            (replace(SEEN, anonymous_status=200), "--anonymous-auth"),
            (replace(SEEN, token_status=401), "--token-auth-file"),
            (replace(SEEN, missing_belongings=["notes.txt"]), "notes.txt is gone"),
        ]:
            with self.subTest(text):
                (violation,) = judge(MODEL, seen)
                self.assertIn(text, violation)

    def test_the_database_meets_its_fate(self) -> None:
        cases: list[tuple[str, list[str], set[Fate]]] = [
            ("old", [], {Fate.KEPT}),
            ("old", ["hook old"], set()),
            ("old", ["hook old", "saved old"], set()),
            ("new", ["hook old", "saved old"], {Fate.SAVED}),
            ("new", ["hook old", "hook old", "saved old"], {Fate.SAVED}),
            ("new", [], set()),
            ("new", ["hook old"], set()),
            ("new", ["saved old"], set()),
            ("new", ["saved old", "hook old"], set()),
            ("new", ["hook older", "saved older"], set()),
        ]
        for process, events, fates in cases:
            seen = with_log(ROWS + events, process)
            accepted = {fate for fate in Fate if not judge(replace(MODEL, fate=fate), seen)}
            self.assertEqual(accepted, fates | {Fate.UNKNOWN}, (process, events))

    def test_a_database_without_its_volume_waits(self) -> None:
        model = replace(MODEL, rows=None)
        self.assertEqual(judge(model, replace(SEEN, database=None)), [])
        for seen in (SEEN, with_log([])):
            self.assertIn("lacks its volume", "".join(judge(model, seen)))

    def test_each_cluster_keeps_its_own_line(self) -> None:
        for listed, is_right in [
            ({"a": 1, "b": 1, "copy": 3}, True),
            ({"b": 1, "copy": 2}, False),
            ({"a": 1, "b": 1, "copy": 1}, False),
            ({"a": 1, "b": 2, "copy": 3}, False),
            ({"pruned": 1, "a": 1, "b": 1, "copy": 2}, False),
        ]:
            self.assertEqual(not judge_repository([["a", "b"], [], ["copy"]], listed), is_right, listed)
