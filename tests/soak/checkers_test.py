#!/usr/bin/env python3
"""Each checker accepts a good record, and reports each kind of fault that is put into it."""

import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))

from api import kv_pb2
from checkers.lists import check_sorted
from checkers.losses import before_fork, check_losses, lost_writes
from checkers.permissions import Account, check_attempt
from checkers.record import check_calls, check_end, check_leases, check_lock, check_lock_calls, check_revision, difference, revisions_at
from checkers.reports import check_doctor, check_hashes
from checkers.watches import Stream, check_watches
from findings import Finding, classify, unexplained
from history import EVERYTHING, Call, Lease, LockCall, Record, Reversion, Row, fingerprint, only
from known_faults import KnownFault
from watch_stream import WatchResponse

A_OLD, A_NEW, B_NEW = Row(b"a1", 2, 2, 1), Row(b"a2", 2, 3, 2), Row(b"b1", 3, 3, 1)


def kinds(faults) -> set:
    return {kind for kind, _ in faults}


class RecordTest(unittest.TestCase):
    """Revision 2 is a put, 3 a transaction, and 4 a deletion."""

    def setUp(self):
        self.put = Call(1, {b"a": b"a1"}, done=2, revision=2)
        self.swap = Call(3, {b"a": b"a2", b"b": b"b1"}, condition=(b"a", 2), done=4, revision=3)
        self.delete = Call(5, deletes=only(b"b"), done=6, revision=4, deleted=1)
        self.record = Record(calls=[self.put, self.swap, self.delete])
        for now, changes in ((2, {b"a": A_OLD}), (4, {b"a": A_NEW, b"b": B_NEW}), (6, {b"b": None})):
            self.append(changes, now)

    def append(self, changes: dict, now: float = 9) -> None:
        self.record.history.append(changes, now)

    def faults(self, *calls) -> set:
        self.record.calls += calls
        return kinds(check_calls(self.record))


def read(rows: dict, revision: int, **more) -> Call:
    return Call(7, reads=EVERYTHING, done=8, revision=revision, rows=rows, **more)


