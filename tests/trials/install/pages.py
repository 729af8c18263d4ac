"""The commands that the README and the install page print."""

import re
from pathlib import Path

from lab import Failure

ROOT = Path(__file__).resolve().parents[3]
README = ROOT / "README.md"
INSTALL = ROOT / "docs/start/install.md"


def blocks(text: str) -> list[list[str]]:
    return [block.splitlines() for block in re.findall(r"^```sh\n(.*?)^```", text, re.MULTILINE | re.DOTALL)]


def install_block(words: str) -> list[str]:
    """The one block of the install page that has these words."""
    found = [block for block in blocks(INSTALL.read_text()) if words in "\n".join(block)]
    if len(found) != 1:
        raise Failure(f"{INSTALL} has {len(found)} blocks with {words!r}, and the trial expects one")
    return found[0]


class Pages:
    """All commands of the trial. They are read at its start, so that a changed page does not fail it after the build."""

    def __init__(self) -> None:
        [first_command], [self.tests], self.first_answer, *examples = blocks(README.read_text())
        self.build, self.up = first_command.split(" && ")
        self.examples = [line for block in examples for line in block]
        self.example_packages = install_block("uidmap")
        self.build_packages = install_block("gcc")
        [self.build_from_url] = install_block("--git")
        self.script = install_block("install.sh")
        self.deb = install_block(".deb")
        self.checks = install_block("coracle doctor")
