"""Lists and watches objects as a Kubernetes API server does for its cache, and checks every event."""

import itertools
import threading

import stopwatch
import testenv
from api import grpc, rpc_pb2
from apiserver import PREFIX, PREFIX_END, Compacted, Store
from watch_stream import Ended, WatchStream

HAS_LEADER = (("hasleader", "true"),)
# Progress is requested after this number of responses, so also between events, which a notification must not overtake.
PROGRESS_EVERY = 10
# Status codes with which a stream may end while members are killed. The client continues at another one.
TEMPORARY_ERRORS = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.CANCELLED, grpc.StatusCode.UNKNOWN, grpc.StatusCode.INTERNAL)


class InconsistentWatch(AssertionError):
    """The watch delivered something that contradicts what it delivered before."""


class Cache:
    """The objects by key, as of a revision. It refuses events that do not follow from this state."""

    def __init__(self, revision: int, objects: dict):
        self.revision = revision
        self.objects = objects
        self.revisions = []  # the revision of each event since the list

    def take(self, answer) -> None:
        """Applies a response with events, or a progress notification (a "bookmark" in Kubernetes)."""
        if not answer.events:
            if answer.revision < self.revision:
                raise InconsistentWatch(f"a bookmark at {answer.revision} after revision {self.revision}")
            self.revision = answer.revision
            return
        at = self.revision
        for event in answer.events:
            revision = event.kv.mod_revision
            # Several events may have the same revision, but only in the same response.
            if revision <= self.revision or revision < at:
                raise InconsistentWatch(f"an event of revision {revision} after {at}, with all up to {self.revision} known")
            at = revision
            self.apply(event)
            self.revisions.append(revision)
        if answer.revision < at:
            raise InconsistentWatch(f"an answer at {answer.revision} has an event of {at}")
        self.revision = at

    def apply(self, event) -> None:
        key, held = event.kv.key, self.objects.get(event.kv.key)
        creates = event.type == event.PUT and event.kv.create_revision == event.kv.mod_revision
        before = event.prev_kv if event.HasField("prev_kv") else None
        if creates and (held is not None or before is not None):
            raise InconsistentWatch(f"{key} is created, but there was {held or before}")
        if not creates and before is None:
            raise InconsistentWatch(f"{event} does not say what was before")
        if not creates and held != before:
            raise InconsistentWatch(f"{event} follows {before}, but what is known is {held}")
        if event.type == event.DELETE:
            if event.kv.create_revision or event.kv.version or event.kv.value or event.kv.lease:
                raise InconsistentWatch(f"a deletion says more than key and revision: {event}")
            del self.objects[key]
        else:
            self.objects[key] = event.kv


