"""Compares watches with the history, by the rules of watch_checks.py."""

from dataclasses import dataclass

from checkers import watch_checks
from history import EVERYTHING, Record


@dataclass
class Stream(watch_checks.Stream):
    span: tuple = EVERYTHING
    compacted: int = 0  # events up to this revision may lack the previous value

    def reached(self) -> int:
        """Returns the revision up to which all events must have been delivered."""
        return max((one.events[-1].kv.mod_revision if one.events else one.revision for one in self.answers), default=0)


def check_watches(record: Record):
    history = record.history
    for stream in record.streams:
        last = stream.reached()
        if last > history.revision:
            continue
        bare = {(change.revision, change.key) for answer in stream.answers for change in watch_checks.changes_in(answer)
                if change.before is None and change.revision <= stream.compacted}
        changes = []
        for revision in range(stream.start, last + 1):
            for key in sorted(key for key in history.changes[revision] if stream.span[0] <= key < stream.span[1]):
                row, before = history.changes[revision][key], None if (revision, key) in bare else history.row(key, revision - 1)
                changes.append(watch_checks.Change(revision, key, row.value if row else b"", before.value if before else None))
        for fault in watch_checks.check_watch(f"watch of {stream.span} at {stream.server}", [stream], changes, last):
            yield "watch", fault
