"""The selections of the official suite, and the tests that the README leaves out of them."""

import re
from pathlib import Path

DOCUMENT = Path(__file__).with_name("README.md")
HEADING = "## Tests that are left out"
# Ginkgo's label filters. The second is that of Kubernetes' own job for kind, with network policies and without the first.
# The third has the tests that this job leaves out for their time.
LABELS = {
    "conformance": "Conformance",
    "kind": "!Conformance && (Feature: isEmpty || Feature: containsAny NetworkPolicy)"
    " && !Slow && !Disruptive && !Flaky && !Serial",
    "slow": "!Conformance && Feature: isEmpty && (Slow || Serial) && !Disruptive && !Flaky",
}


def left_out() -> list[str]:
    """Regular expressions for the names in the first column of the document's table, which gives each its reason."""
    section = DOCUMENT.read_text().split(HEADING)[1].split("\n#")[0]
    cells = [line.split("|")[1] for line in section.splitlines() if line.startswith("| `")]
    return [re.sub(r"[][().+*?]", r"\\\g<0>", name) for cell in cells for name in re.findall(r"`(.+?)`", cell)]
