"""The command on sample.yaml, with the binary that the variable CORACLE names. Needs root."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
REPORT = [
    r"started sample.yaml StatefulSet/needs-much$",
    r"failed  sample.yaml CronJob/contradicts-itself: container root: CreateContainerConfigError: .*runAs",
    r"failed  sample.yaml Pod/invalid: .*volumeMounts\[0\].name: Not found",
    r"skipped sample.yaml DaemonSet/windows",
    r"1 started, 2 failed, 1 skipped$",
]


class Run(unittest.TestCase):
    def test_it_reports_templates_that_cannot_start_and_leaves_the_machine_alone(self) -> None:
        markers = Path(self.enterContext(tempfile.TemporaryDirectory()))
        sample = markers / "sample.yaml"
        sample.write_text((HERE / "sample.yaml").read_text().replace("MARKERS", str(markers)))

        command = [HERE / "run", f"--binary={os.environ['CORACLE']}", sample]
        done = subprocess.run(list(map(str, command)), capture_output=True, text=True, check=False)

        self.assertRegex(done.stdout, "(?m)\\A" + ".*\n".join(REPORT), done.stderr)
        self.assertEqual(done.returncode, 1)
        self.assertEqual(list(markers.iterdir()), [sample])
