"""Tests of the plan."""

import re
import unittest
from pathlib import Path

from .plan import deck, name_of, plan
from .shapes import SHAPES

README = Path(__file__).with_name("README.md")


class Plan(unittest.TestCase):
    def test_the_seed_decides_and_a_longer_walk_begins_alike(self) -> None:
        steps = deck(SHAPES["single"])
        short = plan(steps, "1", 70)
        self.assertEqual(len(short), 70)
        self.assertEqual(plan(steps, "1", 1000)[:70], short)
        self.assertNotEqual(plan(steps, "2", 70), short)

    def test_a_round_has_every_step(self) -> None:
        for steps in map(deck, SHAPES.values()):
            self.assertCountEqual(plan(steps, "1", len(steps)), steps)

    def test_the_readme_lists_the_steps(self) -> None:
        section = README.read_text().split("## Steps")[1].split("\n## ")[0]
        first_column = "".join(re.findall(r"^\|([^|]*)", section, re.MULTILINE))
        names = {name_of(step) for shape in SHAPES.values() for step in deck(shape)}
        self.assertEqual(set(re.findall(r"`(.*?)`", first_column)), names)
