#!/usr/bin/python3
"""A failure of the last release's tests is only accepted with its reason."""

import unittest

from previous_tests import ENTRIES, complaints, read_entries, releases

OUTPUT = """F.E
FAIL: test_one (__main__.Keys.test_one) (key='a')
ERROR: setUpClass (__main__.Leases)
FAILED (failures=1, errors=1)
"""
BOTH = "cli Keys.test_one row: asks for `--history`\ncli Leases internal: reads a private file\n"
ROWS = "| 0.5.0 | a restore asks for `--history` |"


def judge(outputs, entries, rows=ROWS):
    return complaints(outputs, read_entries(entries), rows)


class Complaints(unittest.TestCase):
    def test_failures_with_a_row_or_an_internal_reason_are_accepted(self):
        self.assertEqual(judge({"cli": OUTPUT, "ids": None}, BOTH), [])

    def test_each_failure_needs_its_own_entry(self):
        self.assertEqual(judge({"cli": OUTPUT}, BOTH.splitlines()[0]), ["cli Leases: fails, and has no entry"])
        self.assertEqual(judge({"cli": OUTPUT, "chaos": ""}, BOTH), ["chaos -: fails, and has no entry"])

    def test_the_row_must_exist(self):
        self.assertEqual(judge({"cli": OUTPUT}, BOTH, ""), ["cli Keys.test_one: the table in the release notes has no such row"])

    def test_an_entry_must_go_when_its_test_passes(self):
        self.assertEqual(len(judge({"cli": None}, BOTH)), 2)
        self.assertEqual(judge({"ids": None}, BOTH), [])

    def test_a_race_may_end_either_way(self):
        for output in (None, ""):
            self.assertEqual(judge({"cli": output}, "cli - race: it does not wait"), [])

    def test_an_entry_without_a_reason_is_refused(self):
        with self.assertRaisesRegex(ValueError, "neither a row, an internal detail nor a race"):
            read_entries("cli Keys.test_one flaky")

    def test_the_real_entries_have_their_rows(self):
        self.assertEqual(judge({}, ENTRIES.read_text(), releases.changed_results()), [])


if __name__ == "__main__":
    unittest.main()