class Calls(RecordTest):
    def test_a_good_record_has_no_faults(self):
        reads = read({b"a": A_NEW}, 4), read({b"a": A_OLD}, 4, at=2), read({b"a": A_OLD}, 2, is_serializable=True)
        self.assertEqual(self.faults(*reads), set())

    def test_a_call_without_a_response_may_or_may_not_be_applied(self):
        self.swap.done = self.delete.done = None
        self.assertEqual(self.faults(Call(7, {b"a": b"a3"}), Call(7, deletes=EVERYTHING)), set())

    def test_a_lost_write(self):
        self.assertIn("lost", self.faults(Call(3, {b"c": b"c1"}, done=4, revision=3)))

    def test_a_write_beyond_the_end_of_the_history(self):
        self.assertEqual(kinds(check_end(self.record)), set())
        self.record.calls.append(Call(7, {b"c": b"c1"}, done=8, revision=5))
        self.assertEqual(kinds(check_end(self.record)), {"lost"})

    def test_a_write_at_another_revision_than_acknowledged(self):
        self.put.revision = 3
        self.assertIn("lost", self.faults())

    def test_two_writes_with_the_same_revision(self):
        self.append({b"c": Row(b"c1", 5, 5, 1), b"d": Row(b"d1", 5, 5, 1)})
        self.assertEqual(self.faults(Call(7, {b"c": b"c1"}), Call(7, {b"d": b"d1"})), {"not-atomic"})

    def test_a_transaction_that_was_applied_in_part(self):
        self.swap.puts[b"c"] = b"c1"
        self.assertEqual(self.faults(), {"lost"})
        self.swap.done = None
        self.assertEqual(self.faults(), {"not-atomic"})

    def test_a_value_that_nobody_wrote(self):
        self.append({b"c": Row(b"c1", 5, 5, 1)})
        self.assertEqual(self.faults(), {"invented"})

    def test_a_deletion_that_nobody_asked_for(self):
        self.append({b"a": None})
        self.assertEqual(self.faults(), {"invented"})

    def test_a_write_that_was_applied_twice(self):
        self.append({b"a": Row(b"a1", 2, 5, 3)})
        self.assertEqual(self.faults(), {"twice"})

    def test_a_write_that_was_refused(self):
        self.put.done, self.put.is_refused = None, True
        self.assertEqual(self.faults(), {"refused-yet-written"})

    def test_a_condition_that_was_judged_wrongly(self):
        self.assertEqual(self.faults(Call(7, {b"a": b"a3"}, condition=(b"a", 3), done=8, revision=4, succeeded=False)), {"condition"})
        self.record.calls.pop()
        self.swap.condition = (b"a", 0)
        self.assertEqual(self.faults(), {"condition"})

    def test_a_deleted_key_that_is_back(self):
        self.assertEqual(self.faults(read({b"a": A_NEW, b"b": B_NEW}, 4)), {"misread"})

    def test_a_deletion_that_misses_a_key(self):
        self.assertEqual(self.faults(Call(7, deletes=only(b"a"), done=8, revision=4)), {"misread"})

    def test_a_read_of_a_value_that_was_not_there(self):
        self.assertEqual(self.faults(read({b"a": A_NEW._replace(value=b"other")}, 4)), {"misread"})

    def test_an_old_value_under_the_newest_revision(self):
        self.assertEqual(self.faults(read({b"a": A_OLD}, 4)), {"misread"})

    def test_a_key_that_is_missing_after_its_write(self):
        self.assertEqual(self.faults(read({}, 4)), {"misread"})

    def test_a_write_with_the_revision_of_an_earlier_read(self):
        self.assertEqual(self.faults(Call(0, reads=EVERYTHING, done=0.5, revision=2, rows={b"a": A_OLD})), {"stale"})

    def test_a_stale_read(self):
        self.assertEqual(self.faults(read({b"a": A_OLD}, 2)), {"stale"})

    def test_a_write_that_took_effect_before_its_request(self):
        self.put.asked, self.put.done = 7, None
        self.assertEqual(self.faults(), {"stale"})

    def test_a_read_from_a_member_without_a_state(self):
        self.record.began, self.record.first_revision = 2.5, 2
        self.assertEqual(self.faults(read({}, 1, is_serializable=True)), {"no-state"})

    def test_revisions_must_continue_the_history(self):
        history = self.record.history
        self.assertEqual(kinds(check_revision(history, 5, {b"a": None, b"b": Row(b"b2", 5, 5, 1)})), set())
        self.assertEqual(kinds(check_revision(history, 6, {b"a": None})), {"watch"})
        for changes in ({b"b": None}, {b"a": Row(b"a3", 2, 5, 2)}, {b"a": Row(b"a3", 2, 5, 4)}, {b"a": Row(b"a3", 5, 5, 1)},
                        {b"b": Row(b"b2", 3, 5, 2)}):
            self.assertEqual(kinds(check_revision(history, 5, changes)), {"forked"})

    def test_a_restored_state_is_compared_in_every_byte(self):
        state = self.record.history.state(EVERYTHING, 3)
        self.assertEqual(difference({b"a": A_NEW, b"b": B_NEW}, state), "")
        for wrong in ({b"a": A_NEW}, {b"a": A_OLD, b"b": B_NEW}, {b"a": A_NEW, b"b": B_NEW, b"c": B_NEW}):
            self.assertIn("1 keys differ", difference(wrong, state))
        self.assertNotEqual(fingerprint(bytes(500) + b"x"), fingerprint(bytes(500) + b"y"))

    def test_the_revisions_of_a_time(self):
        self.assertEqual([revisions_at(self.record, moment) for moment in (2.5, 3.5)], [range(2, 3), range(2, 4)])


class Retries(RecordTest):
    """A call stands for all its attempts, and has the answer to the last. The earlier ones were refused."""

    def test_a_refused_attempt_is_applied_before_the_one_that_succeeds(self):
        self.append({b"c": Row(b"c1", 5, 5, 1)})
        self.append({b"c": Row(b"c1", 5, 6, 2)})
        self.assertEqual(self.faults(Call(7, {b"c": b"c1"}, done=8, revision=6)), {"twice"})

    def test_a_refused_attempt_is_applied_as_well_as_one_without_a_response(self):
        self.append({b"c": Row(b"c1", 5, 5, 1)})
        self.assertEqual(self.faults(Call(7, {b"c": b"c1"})), set())
        self.append({b"c": Row(b"c1", 5, 6, 2)})
        self.assertEqual(self.faults(), {"twice"})

    def test_a_refused_attempt_makes_the_condition_of_the_next_one_fail(self):
        self.swap.succeeded = False
        self.assertEqual(self.faults(), {"refused-yet-written"})

    def test_a_write_whose_attempts_were_all_refused(self):
        self.assertEqual(self.faults(Call(7, {b"c": b"c1"}, is_refused=True), Call(7, deletes=only(b"a"), is_refused=True)), set())
        self.append({b"c": Row(b"c1", 5, 5, 1)})
        self.assertEqual(self.faults(), {"refused-yet-written"})
        self.append({b"a": None})
        self.assertEqual(self.faults(), {"refused-yet-written", "invented"})

    def faults_of_lock(self, admitted: int) -> set:
        self.record.locks = [LockCall(b"lock/1", admitted)]
        return kinds(check_lock_calls(self.record))

    def test_a_lock_that_has_begun_in_a_refused_attempt(self):
        self.assertEqual(self.faults_of_lock(0) | self.faults_of_lock(1), set())
        self.append({b"lock/1": Row(b"", 5, 5, 1, lease=1)})
        self.append({b"lock/1": None})
        self.assertEqual((self.faults_of_lock(0), self.faults_of_lock(1)), ({"refused-yet-written"}, set()))
        self.append({b"lock/1": Row(b"", 7, 7, 1, lease=1)})
        self.assertEqual((self.faults_of_lock(1), self.faults_of_lock(2)), ({"twice"}, set()))


