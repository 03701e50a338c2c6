#!/usr/bin/env python3
"""manual.py notices a changed command, and accepts a departure only with its upgrade step and while it is needed."""

import contextlib
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import manual
from departures import Departure, without_upgrade_step

NOTES = """# Notes
| a | b | c |
|---|---|---|
| elsewhere | why | Do this. |
## Breaking changes
| a script now gets | why | what to do |
|---|---|---|
| a refusal of `a \\| b` | why | Add `--force`. |
| no step \\| at all | why | |
## Other changes
| later | why | Do that. |
"""
PAGE = "Text.\n\n    kvctl del a b\n\n```console\n$ kvctl get a\n1\n```\n"
RANGE = Departure("row", "README.md", "del a b", "del a b --range")


class Departures(unittest.TestCase):
    def setUp(self):
        self.today = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.multiple(manual, ROOT=self.today, DEPARTURES=[RANGE], released_manual=self.release))

    @contextlib.contextmanager
    def release(self, departures):
        with tempfile.TemporaryDirectory() as directory:
            (Path(directory) / "README.md").write_text(PAGE)
            manual.apply_steps(departures, Path(directory))
            yield Path(directory)

    def test_only_a_row_of_the_breaking_changes_with_a_step_counts(self):
        lacking = [Departure(row) for row in ("elsewhere", "no step", "later", "what to do", "")]
        self.assertEqual(without_upgrade_step([Departure("a refusal of"), *lacking], NOTES), lacking)

    def test_a_page_differs_if_a_command_or_an_output_does(self):
        for old, new, differs in (("Text", "Prose", False), ("del a b", "del a", True), ("1", "2", True),
                                  ("    kvctl", "    export A=1\n    kvctl", True)):
            (self.today / "README.md").write_text(PAGE.replace(old, new))
            with self.release([]) as released:
                self.assertEqual(bool(manual.differences(released, ["README.md"])), differs, new)

    def test_a_step_must_apply(self):
        with self.assertRaisesRegex(AssertionError, "old text"), self.release([Departure("row", "README.md", "put a", "put b")]):
            pass

    def test_a_step_is_needed_only_if_the_old_command_fails(self):
        strict, tolerant = (manual.Test(f'grep -q "{word}" "$KVD_MANUAL/README.md"', "README.md") for word in ("b --range", "del"))
        (self.today / "README.md").write_text(PAGE.replace(RANGE.old, RANGE.new))
        for tests, chosen, is_needed in (([tolerant, strict], [tolerant, strict], True), ([tolerant], [tolerant], False),
                                         ([tolerant], [], True)):
            with mock.patch.object(manual, "TESTS", dict(enumerate(tests))):
                self.assertEqual(manual.is_needed(RANGE, chosen), is_needed, (tests, chosen))

    def test_a_step_is_not_needed_if_the_manual_of_today_lacks_it(self):
        (self.today / "README.md").write_text(PAGE)
        with mock.patch.object(manual, "TESTS", {"slow": manual.Test("false", "README.md")}):
            self.assertFalse(manual.is_needed(RANGE, []))


if __name__ == "__main__":
    unittest.main()