class Informer(threading.Thread):
    """Lists the objects in pages, and watches from this revision on.

    After a failure it continues the watch at another member. After a compaction it lists again. It disconnects for `pause`
    seconds after every 200 events, so that the next events may be compacted in the meantime.
    """

    def __init__(self, cluster, number: int, pause: float = 0):
        super().__init__(name=f"informer-{number}", daemon=True)
        self.pause = pause * testenv.time_scale()
        self.store = Store(cluster, seed=1000 + number)
        self.ended = threading.Event()
        self.progressed = threading.Condition()
        self.stream = None
        self.cache = None
        self.failure = None
        self.pauses = 0
        self.counts = {"list": 0, "stream": 0, "event": 0, "bookmark": 0, "answer": 0}
        self.list()

    def list(self) -> None:
        while True:
            try:
                revision, objects = self.store.list(limit=100)
                break
            except Compacted:
                continue  # the history was compacted between two pages
        if self.cache and revision < self.cache.revision:
            raise InconsistentWatch(f"a list of revision {revision} after revision {self.cache.revision} was seen")
        self.cache = Cache(revision, objects)
        self.counts["list"] += 1

    def run(self) -> None:
        try:
            while not self.ended.is_set():
                self.watch()
        except BaseException as error:  # handed to the main thread
            self.failure = error
        finally:
            with self.progressed:
                self.progressed.notify_all()

    def watch(self) -> None:
        with WatchStream(self.store.api().channel, HAS_LEADER) as self.stream:
            if self.ended.is_set():
                return  # end() was called before it could close this stream
            self.counts["stream"] += 1
            self.stream.create(key=PREFIX, range_end=PREFIX_END, start=self.cache.revision + 1,
                               prev_kv=True, progress_notify=True)
            try:
                for number, answer in enumerate(self.stream):
                    if not self.take(number, answer):
                        return
                    if number % PROGRESS_EVERY == 0:
                        self.stream.ask_progress()
                    if self.pause and self.counts["event"] // 200 > self.pauses:
                        self.pauses += 1
                        break
            except Ended as ended:
                if ended.code not in TEMPORARY_ERRORS:
                    raise
                self.ended.wait(0.02)
                return
        self.ended.wait(self.pause)

    def take(self, number: int, answer) -> bool:
        """Handles a response. Returns whether the watch continues."""
        if number == 0:
            if not answer.created or answer.canceled or answer.events or not answer.revision:
                raise InconsistentWatch(f"the first answer is {answer}")
            return True
        if answer.canceled:
            if not answer.compact_revision or answer.revision or answer.events:
                raise InconsistentWatch(f"the watch was cancelled: {answer}")
            self.list()
            return False
        # Notifications have the watch id -1 if they were requested, and that of the watch if they come periodically.
        if answer.watch_id not in ((0,) if answer.events else (0, -1)):
            raise InconsistentWatch(f"an answer for watch {answer.watch_id}")
        kind = "event" if answer.events else "answer" if answer.watch_id else "bookmark"
        with self.progressed:
            self.cache.take(answer)
            self.counts[kind] += len(answer.events) or 1
            self.progressed.notify_all()
        return True

    def wait_for_revision(self, revision: int, seconds: float = 60.0) -> None:
        """Waits until the cache has this revision, as for a consistent read. Requests progress every 100 ms."""
        deadline = stopwatch.now() + seconds * testenv.time_scale()
        while True:
            with self.progressed:
                if self.cache.revision >= revision:
                    return
                if self.failure:
                    raise self.failure
                if stopwatch.now() > deadline:
                    raise InconsistentWatch(f"{self.name} is at {self.cache.revision}, not at {revision}: {self.counts}")
                self.progressed.wait(0.1)
            if self.stream:
                self.stream.ask_progress()

    def end(self) -> None:
        self.ended.set()
        if self.stream:
            self.stream.close()
        self.join()
        self.store.close()
        if self.failure and not isinstance(self.failure, grpc.RpcError):
            raise self.failure


class CompactionWatcher(threading.Thread):
    """Watches compact_rev_key, from the revision at which it was read."""

    def __init__(self, cluster, key: bytes, number: int = 0):
        super().__init__(name=f"compaction-watcher-{number}", daemon=True)
        self.store = Store(cluster, seed=2000 + number)
        self.key = key
        self.seen = []  # (revision, version)
        self.failure = None
        self.stream = None
        self.ended = threading.Event()

    def run(self) -> None:
        try:
            answer = self.store.read(rpc_pb2.RangeRequest(key=self.key))
            start = answer.header.revision
            while not self.ended.is_set():
                start = self.watch(start)
        except BaseException as error:  # handed to the main thread
            self.failure = error

    def watch(self, start: int) -> int:
        """Watches until the stream ends. Returns the revision at which to continue."""
        with WatchStream(self.store.api().channel, HAS_LEADER) as self.stream:
            if self.ended.is_set():
                return start
            self.stream.create(key=self.key, start=start)
            try:
                for answer in self.stream:
                    if answer.canceled:
                        return self.store.read(rpc_pb2.RangeRequest(key=self.key)).header.revision
                    for event in answer.events:
                        self.seen.append((event.kv.mod_revision, event.kv.version))
                        start = event.kv.mod_revision + 1
            except Ended as ended:
                if ended.code not in TEMPORARY_ERRORS:
                    raise
                self.ended.wait(0.02)
        return start

    def end(self) -> None:
        self.ended.set()
        if self.stream:
            self.stream.close()
        self.join()
        self.store.close()
        if self.failure:
            raise self.failure
        # After a compaction the watch starts at a revision that may have been delivered before.
        for before, after in itertools.pairwise(dict.fromkeys(self.seen)):
            if after[0] <= before[0] or after[1] <= before[1]:
                raise InconsistentWatch(f"{self.key} at (revision, version) {after} after {before}")
