"""The verdicts of the twin test, and its list of intended differences."""

import contextlib
import io
import itertools
import re
import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))

import data
import judge
from clients.base import CallError, Refused, row
from differences import INTENDED, UNAVOIDABLE
from outcomes import COMPLETE, ERROR, LOST, RANKS, SILENCE, TEST_FAULT, WRONG, Failed, Outcome, observe
from runbooks import runner
from runbooks.catalog import PROCEDURES
from scenarios import MEANWHILE
from twin import Report, testenv

FINE, DENIED = Outcome(COMPLETE), Outcome(ERROR, "etcdserver: permission denied")


def verdict(etcd, kvd):
    return judge.verdict("nothing", "watch", Outcome(etcd), Outcome(kvd))


class Verdicts(unittest.TestCase):
    def test_a_lower_rank_than_that_of_etcd_is_worse(self):
        for etcd, kvd in itertools.combinations((COMPLETE, ERROR, SILENCE, LOST, WRONG), 2):
            self.assertEqual(verdict(etcd, kvd), judge.WORSE)

    def test_a_complete_result_passes(self):
        self.assertEqual([verdict(etcd, COMPLETE) for etcd in RANKS], [judge.SAME] + 4 * [judge.BETTER])

    def test_a_failure_of_both_does_not_pass(self):
        for etcd, kvd in itertools.product(RANKS[1:], repeat=2):
            self.assertNotIn(verdict(etcd, kvd), judge.PASSING)

    def test_a_fault_of_the_test_on_either_side_is_inconclusive(self):
        for kind in (*RANKS, TEST_FAULT):
            self.assertEqual({verdict(kind, TEST_FAULT), verdict(TEST_FAULT, kind)}, {judge.INCONCLUSIVE})

    def test_an_error_is_unavoidable_only_if_etcd_fails_too(self):
        self.assertEqual(judge.verdict("permission-revoked", "small-read", DENIED, DENIED), judge.BOTH_REFUSE)
        self.assertEqual(judge.verdict("permission-revoked", "small-read", FINE, DENIED), judge.WORSE)

    def test_an_intended_difference_covers_only_its_situation_call_and_error(self):
        self.assertEqual(judge.verdict("permission-revoked", "watch", FINE, DENIED), judge.ON_PURPOSE)
        for meanwhile, call, kvd in (("other-permissions", "watch", DENIED), ("permission-revoked", "lease", DENIED),
                                     ("permission-revoked", "watch", Outcome(ERROR, "reset")),
                                     ("permission-revoked", "watch", Outcome(LOST, DENIED.detail))):
            self.assertEqual(judge.verdict(meanwhile, call, FINE, kvd), judge.WORSE)

    def test_only_the_refusal_of_a_new_connection_at_the_limit_is_intended(self):
        refused = Outcome(ERROR, str(Refused("reset")))
        self.assertEqual(judge.verdict("few-descriptors", "connect at the limit", FINE, refused), judge.ON_PURPOSE)
        for call, kvd in (("many clients connect", refused), ("lease", refused), ("connect at the limit", Outcome(ERROR, "reset"))):
            self.assertEqual(judge.verdict("few-descriptors", call, FINE, kvd), judge.WORSE)

    def test_a_seed_fails_unless_both_sides_report_it_and_the_operator(self):
        whole = {"operator": {"step": FINE}, "7": {"watch": FINE}}
        for etcd, kvd, failed in ((whole, whole, set()), ({}, {}, {7}), (whole | {"7": {}}, whole, {7}),
                                  (whole, whole | {"operator": {"step": Outcome(LOST)}}, {7})):
            report = Report(verbose=False)
            with contextlib.redirect_stdout(io.StringIO()):
                report.add([7], {"etcd": etcd, "kvd": kvd})
            self.assertEqual(report.failed, failed)


class Procedures(unittest.TestCase):
    def test_a_refusal_passes_only_with_its_advice_and_if_the_rest_works_on_both_servers(self):
        def steps(defrag=FINE, rest=FINE):
            return {"etcdutl defrag": defrag, "the procedure": rest}

        advised = Outcome(ERROR, "start the member, and run: etcdctl defrag")
        for etcd, kvd, passes in ((steps(), steps(), True), (steps(), steps(advised), True), (steps(), steps(DENIED), False),
                                  (steps(), steps(advised, Outcome(WRONG)), False), (steps(DENIED), steps(advised), False),
                                  (steps(rest=DENIED), steps(), False), ({}, {}, False)):
            self.assertEqual(runner.report("maintenance/defrag-offline", etcd, kvd, False)[0], passes, (etcd, kvd))

    def test_procedures_are_selected_by_name_or_page(self):
        self.assertEqual(runner.select(["proxies", "recovery/restore"]), ["proxies/gateway", "proxies/grpc-proxy", "recovery/restore"])
        self.assertEqual(runner.select([]), list(PROCEDURES))
        self.assertRaises(SystemExit, runner.select, ["proxies", "prox"])


class Outcomes(unittest.TestCase):
    def test_an_unexpected_exception_is_a_fault_of_the_test(self):
        def throw(error):
            raise error

        self.assertEqual([observe(throw, error).kind for error in (CallError(), Failed(LOST), KeyError())], [ERROR, LOST, TEST_FAULT])

    def test_missing_repeated_reordered_and_changed_keys_are_wrong_data(self):
        rows = [row(key.encode(), data.value(key, size), 1) for key, size in data.SMALL.items()]
        self.assertEqual(observe(data.check, rows, data.SMALL), FINE)
        for wrong in (rows[:-1], rows + rows[-1:], rows[::-1], [rows[0]._replace(checksum=0), *rows[1:]]):
            self.assertEqual(observe(data.check, wrong, data.SMALL).kind, WRONG)


class Differences(unittest.TestCase):
    def test_the_guide_has_the_same_differences(self):
        guide = (testenv.ROOT / "man/guides/differences-from-etcd.md").read_text()
        section = guide.split("\n## Where kvd refuses on purpose\n")[1].split("\n## ")[0]
        rows = [line.strip("| ").split(" | ") for line in section.splitlines() if line.startswith("|")][2:]
        self.assertEqual([cells[0] for cells in rows], [one.situation for one in INTENDED])

    def test_each_rule_is_limited_to_procedures_that_exist(self):
        for rule in (*UNAVOIDABLE, *(one.rule for one in INTENDED)):
            covered = [name for name in (*MEANWHILE, *PROCEDURES) if re.fullmatch(rule.meanwhile, name)]
            self.assertTrue(covered and "nothing" not in covered, rule)


if __name__ == "__main__":
    unittest.main()
