#!/usr/bin/env python3
"""The figures of the table `outages` follow from what its clients have observed."""

import io
import unittest
from contextlib import redirect_stdout

import outages
from outage_records import (
    BACK,
    ELECTIONS,
    FAILED,
    LATE,
    LOST,
    NO_LEADER,
    SLOW,
    SLOWEST,
    STALE,
    Record,
    Timeline,
    figures,
    staleness,
)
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
    def test_calls_count_from_the_first_moment_and_after_the_fault_but_slow_commands_only_during_it(self):
        records = [Record("call", "go put", 99.9, 104.9, "under way"), Record("call", "command put", 101, 104),
                   Record("call", "go put", 90, 95, "before"), Record("call", "go get", 104, 104.5), Record("ended", "go watch 3", 0, 104),
                   Record("call", "go put", 103, 108, "timeout"), Record("call", "go get", 117, 122, "timeout"),
                   Record("call", "command get", 104, 106), Record("call", "command get", 115.5, 119.5),
                   Record("lost", "go lock 1", 0, 110), Record("lost", "go lock 1", 0, 119, "its key is gone"),
                   Record("lost", "kube-scheduler", 0, 112), Record("held", "go lock 2", 0, 90),
                   *events("go watch 1", *prompt(99, 118)), *events("go watch 2", *prompt(99, 100), *prompt(104, 118))]
        self.assertEqual(figures(records, TIMES, 5),
                         {FAILED: 3, LATE: 2, SLOW: 6, LOST: 2, NO_LEADER: 1, STALE: 4, SLOWEST: 3, BACK: 1, ELECTIONS: 5})

    def test_the_targets_depend_on_the_fault(self):
        found = {FAILED: 3, LATE: 1, LOST: 0, STALE: 5, SLOWEST: 2, BACK: 30}
        for case, further in ((Case("leader", "hung disk", "plain"), []), (outages.QUORUM_CASES[0], []),
                              (Case("leader", "cut off", "plain"), ["stale watch: 5, target 1.5"]),
                              (Case("leader", "vanished", "plain"), ["slowest command: 2, target 0.3"])):
            self.assertEqual(outages.missed_targets(case, found), [f"{LATE}: 1, target 0", *further])


class Table(unittest.TestCase):
    def test_kubernetes_only_runs_on_request(self):
        for kubernetes, last in ((False, "five members"), (True, "Kubernetes")):
            self.assertEqual(outages.chosen(("leader, cut off, *",), Options(kubernetes=kubernetes))[-1], Case("leader", "cut off", last))

    def test_all_cases_without_a_quorum_run_side_by_side(self):
        cases = outages.chosen(("leader, *, plain", "quorum, *"), Options())
        self.assertEqual([len(group) for group in outages.groups(cases, 4)], [4, 4, 1, 12])

    def test_a_row_has_kvd_before_etcd_in_each_column(self):
        values = {Case("leader", "cut off", "five members"):
                  ((0, 111), (3, 140), (0, 2), (2.04, 21.26), (0.0123, 5.15), (0.581, 6.2), (1, 2)),
                  Case("quorum", "lost for 5 s", "one endpoint"): ((0, 2), (0, 0), (3, 3), (0.5, 4.04), (1, 1))}
        with redirect_stdout(io.StringIO()) as printed:
            outages.show([Result("outages", f"{case}: {name}", unit, *pair)
                          for case, pairs in values.items() for (name, unit), pair in zip(case.columns.items(), pairs, strict=True)])
        self.assertEqual([table.splitlines()[2:] for table in printed.getvalue().split("\n\n")], [
            ["| leader | cut off; five members | 0 | 111 | 3 | 140 | 0 | 2 | 2 | 21.3 | 0.012 | 5.2 | 0.58 | 6.2 | 1 | 2 |"],
            ["| lost for 5 s | one endpoint | 0 | 2 | 0 | 0 | 3 | 3 | 0.5 | 4 | 1 | 1 |"]])


if __name__ == "__main__":
    unittest.main()
