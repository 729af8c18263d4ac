import tempfile
import unittest
from pathlib import Path

from promises import ADVISORIES, GUARANTEES, TABLE, faults

FILES = {
    GUARANTEES: "# Guarantees\n\n- **Writes\n  stay** on disk.\n\n### Not guaranteed\n\n- Speed.\n",
    ADVISORIES: "| CVE-2020-1 | A leak. |\n",
    TABLE: """
        [[guarantee]]
        begins = "Writes stay"
        tests = ["disk.rs::writes_stay", "disk.rs"]
        [[advisory]]
        ids = ["CVE-2020-1"]
        untested = "The feature is missing."
    """,
    "disk.rs": '#[tokio::test]\n#[ignore = "needs root"]\nasync fn writes_stay() {}\n',
}


def faults_after(file: str, old: str, new: str) -> list[str]:
    with tempfile.TemporaryDirectory() as directory:
        root = Path(directory)
        for name, text in FILES.items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text.replace(old, new) if name == file else text)
        return list(faults(root))


class Promises(unittest.TestCase):
    def test_what_is_not_guaranteed_needs_no_entry(self) -> None:
        self.assertEqual(faults_after(GUARANTEES, "- Speed.", "- Speed.\n- Space."), [])

    def test_each_mismatch_is_named(self) -> None:
        for file, old, new, expected in [
            (GUARANTEES, "on disk.", "on disk.\n- Reads too.", "no entry for: Reads too."),
            (GUARANTEES, "on disk.", "on disk.\n- Writes stay in order.", "'Writes stay', found 2"),
            (GUARANTEES, "Writes", "Reads", "'Writes stay', found 0"),
            (ADVISORIES, "leak", "leak, as GHSA-aaaa-bbbb-cccc", "no entry for GHSA-aaaa-bbbb-cccc"),
            (ADVISORIES, "CVE-2020-1", "", "CVE-2020-1 is not in"),
            (TABLE, "untested", "# untested", "needs `tests`"),
            (TABLE, '"disk.rs"', '"trial/run"', "no test trial/run"),
            ("disk.rs", "writes_stay", "writes_stay_longer", "no test disk.rs::writes_stay"),
            ("disk.rs", "#[tokio::test]", "", "no test disk.rs\n"),
        ]:
            with self.subTest(expected):
                self.assertIn(expected, "\n".join([*faults_after(file, old, new), ""]))
