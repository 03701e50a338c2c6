"""The generator of the twin test's scenarios."""

import itertools
import os
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))

import application
import calls
import meanwhile
from scenarios import CALLS, CLIENTS, GRPC_CLIENTS, MEANWHILE, PACES, batches, scenario

MANY = [scenario(seed) for seed in range(2000)]


def values(seeds, dimension):
    return {value for seed in seeds for name, value in scenario(seed).dimensions() if name == dimension}


class Generator(unittest.TestCase):
    def test_a_seed_means_the_same_alone_and_in_another_process(self):
        for seed in (7, 1234):
            printed = subprocess.check_output([sys.executable, "-B", Path(__file__).with_name("twin.py"), "--print", "--seed", str(seed)],
                                              env=os.environ | {"PYTHONHASHSEED": str(seed)}, text=True)
            self.assertEqual(printed, f"{seed}: {MANY[seed]}\n")

    def test_batches_have_each_seed_once_and_one_situation(self):
        found = batches([*range(15, 70), 15])
        self.assertEqual(sum(found, []), list(range(15, 70)))
        self.assertEqual([len({scenario(seed).situation for seed in batch}) for batch in found], [1] * 4)

    def test_300_seeds_have_every_procedure(self):
        for first in (0, 1013):
            self.assertEqual(values(range(first, first + 300), "meanwhile"), set(MEANWHILE))

    def test_the_sample_of_ci_has_every_client_call_and_pace_and_a_low_disk(self):
        sample, both = range(60), ("False", "True")
        self.assertIn(f"ARGUMENTS --seeds {len(sample)} ", Path(__file__).with_name("CMakeLists.txt").read_text())
        for dimension, expected in {"client": CLIENTS, "call": CALLS, "pace": PACES, "tls": both, "login": both}.items():
            self.assertEqual(values(sample, dimension), set(expected))
        self.assertIn("low-disk-delete", values(sample, "meanwhile"))

    def test_each_client_meets_all_calls_and_paces_that_its_protocol_has(self):
        found = {(one.client, value) for one in MANY for value in (one.pace, *one.calls)}
        impossible = itertools.product(set(CLIENTS) - set(GRPC_CLIENTS), ("pings", "range-stream", "many-range-streams"))
        self.assertEqual(found, set(itertools.product(CLIENTS, CALLS + PACES)) - set(impossible))

    def test_each_scenario_has_a_call_with_an_outcome_and_the_settings_for_its_procedure(self):
        for one in MANY:
            self.assertEqual(len(set(one.calls)), len(one.calls))
            self.assertGreater(len(one.calls), one.pace == "never-read")
            self.assertLessEqual(MEANWHILE[one.situation.meanwhile].items(), vars(one.situation).items())

    def test_every_name_is_implemented(self):
        self.assertEqual((set(calls.BY_NAME), set(application.CLIENTS)), (set(CALLS), set(CLIENTS)))
        self.assertTrue(all(callable(meanwhile.procedure(name)) for name in MEANWHILE))


if __name__ == "__main__":
    unittest.main()