class Losses(RecordTest):
    def is_excused(self, *reversions) -> bool:
        self.record.reversions = list(reversions)
        return not list(check_losses(self.record))

    def test_writes_that_were_overwritten_or_deleted_are_not_lost(self):
        self.record.survivors = read({b"a": A_NEW}, 4)
        self.assertEqual(lost_writes(self.record), [])

    def test_only_writes_between_the_copy_and_its_start_can_be_forgotten(self):
        self.record.calls.append(Call(7, {b"c": b"c1"}, done=8, revision=3))
        self.assertTrue(self.is_excused(Reversion(2.5, 2, ended=6.5)))
        self.assertEqual(lost_writes(self.record), [self.swap, self.delete])
        self.assertFalse(self.is_excused())
        self.assertFalse(self.is_excused(Reversion(4.5, 3, ended=6.5)), "the copy has the transaction")
        self.assertFalse(self.is_excused(Reversion(2.5, 2, ended=4.5)), "the deletion came later")

    def test_a_forgotten_write_does_not_excuse_another(self):
        self.record.survivors = read({b"a": A_OLD}, 9)
        self.assertTrue(self.is_excused(Reversion(2.5, 2, ended=4.5)))
        self.assertEqual(lost_writes(self.record), [self.swap])
        self.record.calls.append(Call(6, {b"cold/1": b"c1"}, done=7, revision=5))
        self.assertFalse(self.is_excused(Reversion(2.5, 2, ended=4.5)))

    def test_the_last_writes_are_lost(self):
        self.record.survivors = read({b"a": A_NEW, b"b": B_NEW}, 3)
        self.assertEqual(lost_writes(self.record), [self.delete])

    def test_concurrent_writes_with_one_revision(self):
        self.record.calls.append(other := Call(3, {b"c": b"c1"}, done=4, revision=3))
        self.assertEqual(lost_writes(self.record), [other])

    def test_the_record_before_a_fork_is_still_checked(self):
        self.record.calls.append(read({}, 3, is_serializable=True))
        self.assertEqual(kinds(check_calls(before_fork(self.record, 2))), set())
        self.assertEqual(kinds(check_calls(before_fork(self.record, 3))), {"misread"})


class SortedLists(unittest.TestCase):
    A, B = (b"a", A_NEW), (b"b", B_NEW)

    def is_accepted(self, rows, target="VERSION", order="ASCEND", limit=0, count=2, more=False) -> bool:
        return not list(check_sorted(rows, count, more, dict((self.A, self.B)), target, order, limit))

    def test_good_lists(self):
        self.assertTrue(self.is_accepted([self.B, self.A]))
        self.assertTrue(self.is_accepted([self.B], "KEY", "DESCEND", limit=1, more=True))
        self.assertTrue(self.is_accepted([self.A, self.B], "MOD") and self.is_accepted([self.B, self.A], "MOD"))

    def test_wrong_order_keys_and_counts(self):
        self.assertFalse(self.is_accepted([self.A, self.B]))
        self.assertFalse(self.is_accepted([self.A], limit=1, more=True))
        self.assertFalse(self.is_accepted([self.A, self.A], "MOD"))
        self.assertFalse(self.is_accepted([(b"a", A_OLD), self.B], "KEY"))
        self.assertFalse(self.is_accepted([self.B], limit=1))
        self.assertFalse(self.is_accepted([self.B, self.A], count=3))


class Leases(RecordTest):
    def faults_of(self, **lease) -> set:
        self.record.leases = [Lease(b"b", **lease)]
        return kinds(check_leases(self.record))

    def test_a_lease_ends_after_its_time_or_its_revocation(self):
        self.assertEqual(self.faults_of(ttl=2, renewed=3) | self.faults_of(ttl=9, renewed=3, revoked=5), set())

    def test_a_lease_that_ends_early(self):
        self.assertEqual(self.faults_of(ttl=4, renewed=3), {"lease"})
        self.assertEqual(self.faults_of(ttl=4, renewed=3, revoked=7), {"lease"})

    def test_a_lock_with_two_holders(self):
        self.assertEqual(kinds(check_lock(b"a", {b"a": A_NEW, b"b": B_NEW})), set())
        self.assertEqual(kinds(check_lock(b"b", {b"a": A_NEW, b"b": B_NEW})), {"lock"})


