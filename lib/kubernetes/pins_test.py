"""Check that the tables and the pinned modules are of the release that src/version.rs names."""

import re
import unittest
from pathlib import Path

CRATE = Path(__file__).resolve().parent
ROOT = CRATE.parents[1]
HINT = "see lib/kubernetes/README.md"


def find(pattern: str, path: Path) -> list[str]:
    return re.findall(pattern, path.read_text(), re.MULTILINE)


class Pins(unittest.TestCase):
    def setUp(self) -> None:
        [self.minor] = find(r"^ +(\d+)$", CRATE / "src/version.rs")
        [self.release] = find(r"^\tk8s.io/kubernetes (\S+)", ROOT / "tests/trials/peers/kube-apiserver/go.mod")

    def test_upstream_programs(self) -> None:
        self.assertEqual(self.release.split(".")[1], self.minor, HINT)

    def test_tables(self) -> None:
        releases = {tuple(find(r"from Kubernetes (\S+)\. ", table)) for table in (CRATE / "generated").iterdir()}
        self.assertEqual(releases, {(self.release,)}, HINT)

    def test_go_clients(self) -> None:
        for module in find(r"^\w.*", CRATE / "maintained/client_modules.txt"):
            with self.subTest(module):
                minors = find(r"^\tk8s.io/(?:api|apimachinery|client-go) v0\.(\d+)", ROOT / module / "go.mod")
                self.assertEqual(set(minors), {self.minor}, HINT)

    def test_client_scripts(self) -> None:
        pattern = r'(?:kubernetes==|--kube-version 1\.|\.minor == ")(\d+)'
        scripts = [path for path in (ROOT / "tests/trials/clients").rglob("*") if path.suffix in (".sh", ".py")]
        for path in [ROOT / "kits/python/tests/requirements.txt", *scripts]:
            with self.subTest(path):
                self.assertLessEqual(set(find(pattern, path)), {self.minor}, HINT)
