#!/usr/bin/env python3
"""The comparison notices each kind of difference, and only ignores what is random. Each exception has its row in the manual."""

import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(Path(__file__).resolve().parent / "command_lines"))

import exceptions
from comparison import Comparison, Finding, lacks_warning
from invocations import Invocation

FACTS = {"cluster": "1111aaaa1111aaaa", "member": "2222bbbb2222bbbb", "learner": "3333cccc3333cccc"}
SEEN = {"exit": 0, "output": "", "errors": "", "warns": False, "store": [{}, {}], "files": {}}
GET = Invocation(1, "etcdctl", "get", ["get", "a"])


def differences(aspect, expected, actual):
    return Comparison(FACTS).aspects_that_differ(GET, SEEN | {aspect: expected}, SEEN | {aspect: actual})


class Comparisons(unittest.TestCase):
    def test_differences_are_noticed(self):
        for aspect, expected, actual in (
                ("exit", 0, 64), ("output", "a\n1\n", "a\n2\n"), ("output", "OK\n", "OK\nmore\n"), ("output", '{"a":1,"b":2}', '{"a":1}'),
                ("output", '{"a":1}', '{"a":"1"}'), ("output", '{"a":[1]}', '{"a":[1,2]}'), ("output", FACTS["member"], FACTS["cluster"]),
                ("output", "lease 4d5765fc71500b11", "lease 5573035129371659025"), ("store", [{}, {}], [{"keys": []}, {}]),
                ("store", [{"leases": [("60", "7")]}, {}], [{"leases": [("61", "7")]}, {}]), ("files", {"new": "text"}, {}),
                ("files", {"new": "a=1"}, {"new": "a=2"}), ("files", {}, {"saved.snap": "deleted"})):
            self.assertEqual(differences(aspect, expected, actual), [aspect], (expected, actual))

    def test_new_keys_random_ids_times_and_warnings_are_no_differences(self):
        for aspect, expected, actual in (
                ("output", '{"a":{"b":1}}', '{"c":2,"a":{"b":1,"d":3}}'), ("output", "lease 4d5765fc71500b11", "lease 0a5765fc71500b12"),
                ("output", "at 2026-12-30T02:00:01Z", "at 2026-12-31T03:00:02.5Z"), ("errors", "", "warning: x")):
            self.assertEqual(differences(aspect, expected, actual), [], (expected, actual))

    def test_only_named_measurements_are_masked(self):
        def is_same(command, expected, actual):
            return Comparison(FACTS).has_same_output(Invocation(1, "etcdctl", command, command.split()), expected, actual)

        status = "127.0.0.1:2379, 2222bbbb2222bbbb, 3.7.1, 3.7.0, 4.8 kB, 23 B, 100%, 2.1 GB, true, false, 2, 5, 5, , , false"
        for command, text, measured, stored in (
                ("snapshot status", '{"totalKey":2,"totalSize":544}', {}, {":2": ":0", "544": "545"}),
                ("endpoint status", status, {"4.8 kB": "980 B", "2, 5, 5": "3, 7, 7"}, {"2379": "2380", "3.7.1": "3.6.1", "true": "false"}),
                ("endpoint status", '{"dbSize":10,"dbSizeQuota":20,"revision":3}', {":10": ":11"}, {":20": ":21", ":3": ":4"})):
            for old, new in (measured | stored).items():
                self.assertEqual(is_same(command, text, text.replace(old, new)), old in measured, (text, old, new))

    def test_the_events_of_a_watch_may_gain_keys_between_the_lines_of_its_command(self):
        watch, comparison = Invocation(1, "etcdctl", "watch", ["watch", "a", "--", "echo", "ran"]), Comparison(FACTS)
        self.assertTrue(comparison.has_same_output(watch, '{"a":1}\nran\n', '{"a":1,"b":2}\nran\n'))
        for actual in ('{"a":2}\nran\n', '{"a":1}\nrun\n', '{"a":1}\n', '{"a":1}\nran'):
            self.assertFalse(comparison.has_same_output(watch, '{"a":1}\nran\n', actual), actual)

    def test_no_exception_excuses_a_refusal_of_what_worked_or_another_code_for_an_error_of_the_server(self):
        failed = SEEN | {"exit": 1, "errors": "Error: etcdserver: permission denied"}
        for expected, actual in ((SEEN, SEEN | {"exit": 128, "errors": "Error: no"}), (failed, failed | {"exit": 2}), (failed, SEEN),
                                 (SEEN | {"exit": 128}, SEEN | {"exit": 64})):
            finding = Finding(GET, "exit", expected, actual, Comparison(FACTS))
            self.assertEqual([one.row for one in exceptions.KNOWN if one.applies(finding)], [], finding)

    def test_silence_is_noticed_where_etcdctl_warns_or_refuses_a_change(self):
        warned, refused, changed = SEEN | {"warns": True}, SEEN | {"exit": 128}, SEEN | {"store": [{"keys": []}, {}]}
        for of_etcdctl, ours, is_lacking in ((warned, SEEN, True), (refused, changed, True), (warned, warned, False),
                                             (SEEN, changed, False), (refused, changed | {"warns": True}, False),
                                             (refused, SEEN | {"exit": 64}, False), (changed | {"exit": 4}, changed, False)):
            self.assertEqual(lacks_warning(of_etcdctl, ours), is_lacking, (of_etcdctl, ours))

    def test_each_exception_has_its_row(self):
        self.assertEqual(exceptions.rows_that_are_missing(), [])


if __name__ == "__main__":
    unittest.main()
