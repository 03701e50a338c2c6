#!/usr/bin/env python3
"""The figures of the table `disks` follow from what its clients have observed."""

import io
import unittest
from contextlib import redirect_stdout

import disks
from disk_samples import FAILED, UNITS, Sample, by_minute, figures
from results import Result


class Figures(unittest.TestCase):
    def test_each_kind_has_its_own_percentiles(self):
        puts = [Sample("put", "n1", 0, ms / 1000) for ms in range(200, 0, -1)]
        found = figures([*puts, Sample("get", "n1", 0, 0.5), Sample("compaction", "", 0, 9)])
        self.assertEqual([round(found[f"put, {name}"]) for name in ("p50", "p90", "p99", "max")], [100, 180, 198, 200])
        self.assertEqual((found["get, p50"], found["get, max"], found[FAILED]), (500, 500, 0))

    def test_a_failure_counts_with_its_time(self):
        found = figures([Sample("put", "n1", 0, 0.001), Sample("put", "", 0, 7, "timeout"), Sample("event", "n2", 0, 15, "not arrived")])
        self.assertEqual((found["put, max"], found["event, max"], found[FAILED]), (7000, 15000, 2))

    def test_a_call_belongs_to_the_minute_in_which_it_began(self):
        samples = [Sample("put", "n1", 1059, 2), Sample("put", "", 1061, 0.003, "refused"), Sample("get", "n1", 1120.01, 0.004)]
        self.assertEqual(by_minute(samples, 1000, 120, [(1001, 50), (1059, 40), (1061, 60), (1125, 70)])[2:], [
            "| 1 | 2,000; 2,000; 2,000 | 0; 0; 0 | 0; 0; 0 | 0 | 50 |", "| 2 | 3; 3; 3 | 4; 4; 4 | 0; 0; 0 | 1 | 70 |"])

    def test_a_slow_leader_has_a_higher_limit_and_no_case_may_have_failures(self):
        found = {"put, p90": 10, "put, p99": 40, FAILED: 0}
        self.assertEqual(disks.missed_targets("slow follower", found), ["put, p99: 40, target 30"])
        self.assertEqual(disks.missed_targets("slow leader", found), [])
        self.assertEqual(disks.missed_targets("light load", found | {FAILED: 1}), ["failed calls: 1, target 0"])


class Table(unittest.TestCase):
    def test_a_case_has_a_row_for_kvd_and_one_for_etcd(self):
        saved = [Result("disks", f"slow leader: {name}", unit, at, 100 * at) for at, (name, unit) in enumerate(UNITS.items(), 1)]
        with redirect_stdout(io.StringIO()) as printed:
            disks.show(saved)
        self.assertEqual(printed.getvalue().splitlines()[2:], [
            "| slow leader | kvd | 1; 2; 3; 4 | 5; 6; 7; 8 | 9; 10; 11; 12 | 13 | 14 |",
            "| | etcd | 100; 200; 300; 400 | 500; 600; 700; 800 | 900; 1,000; 1,100; 1,200 | 1,300 | 1,400 |"])


if __name__ == "__main__":
    unittest.main()
