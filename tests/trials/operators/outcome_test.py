"""The comparison of two runs, on reports of its own."""

import unittest

from .outcome import Outcome, differences, results_of, row


def outcome(*specs: tuple[str, str, str]) -> Outcome:
    keys = ("LeafNodeType", "LeafNodeText", "State")
    reports = [{"ContainerHierarchyTexts": None, **dict(zip(keys, spec, strict=True))} for spec in specs]
    return Outcome(results_of([{"SpecReports": reports}]), 1, 2, 3)


class Comparison(unittest.TestCase):
    def test_each_result_that_differs_is_named(self) -> None:
        stock = outcome(("It", "a", "passed"), ("It", "a", "passed"), ("AfterSuite", "", "passed"))
        ours = outcome(("It", "a", "passed"), ("It", "a", "failed"), ("AfterSuite", "", "failed"))
        expected = ["AfterSuite: absent on stock, failed on Coracle", "a (2): passed on stock, failed on Coracle"]
        self.assertEqual(differences(stock, ours), expected)
        self.assertEqual(differences(stock, stock), [])
        self.assertIn("| x | 2 | 2; 1 | 1 |", row("x", stock, ours))
