"""Checks that a watch delivered what etcd's API guarantees, whatever happened to the servers in the meantime.

The guarantees have etcd's names: ordered, unique, reliable, atomic, resumable and bookmarkable.
"""

from dataclasses import dataclass, field


@dataclass
class Stream:
    """One stream of a watch: the revision that it started from, and the responses received, in order."""

    server: str
    start: int
    answers: list = field(default_factory=list)  # watch_stream.WatchResponse objects, without the response to the create request


@dataclass(frozen=True)
class Change:
    """One change of a key. `before` is the previous value, or None for a new key."""

    revision: int
    key: bytes
    value: bytes
    before: bytes | None


def changes_in(answer) -> list:
    """Returns the events of a response as changes."""
    return [
        Change(event.kv.mod_revision, event.kv.key, event.kv.value,
               event.prev_kv.value if event.HasField("prev_kv") else None)
        for event in answer.events
    ]


def check_watch(name: str, streams: list, changes: list, last: int) -> list:
    """Returns the faults of a watch with all its streams.

    `changes` are all changes in its range, and `last` is the revision that it must have reached.
    """
    faults = []
    for number, stream in enumerate(streams):
        where = f"{name}, stream {number} from {stream.start} at {stream.server}"
        faults += [f"{where}: {fault}" for fault in _check_stream(stream, changes)]
    faults += [f"{name}: {fault}" for fault in _reliable_and_resumable(streams, changes, last)]
    return faults


def _check_stream(stream: Stream, changes: list) -> list:
    faults = []
    faults += _ordered_unique_and_atomic(stream)
    faults += _bookmarkable(stream, changes)
    return faults


def _ordered_unique_and_atomic(stream: Stream) -> list:
    """Revisions increase from one response to the next, so no revision is delivered twice or in two parts."""
    faults, last = [], stream.start - 1
    for answer in stream.answers:
        events = changes_in(answer)
        if not events:
            continue
        if events[0].revision <= last:
            faults.append(f"revision {events[0].revision} is delivered after {last}")
        keys = [(event.revision, event.key) for event in events]
        if len(set(keys)) != len(keys):
            faults.append(f"an event is delivered twice in one response: {keys}")
        if [revision for revision, _ in keys] != sorted(revision for revision, _ in keys):
            faults.append(f"the revisions of a response are out of order: {keys}")
        if answer.revision < events[-1].revision:
            faults.append(f"the header says {answer.revision}, lower than the event of {events[-1].revision}")
        last = events[-1].revision
    return faults


def _bookmarkable(stream: Stream, changes: list) -> list:
    """A progress notification at revision R follows all events up to R, and no event up to R follows it."""
    faults, seen, bookmark = [], set(), 0
    uncovered = sorted((c for c in changes if c.revision >= stream.start), key=lambda c: -c.revision)
    for answer in stream.answers:
        for event in changes_in(answer):
            if event.revision <= bookmark:
                faults.append(f"revision {event.revision} is delivered after progress at {bookmark}")
            seen.add((event.revision, event.key))
        if not answer.is_progress:
            continue
        if answer.revision < bookmark:
            faults.append(f"progress goes back from {bookmark} to {answer.revision}")
        missing = []
        while uncovered and uncovered[-1].revision <= answer.revision:
            change = uncovered.pop()
            if (change.revision, change.key) not in seen:
                missing.append(change)
        if missing:
            faults.append(f"progress at {answer.revision}, but {missing[0]} was not delivered")
        bookmark = max(bookmark, answer.revision)
    return faults


def _reliable_and_resumable(streams: list, changes: list, last: int) -> list:
    """Reliable and resumable: all streams together delivered exactly the changes in the history, with the previous values."""
    expected = [change for change in changes if streams[0].start <= change.revision <= last]
    seen = [change for stream in streams for answer in stream.answers for change in sorted(
        changes_in(answer), key=lambda c: (c.revision, c.key)) if change.revision <= last]
    if seen == expected:
        return []
    for number, (one, other) in enumerate(zip(seen, expected)):
        if one != other:
            return [f"event {number} is {one}, history has {other}"]
    return [f"{len(seen)} events were delivered, history has {len(expected)}"]
