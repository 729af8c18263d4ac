import unittest

from compare import HERE, disagreements, known


class CompareTest(unittest.TestCase):
    def test_each_known_disagreement_is_in_the_manual(self) -> None:
        manual = " ".join((HERE.parents[2] / "docs/reference/differences.md").read_text().split())
        self.assertTrue(known())
        self.assertEqual({entry.words for entry in known() if entry.words not in manual}, set())

    def test_a_verdict_and_each_field_is_a_line(self) -> None:
        stock = {"a": (422, "no"), "b": (200, {"x": 1, "y": [2]}), "c": (500, "panic"), "d": (422, "this")}
        ours = {"a": (201, {}), "b": (200, {"y": [3]}), "c": (422, "no"), "d": (422, "that")}
        expected = ["a => 201, not 422: no", "b => another object: .x is absent, not 1", "b => another object: .y[0] is 3, not 2"]
        self.assertEqual(sorted(disagreements(stock, ours)), expected)
