import unittest

from compare import HERE, disagreements, known
from masks import steady, steady_table


class CompareTest(unittest.TestCase):
    def test_each_known_disagreement_is_in_the_manual(self) -> None:
        manual = " ".join((HERE.parents[2] / "docs/reference/differences.md").read_text().split())
        self.assertTrue(known())
        self.assertEqual({entry.words for entry in known() if entry.words not in manual}, set())

    def test_a_verdict_and_each_field_is_a_line(self) -> None:
        stock = {"a": (422, "no"), "b": (200, {"object": {"x": 1, "y": [2]}}), "c": (500, "panic"), "d": (422, "this")}
        ours = {"a": (201, {}), "b": (200, {"object": {"y": [3]}}), "c": (422, "no"), "d": (422, "that")}
        expected = ["a => 201, not 422: no", "b => another object: .x is absent, not 1", "b => another object: .y[0] is 3, not 2"]
        self.assertEqual(sorted(disagreements(stock, ours)), expected)

    def test_columns_cells_and_warnings_count_but_recent_ages_do_not(self) -> None:
        def answers(size: str, age: str, priority: int, warning: str) -> dict[str, object]:
            columns = [{"name": name, "type": "string", "format": "", "priority": 0} for name in ("Size", "Age")]
            columns[0]["priority"] = priority
            table = {"kind": "Table", "columnDefinitions": columns, "rows": [{"cells": [size, age], "object": {"metadata": {"name": "a"}}}]}
            return {"put": steady(200, table, [warning]), "list": steady_table(200, table, [])}

        expected = [
            "list => other columns: [0] is 'Size string format= priority=1', not 'Size string format= priority=0'",
            "put => a further warning: new",
            "put => another row: .Size is '2m', not '1m'",
            "put => no warning: old",
        ]
        self.assertEqual(sorted(disagreements(answers("1m", "0s", 0, "old"), answers("2m", "2m3s", 1, "new"))), expected)
