#!/usr/bin/env python3
"""The command for other projects' suites accepts exactly the failures in its list."""

import json
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

from etcd_robustness import is_inconclusive
from expectations import FAILED, PASSED, SKIPPED, read_expected, surprises


class Expectations(unittest.TestCase):
    def test_only_listed_tests_may_fail(self):
        results = {"a": PASSED, "b": FAILED, "c": SKIPPED}
        self.assertEqual(surprises(results, {"b"}), [])
        self.assertEqual(surprises(results, set()), ["b: failed"])

    def test_a_listed_test_must_run_and_fail(self):
        found = surprises({"a": PASSED, "b": SKIPPED}, {"a", "b", "c"})
        self.assertEqual([line.split(",")[0] for line in found], ["a: passed", "b: skipped", "c: did not run"])

    def test_a_suite_that_runs_nothing_fails(self):
        self.assertEqual(surprises({"a": SKIPPED}, set()), ["no test has passed"])

    def test_an_entry_needs_a_known_suite_and_a_reason(self):
        self.assertEqual(read_expected("# comment\n\none a/b on purpose\n", ("one", "two")), {"one": {"a/b"}, "two": set()})
        for line in ("one a/b", "three a/b on purpose"):
            self.assertRaises(ValueError, read_expected, line, ("one", "two"))


class Robustness(unittest.TestCase):
    def test_only_a_scenario_without_a_verdict_is_repeated(self):
        late = "main_test.go:183: latest revision at the end of the test between nodes should be the same. Want 516, get {}"
        few, wrong = "traffic.go:1: Requiring minimal 100 qps", "main_test.go:120: linearization: illegal"
        for lines, is_repeated in (([], False), ([few], True), ([late.format(517)], True), ([late.format(99)], False), ([wrong], False),
                                   ([few, wrong], False), ([late.format(517), wrong], False)):
            output = "\n".join(json.dumps({"Test": "one", "Output": f"{line}\n"}) for line in lines)
            self.assertEqual(is_inconclusive("one", output), is_repeated, lines)


if __name__ == "__main__":
    unittest.main(verbosity=2)