def response(revision: int, value: bytes, before: bytes | None = None) -> WatchResponse:
    previous = None if before is None else {"value": before}
    return WatchResponse(revision=revision, events=(kv_pb2.Event(kv={"key": b"a", "value": value, "mod_revision": revision},
                                                                 prev_kv=previous),))


class Watches(RecordTest):
    FIRST, SECOND, PROGRESS = response(2, b"a1"), response(3, b"a2", b"a1"), WatchResponse(revision=4)

    def is_accepted(self, *answers, compacted: int = 0) -> bool:
        self.record.streams = [Stream("n1", 2, list(answers), only(b"a"), compacted)]
        return not list(check_watches(self.record))

    def test_a_good_watch(self):
        self.assertTrue(self.is_accepted(self.FIRST, self.SECOND, self.PROGRESS))

    def test_missing_repeated_and_wrong_events(self):
        self.assertFalse(self.is_accepted(self.SECOND))
        self.assertFalse(self.is_accepted(self.FIRST, self.PROGRESS))
        self.assertFalse(self.is_accepted(self.FIRST, self.FIRST, self.SECOND))
        self.assertFalse(self.is_accepted(self.FIRST, response(3, b"other", b"a1")))

    def test_an_event_from_before_the_start(self):
        self.record.streams = [Stream("n1", 3, [self.FIRST], only(b"a"))]
        self.assertEqual(kinds(check_watches(self.record)), {"watch"})

    def test_an_event_beyond_the_end_of_the_history(self):
        self.record.streams = [Stream("n1", 5, [response(5, b"a3", b"a2")], only(b"a"))]
        self.assertEqual(kinds(check_end(self.record)), {"watch"})

    def test_only_a_compaction_excuses_a_missing_previous_value(self):
        self.assertFalse(self.is_accepted(self.FIRST, response(3, b"a2"), compacted=2))
        self.assertTrue(self.is_accepted(self.FIRST, response(3, b"a2"), compacted=3))


class Reports(unittest.TestCase):
    def test_permissions(self):
        account = Account("u", states=[(0, False), (10, None), (12, True)])
        for key, asked, ended, allowed in ((account.shared, 1, 2, {False}), (account.shared, 9, 11, {False, True}),
                                           (account.shared, 13, 14, {True}), (account.own, 1, 2, {True}), (b"never", 9, 11, {False})):
            accepted = {is_written for is_written in (False, True) if not kinds(check_attempt(account, key, asked, ended, is_written))}
            self.assertEqual(accepted, allowed, (key, asked))

    def test_doctor(self):
        clean, warns, fails = (f"3 members checked: {counts}" for counts in ("0 errors, 0 warnings", "0 errors, 1 warning", "1 error"))
        self.assertEqual(kinds(check_doctor(0, clean, [])) | kinds(check_doctor(1, fails, [("n1", "is down")])), set())
        self.assertEqual(kinds(check_doctor(0, clean, [("n1", "is cut off")])), {"doctor"})
        self.assertEqual(kinds(check_doctor(1, warns, [("n1", "is down")])), {"doctor"})

    def test_hashes(self):
        self.assertEqual(kinds(check_hashes(9, {"n1": (2, 70), "n2": (2, 70), "n3": (5, 71)})), set())
        self.assertEqual(kinds(check_hashes(9, {"n1": (2, 70), "n2": (2, 71), "n3": (5, 71)})), {"hash"})


class Verdict(unittest.TestCase):
    TABLE = (KnownFault("it hangs", ("clone",), "^displaced", breaks_cluster=True),)
    KNOWN, STUCK, LOST = (Finding(5, "some", kind, "text") for kind in ("displaced", "stuck", "lost"))

    def test_a_fault_is_only_known_after_its_operation(self):
        self.assertEqual(classify([self.KNOWN], {"clone"}, self.TABLE), ([], {self.TABLE[0]: self.KNOWN}))
        self.assertEqual(classify([self.KNOWN], {"kill"}, self.TABLE), ([self.KNOWN], {}))

    def test_a_broken_cluster_excuses_only_waiting(self):
        self.assertEqual(classify([self.KNOWN, self.STUCK, self.LOST], {"clone"}, self.TABLE)[0], [self.LOST])
        self.assertEqual(classify([self.STUCK], {"clone"}, self.TABLE)[0], [self.STUCK])

    def test_a_fork_explains_only_its_signs(self):
        signs = [Finding(5, "history", "forked", "text"), Finding(5, "servers", "ended", "the cluster has lost committed entries")]
        others = [self.LOST, self.STUCK, Finding(5, "servers", "ended", "event=peer-lost-entries, then a crash")]
        self.assertEqual(unexplained(signs + others, since=3), others)
        self.assertEqual(unexplained(signs, since=6), signs)


if __name__ == "__main__":
    unittest.main()
