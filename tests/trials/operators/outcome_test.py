"""The comparison of two runs, on reports of its own."""

import unittest

from .outcome import RACES, Difference, Outcome, differences, results_of, row


def outcome(*specs: tuple[str, str, str]) -> Outcome:
    keys = ("LeafNodeType", "LeafNodeText", "State")
    reports = [{"ContainerHierarchyTexts": None, **dict(zip(keys, spec, strict=True))} for spec in specs]
    return Outcome(results_of([{"SpecReports": reports}]), 1, 2, 3)


class Comparison(unittest.TestCase):
    def test_each_result_that_differs_is_named(self) -> None:
        stock = outcome(("It", "a", "passed"), ("It", "a", "passed"), ("AfterSuite", "", "passed"))
        ours = outcome(("It", "a", "passed"), ("It", "a", "failed"), ("AfterSuite", "", "failed"))
        expected = ["x: AfterSuite: absent on stock, failed on Coracle", "x: a (2): passed on stock, failed on Coracle"]
        self.assertEqual(list(map(str, differences("x", stock, ours))), expected)
        self.assertEqual(differences("x", stock, stock), [])
        self.assertIn("| x | 2 | 2; 1 | 1 |", row("x", stock, ours))

    def test_a_race_explains_only_a_failure_of_its_test_in_its_version(self) -> None:
        suite = "jobset-controller v0.12.0"
        [(test, reason)] = RACES[suite].items()
        for difference, expected in [
            (Difference(suite, test, "passed", "failed"), reason),
            (Difference(suite, test, "failed", "passed"), reason),
            (Difference(suite, test, "passed", "absent"), None),
            (Difference(suite, test, "passed", "panicked"), None),
            (Difference(suite, "another", "passed", "failed"), None),
            (Difference("jobset-controller v0.13.0", test, "passed", "failed"), None),
        ]:
            self.assertEqual(difference.race(), expected, difference)
