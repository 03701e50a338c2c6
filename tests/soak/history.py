"""The record of a run: every revision of the store, and what clients have asked and were told. Values are kept as fingerprints."""

import bisect
import threading
import zlib
from dataclasses import dataclass, field
from typing import NamedTuple

EVERYTHING = (b"\0", b"\xff")
LOCKS = b"lock/"  # the server writes these keys
COLD = b"cold/"  # these are written once, and never deleted


def fingerprint(value: bytes) -> bytes:
    return value if len(value) <= 32 else b"%s..%d:%08x" % (value[:12], len(value), zlib.crc32(value))


def below(prefix: bytes) -> tuple:
    return prefix, prefix[:-1] + bytes([prefix[-1] + 1])


def only(key: bytes) -> tuple:
    return key, key + b"\0"


class Row(NamedTuple):
    value: bytes
    created: int
    modified: int
    version: int
    lease: int = 0


def row_of(kv) -> Row:
    return Row(fingerprint(kv.value), kv.create_revision, kv.mod_revision, kv.version, kv.lease)


class History:
    """All revisions from the first on, also those that the cluster has compacted. Thread-safe."""

    def __init__(self):
        self.revision = 1
        self.changes = {}  # revision: {key: Row, or None for a deletion}
        self.seen = {}  # revision: the time at which it was appended, which is after it was committed
        self._revisions, self._keys = {}, []  # key: the revisions that changed it; all keys in order
        self._lock = threading.Lock()

    def append(self, changes: dict, now: float) -> None:
        with self._lock:
            revision = self.revision + 1
            self.changes[revision], self.seen[revision] = changes, now
            for key in changes:
                if key not in self._revisions:
                    bisect.insort(self._keys, key)
                self._revisions.setdefault(key, []).append(revision)
            self.revision = revision

    def row(self, key: bytes, revision: int) -> Row | None:
        revisions = self._revisions.get(key, ())
        count = bisect.bisect_right(revisions, revision)
        return self.changes[revisions[count - 1]][key] if count else None

    def state(self, span: tuple, revision: int) -> dict:
        with self._lock:
            keys = self._keys[bisect.bisect_left(self._keys, span[0]) : bisect.bisect_left(self._keys, span[1])]
        return {key: row for key in keys if (row := self.row(key, revision))}


@dataclass(eq=False)
class Call:
    """A request and its response. Without `done` and `is_refused`, it may have been applied, or may still be."""

    asked: float
    puts: dict = field(default_factory=dict, repr=False)  # key: fingerprint, which no other call writes
    lease: int = 0  # of the puts
    deletes: tuple | None = None  # a span of keys
    condition: tuple | None = None  # a key, and the revision at which it must have been modified
    reads: tuple | None = None  # a span of keys; in a write, it is read first
    at: int = 0  # the revision to read, if not the newest
    is_serializable: bool = False
    member: str = ""
    done: float | None = None
    is_refused: bool = False
    revision: int = 0  # in the header of the response
    succeeded: bool = True  # whether the condition held
    deleted: int = 0
    rows: dict | None = field(default=None, repr=False)

    def __str__(self) -> str:
        return f"{self!r}{f' with the put {min(self.puts.items())}' if self.puts else ''}"


@dataclass
class Lease:
    key: bytes
    ttl: int
    renewed: float  # when the last successful grant or renewal was requested
    revoked: float | None = None  # when its revocation was first requested


class LockCall(NamedTuple):
    """A call of Lock, with all its attempts. No other call has its key."""

    key: bytes
    admitted: int  # the attempts that were not refused with the promise of no effect


@dataclass
class Reversion:
    """A member has run on an old copy of its data, or as a clone. It may have forgotten what it confirmed between the two times."""

    copied: float
    revision: int  # acknowledged before the copy was made
    log_sizes: tuple = ()  # of all servers, at that time
    ended: float = float("inf")


@dataclass
class Record:
    history: History = field(default_factory=History)
    began: float = 0  # the schedule
    first_revision: int = 1  # every member had it by then
    calls: list = field(default_factory=list)
    leases: list = field(default_factory=list)
    locks: list = field(default_factory=list)
    streams: list = field(default_factory=list)
    reversions: list = field(default_factory=list)
    survivors: Call | None = None  # a read of all keys, after a run with reversions was aborted
