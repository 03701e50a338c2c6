"""Compares what clients have asked and were told with the history. Each check yields a kind and a text for each fault.

Every write has a revision, so linearizability needs no search: each response must be right at its revision, and the revisions
must agree with the order in time.
"""

import collections

from history import LOCKS, Call, History, Record


def check_revision(history: History, revision: int, changes: dict):
    """The changes must continue the history."""
    if revision != history.revision + 1:
        yield "watch", f"revision {revision} is delivered after {history.revision}"
    for key, row in changes.items():
        before = history.row(key, history.revision)
        expected = (before.created, before.version + 1) if before else (revision, 1)
        if (row.created, row.version) != expected if row else before is None:
            yield "forked", f"at revision {revision}, {key} changes from {before} to {row}"


def difference(found: dict, expected: dict) -> str:
    """Describes how two states differ. It is empty if they do not."""
    if found == expected:
        return ""
    keys = sorted(key for key in found.keys() | expected.keys() if found.get(key, "absent") != expected.get(key, "absent"))
    return f"{len(keys)} keys differ; {keys[0]} is {found.get(keys[0], 'absent')}, not {expected.get(keys[0], 'absent')}"


def effect(history: History, call: Call, revision: int) -> dict:
    """Returns what the call changes if it gets this revision."""
    deleted = history.state(call.deletes, revision - 1) if call.deletes else {}
    return dict.fromkeys(deleted) | {key: (value, call.lease) for key, value in call.puts.items()}


def stored(history: History, revision: int) -> dict:
    return {key: row and (row.value, row.lease) for key, row in history.changes.get(revision, {}).items()}


def holds(history: History, call: Call, revision: int) -> bool:
    if not call.condition:
        return True
    row = history.row(call.condition[0], revision)
    return call.condition[1] == (row.modified if row else 0)


def has_written(call: Call) -> bool:
    return call.succeeded and bool(call.puts or call.deleted)


def check_response(record: Record, call: Call):
    history = record.history
    before = call.revision - has_written(call)
    if call.revision < record.first_revision and call.asked > record.began:
        yield "no-state", f"{call} is answered from a state before revision {record.first_revision}, which every member had"
    elif has_written(call) and (text := difference(stored(history, call.revision), effect(history, call, call.revision))):
        yield "lost", f"{call} was acknowledged, but at its revision {text}"
    elif call.succeeded != holds(history, call, before):
        yield "condition", f"{call} is wrong: the key was {history.row(call.condition[0], before)}"
    elif call.succeeded and call.deletes and call.deleted != len(history.state(call.deletes, before)):
        yield "misread", f"{call} has not counted the keys right"
    elif call.rows is not None and (text := difference(call.rows, history.state(call.reads, call.at or before))):
        yield "misread", f"{call}: {text}"


def check_origins(record: Record, revisions: dict):
    """Every revision comes from one call, the end of a lease, or a lock. Adds the revisions of calls without a response."""
    history = record.history
    writers = {item: call for call in record.calls for item in call.puts.items()}
    deleters = [call for call in record.calls if call.done is None and not call.is_refused and not call.puts]
    acknowledged = {call.revision for call in record.calls if call.done is not None and has_written(call)}
    for revision in range(2, history.revision + 1):
        changes, found = history.changes[revision], stored(history, revision)
        put = next(((key, row.value) for key, row in changes.items() if row), None)
        if put:
            call = writers.get(put)
            if len(changes) == 1 and put[0].startswith(LOCKS):
                continue
        elif revision in acknowledged or all(history.row(key, revision - 1).lease for key in changes):
            continue
        else:
            call = next((one for one in deleters if one not in revisions and effect(history, one, revision) == found), None)
        if call is None:
            yield "invented", f"nobody has asked for revision {revision}: {min(found.items())}"
        elif call.is_refused or not call.succeeded:
            yield "refused-yet-written", f"{call} is there at revision {revision}"
        elif revisions.setdefault(call, revision) != revision:
            yield "twice", f"{call} is there at revision {revision}, too"
        elif call.done is None and (found != effect(history, call, revision) or not holds(history, call, revision - 1)):
            yield "not-atomic", f"{call} was applied in part, or against its condition, at revision {revision}"
        elif call.done is None and not put:
            del revisions[call]  # another call may have made this deletion, so its time proves nothing
            deleters.remove(call)


def check_order(revisions: dict):
    """A call that began after another one had ended must have at least its revision, and a write must have a higher one."""
    ended = collections.deque(sorted((call for call in revisions if call.done is not None), key=lambda call: call.done))
    highest, by = 0, None
    for call in sorted(revisions, key=lambda call: call.asked):
        while ended and ended[0].done < call.asked:
            if revisions[earlier := ended.popleft()] > highest:
                highest, by = revisions[earlier], earlier
        if revisions[call] < highest + has_written(call):
            yield "stale", f"{call} took effect at {revisions[call]}, after {by} had ended"


def check_calls(record: Record):
    """Leaves out responses beyond the end of the history, which only a run that was aborted has."""
    answered = [call for call in record.calls if call.done is not None and call.revision <= record.history.revision]
    for call in answered:
        yield from check_response(record, call)
    revisions = {call: call.revision for call in answered if not call.is_serializable}
    yield from check_origins(record, revisions)
    yield from check_order(revisions)


def check_end(record: Record):
    """For a history that was read after the last call: no response or event may be beyond its end."""
    last = record.history.revision
    for call in record.calls:
        if call.done is not None and call.revision > last:
            yield "lost", f"{call} was answered, but the history ends at {last}"
    for stream in record.streams:
        if stream.reached() > last:
            yield "watch", f"a watch at {stream.server} has reached revision {stream.reached()}, but the history ends at {last}"


def check_leases(record: Record):
    """A lease lasts for its TTL from each renewal. A deletion is seen after it has happened, so a slow machine cannot make it early."""
    history = record.history
    ends = {key: history.seen[revision] for revision, changes in history.changes.items() for key, row in changes.items() if not row}
    for lease in record.leases:
        ended = ends.get(lease.key)
        if ended is not None and ended < lease.renewed + lease.ttl and (lease.revoked is None or ended < lease.revoked):
            yield "lease", f"{lease.key} with a TTL of {lease.ttl} s was gone {ended - lease.renewed:.2f} s after a successful renewal"


def check_lock(key: bytes, queue: dict):
    """`queue` has the keys of the lock, read after it was granted to `key`."""
    if older := [other for other, row in queue.items() if key in queue and row.created < queue[key].created]:
        yield "lock", f"{key} was given the lock while {older[0]} is ahead of it"


def check_lock_calls(record: Record):
    """A lock has begun once its key exists. Each attempt that was admitted can create the key once, and no other attempt can."""
    created = collections.Counter(key for changes in record.history.changes.values() for key, row in changes.items()
                                  if row and row.version == 1)
    for key, admitted in record.locks:
        if created[key] > admitted:
            kind = "twice" if admitted else "refused-yet-written"
            yield kind, f"the key {key} of a lock was created {created[key]} times by {admitted} attempts that were not refused"


def revisions_at(record: Record, moment: float) -> range:
    """Returns the revisions that the store can have had at this time."""
    answered = [call for call in record.calls if call.done is not None]
    least = max((call.revision for call in answered if call.done < moment), default=1)
    beyond = min((call.revision for call in answered if call.asked > moment and has_written(call)), default=1 << 62)
    return range(least, beyond)
