import re
import unittest
from pathlib import Path

from etcd import expectations, suite

ROOT = Path(__file__).resolve().parents[3]
LISTED = """
# A reason.
fail e2e/TestWhole
fail e2e/TestPart/bad*
pass|fail e2e/TestRace
fail e2e/TestTool ours
"""


class Expectations(unittest.TestCase):
    def test_only_the_listed_results_are_accepted(self) -> None:
        expected = expectations.parse(LISTED, "stock")
        for results, surprising in [
            ({"TestWhole": "fail", "TestWhole/a": "pass", "TestWhole/b": "fail"}, []),
            ({"TestWhole": "pass"}, ["TestWhole"]),
            ({"TestPart": "fail", "TestPart/bad_one": "fail", "TestPart/good": "pass"}, []),
            ({"TestPart": "fail", "TestPart/bad_one": "fail", "TestPart/good": "fail"}, ["TestPart/good"]),
            ({"TestPart": "fail", "TestPart/bad_one": "pass"}, ["TestPart", "TestPart/bad_one"]),
            ({"TestWhole": "skip", "TestOther": "skip"}, ["TestWhole"]),
            ({"TestRace": "fail", "TestTool": "fail"}, ["TestTool"]),
        ]:
            found = expectations.surprises(expected, {f"e2e/{name}": result for name, result in results.items()})
            self.assertEqual([problem.split(":")[0] for problem in found], [f"e2e/{name}" for name in surprising])

    def test_a_line_without_a_test_is_reported(self) -> None:
        expected = expectations.parse("fail e2e/TestGone\nfail e2e/TestHere", "ours")
        self.assertEqual(expectations.unused(expected, {"e2e/TestHere": "fail"}), ["e2e/TestGone is listed, but did not run"])

    def test_a_test_that_hangs_has_failed(self) -> None:
        output = "\x16=== RUN   TestA\n\x16=== RUN   TestA/b\n\x16--- PASS: TestA/b (0.1s)\npanic: test timed out\n"
        self.assertEqual(suite.parse("e2e", output), {"e2e/TestA": "fail", "e2e/TestA/b": "pass"})

    def test_the_tests_that_stand_in_exist(self) -> None:
        self.assertTrue(expectations.load("stock"))
        named = re.findall(r"(?m)^# +ours: (\S+) (\w+)$", expectations.FILE.read_text())
        self.assertTrue(named)
        for file, name in named:
            self.assertTrue(f"fn {name}(" in (ROOT / file).read_text(), f"{file} has no test {name}")
