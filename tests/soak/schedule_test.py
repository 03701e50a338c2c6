#!/usr/bin/env python3
"""A seed always means the same schedule, and the seeds of continuous integration cover all operations."""

import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))

from known_faults import KNOWN_FAULTS
from mutant import BUG, broken_source, seeds_of_ci
from schedule import OPERATIONS, choose_settings, choose_steps, load_activities

load_activities()
ALL = list(OPERATIONS.values())


class Schedule(unittest.TestCase):
    def test_the_seed_decides(self):
        self.assertEqual((choose_settings(1), choose_steps(1, ALL, 45)), (choose_settings(1), choose_steps(1, ALL, 45)))
        self.assertNotEqual(choose_steps(1, ALL, 45), choose_steps(2, ALL, 45))

    def test_an_operation_that_is_left_out_does_not_move_the_others(self):
        steps = choose_steps(1, ALL, 45)
        without = choose_steps(1, [one for one in ALL if one.name != steps[0].name], 45)
        self.assertEqual(without, [step for step in steps if step.name != steps[0].name])

    def test_chosen_operations_are_never_omitted(self):
        for seed in range(20):
            self.assertEqual({step.name for step in choose_steps(seed, ALL, 5, omits=False)}, OPERATIONS.keys())

    def test_the_fixed_seeds_have_every_operation(self):
        seeds, seconds = seeds_of_ci()
        names = {step.name for seed in seeds for step in choose_steps(seed, ALL, seconds)}
        self.assertEqual(OPERATIONS.keys() - names, set())

    def test_nothing_excuses_a_lost_write_in_most_seeds(self):
        for seeds, seconds in (seeds_of_ci(), (range(200), 45)):
            reverting = [seed for seed in seeds if any(OPERATIONS[step.name].reverts for step in choose_steps(seed, ALL, seconds))]
            self.assertLess(len(reverting), len(seeds) / 3)

    def test_the_mutant_fits_the_sources(self):
        self.assertIn(BUG, broken_source())

    def test_known_faults_name_operations(self):
        self.assertEqual({name for fault in KNOWN_FAULTS for name in fault.provoked_by} - OPERATIONS.keys(), set())


if __name__ == "__main__":
    unittest.main()
