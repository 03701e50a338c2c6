#!/usr/bin/env python3
"""The figures of the table `outages` follow from what its clients have observed."""

import io
import unittest
from contextlib import redirect_stdout

import outages
from outage_records import BACK, COLUMNS, FAILED, LOST, SLOWEST, STALE, Record, Timeline, figures, staleness
from outages import Case, Options
from results import Result

TIMES = Timeline(fault=100, settled=103, healed=115, served=116, ended=118)


def events(name, *times):
    """`times`: when each value was written, and when it arrived."""
    return [Record("event", name, written, arrived) for written, arrived in times]


def prompt(first, last):
    return [(second, second) for second in range(first, last + 1)]


class Staleness(unittest.TestCase):
    def test_a_watch_that_resumes_was_stale_since_the_last_value_before_the_gap(self):
        self.assertEqual(staleness(events("watch", *prompt(99, 101), (102, 108), *prompt(108, 118)), TIMES), 7)

    def test_a_watch_that_gets_old_values_without_a_gap_is_stale(self):
        self.assertEqual(staleness(events("watch", *((99 + step / 2, 99 + step) for step in range(20))), TIMES), 10)

    def test_a_watch_that_never_resumes_is_stale_until_the_end(self):
        self.assertEqual(staleness(events("watch", *prompt(98, 99), (100, 130)), TIMES), 19)

    def test_a_gap_before_the_fault_does_not_count(self):
        self.assertEqual(staleness(events("watch", (50, 50), *prompt(99, 118)), TIMES), 1)


class Figures(unittest.TestCase):
    def test_failures_also_count_after_the_fault_but_slow_commands_only_during_it(self):
        records = [Record("call", "go put", 102.9, 107.9, "too early"), Record("call", "command put", 101, 106),
                   Record("call", "go put", 103, 108, "timeout"), Record("call", "go get", 117, 122, "timeout"),
                   Record("call", "command get", 104, 106), Record("call", "command get", 115.5, 119),
                   Record("lost", "go lock 1", 0, 110), Record("lost", "go lock 1", 0, 119, "its key is gone"),
                   Record("lost", "kube-scheduler", 0, 112), Record("held", "go lock 2", 0, 90),
                   *events("go watch 1", *prompt(99, 118)), *events("go watch 2", *prompt(99, 100), *prompt(104, 118))]
        self.assertEqual(figures(records, TIMES), {FAILED: 2, LOST: 2, STALE: 4, SLOWEST: 2, BACK: 1})

    def test_a_slow_command_misses_a_target_only_if_a_machine_has_vanished(self):
        found = {FAILED: 1, LOST: 0, STALE: 5, SLOWEST: 2, BACK: 30}
        self.assertEqual(outages.missed_targets(Case("leader", "cut off", "plain"), found), ["failed calls: 1, target 0"])
        self.assertEqual(outages.missed_targets(Case("leader", "vanished", "plain"), found),
                         ["failed calls: 1, target 0", "slowest command: 2, target 0.3"])


class Table(unittest.TestCase):
    def test_kubernetes_only_runs_on_request(self):
        for kubernetes, last in ((False, "five members"), (True, "Kubernetes")):
            self.assertEqual(outages.chosen(("leader, cut off, *",), Options(kubernetes=kubernetes))[-1], Case("leader", "cut off", last))

    def test_a_row_has_kvd_before_etcd_in_each_column(self):
        values = zip(COLUMNS.items(), ((0, 111), (0, 2), (2.04, 21.26), (0.0123, 5.15), (0.581, 6.2)), strict=True)
        with redirect_stdout(io.StringIO()) as printed:
            outages.show([Result("outages", f"leader, cut off, five members: {name}", unit, *pair) for (name, unit), pair in values])
        self.assertEqual(printed.getvalue().splitlines()[2:],
                         ["| leader | cut off; five members | 0 | 111 | 0 | 2 | 2 | 21.3 | 0.012 | 5.2 | 0.58 | 6.2 |"])


if __name__ == "__main__":
    unittest.main()
