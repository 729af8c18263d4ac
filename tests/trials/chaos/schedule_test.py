"""Tests of the schedule."""

import itertools
import unittest

from .schedule import LONG, REST, Kind, schedule


class Schedule(unittest.TestCase):
    def test_two_minutes_have_each_kind(self) -> None:
        for seed in range(500):
            self.assertEqual({fault.kind for fault in schedule(seed, 120)}, set(Kind), seed)

    def test_the_seed_decides_and_a_longer_run_begins_alike(self) -> None:
        short = schedule(1, 120)
        self.assertEqual(schedule(1, 3600)[: len(short)], short)
        self.assertNotEqual(schedule(2, 120), short)

    def test_faults_do_not_overlap_and_some_are_long(self) -> None:
        faults = schedule(1, 3600)
        for earlier, later in itertools.pairwise(faults):
            self.assertEqual(later.at, earlier.at + earlier.lasts + REST)
        self.assertLessEqual(faults[-1].at + faults[-1].lasts, 3600)
        self.assertIn(LONG, [fault.lasts for fault in faults])
