"""Finds the acknowledged writes that are lost, and tells which of them Raft cannot have kept."""

import dataclasses
import math

from checkers.record import has_written
from history import COLD, Call, History, Record


def can_be_forgotten(record: Record, call: Call) -> bool:
    """Whether a member can have confirmed the write after its data was copied, and before it lost what the copy lacks."""
    return any(call.asked < one.ended and (call.done is None or call.revision > one.revision) for one in record.reversions)


def is_missing(write: Call, survivors: Call) -> bool:
    """`survivors` is a later read of all keys."""
    for key, value in write.puts.items():
        row = survivors.rows.get(key)
        if row.modified <= write.revision and row.value != value if row else key.startswith(COLD):
            return True
    return survivors.revision < write.revision


def lost_writes(record: Record) -> list:
    """Also works if the history has forked, and the record has parts of both branches."""
    writes = [call for call in record.calls if call.done is not None and has_written(call)]
    writers = {item: call for call in record.calls for item in call.puts.items()}
    waiting, lowest, lost = sorted(writes, key=lambda call: call.asked), math.inf, []
    for write in sorted(writes, key=lambda call: -call.done):
        while waiting and waiting[-1].asked > write.done:
            lowest = min(lowest, waiting.pop().revision)  # of the writes that began after this one
        changes = record.history.changes.get(write.revision, {})
        owner = next((writers.get((key, row.value)) for key, row in changes.items() if row), None)
        is_displaced = owner not in (None, write) and not can_be_forgotten(record, owner)
        if lowest <= write.revision or is_displaced or record.survivors and is_missing(write, record.survivors):
            lost.append(write)
    return lost[::-1]


def check_losses(record: Record):
    for write in lost_writes(record):
        if not can_be_forgotten(record, write):
            yield "lost", f"{write} was acknowledged, but it is gone, or another write has got its revision"


def before_fork(record: Record, revision: int) -> Record:
    """Returns the part of the record up to a revision that both branches have."""
    history = History()
    for number in range(2, min(revision, record.history.revision) + 1):
        history.append(record.history.changes[number], record.history.seen[number])
    return dataclasses.replace(record, history=history)
