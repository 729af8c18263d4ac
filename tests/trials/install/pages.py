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


def readme_packages(*packages: str) -> str:
    """The command that installs packages, all of which the README has to name."""
    if missing := [package for package in packages if f"`{package}`" not in README.read_text()]:
        raise Failure(f"{README} does not name {', '.join(missing)}")
    return f"sudo apt install {' '.join(packages)}"
