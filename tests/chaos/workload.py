"""Runs the writers and checkers of tests/soak against a cluster whose faults follow a script.

The cluster must not compact its history, because that is read only at the end, when it has been through all faults.
"""

import itertools
import math
import queue
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress

import testenv
from api import grpc
from calls import read
from checkers.record import check_calls, check_end
from checkers.watches import Stream, check_watches
from clients.keys import HOT_KEYS, compete
from clients.watches import NEEDS_LEADER, follow_history, record_response
from ending import all_members_have_the_history
from findings import Wrong
from history import below, only
from machine import PASSWORD, ROOT
from schedule import Settings
from user_api import UserApi
from watch_stream import Ended, WatchStream
from world import Aborted, ClientWorld

WRITERS = 8
PAUSE_SECONDS = 0.004 * testenv.time_scale()  # between calls, so that the history stays short enough to be read back
PATIENCE_SECONDS = 30 * testenv.time_scale()
SETTINGS = Settings(members=3, has_logins=False, value_bytes=(10, 100), keys=0, megabytes=0, compacts_itself=False, flags=())


class Connection:
    """A connection to one server. It takes the place of a machine in tests/soak/calls.py."""

    retries = False

    def __init__(self, server):
        self.name, self.api = server.name, UserApi(server.endpoint, ROOT, PASSWORD)

    def __str__(self) -> str:
        return self.name

    def close(self) -> None:
        self.api.close()


class Workload(ClientWorld):
    max_lag = math.inf

    def __init__(self, servers: list):
        super().__init__(SETTINGS, PATIENCE_SECONDS)
        self.servers, self.members = servers, [Connection(server) for server in servers]
        self._writers, self._watchers = [], []
        self._streams = {}  # of each watch
        self._faults = []

    def at(self, server) -> Connection:
        return self.members[self.servers.index(server)]

    def some_member(self, numbers=random) -> Connection:
        return numbers.choice(self.members)

    def note(self, text: str) -> None:
        print(f"  {text}", flush=True)

    def catch_up(self, revision: int) -> None:
        def has_arrived() -> bool:
            if self.history.revision < revision:
                follow_history(self, random, revision)
            return self.history.revision >= revision

        self.until(has_arrived, f"a watch of all keys reaches revision {revision}")

    def begin(self) -> None:
        span = below(b"hot/")
        watches = {f"watch at {server.name}": ([server], span) for server in self.servers} | {
            "watch that moves on": (self.servers, span),
            "watch that needs a leader": (self.servers, span, NEEDS_LEADER),
            "watch of one key": (self.servers, only(HOT_KEYS[3])),
        }
        self._streams = {name: [] for name in watches}
        self._watchers = [self._start(name, self._watch, name, *arguments) for name, arguments in watches.items()]
        self._writers = [self._start(f"writer {number}", self._write, number) for number in range(WRITERS)]

    def stop_writers(self) -> None:
        self.is_over.set()
        for thread in self._writers:
            thread.join()

    def check(self) -> list:
        """Ends the watches, and returns the faults of the whole run. The writers must have stopped, and all members must run."""
        calls = self.record.calls
        writes, reads = sum(bool(call.done and call.puts) for call in calls), sum(call.rows is not None for call in calls)
        self.note(f"{writes} writes with an answer, {sum(call.done is None for call in calls)} without one, {reads} reads")
        self._attempt("the final check", self._read_everything)
        if not reads or not self.history.state(below(b"hot/"), self.history.revision):
            self._faults.append("the clients did nothing: this test has shown nothing")
        self.is_aborted.set()
        for thread in self._watchers:
            thread.join()
        self.note(f"{len(self._streams)} watches, {len(self.record.streams)} streams, {self.history.revision} revisions")
        faults = [fault for check in (check_calls, check_watches, check_end) for fault in check(self.record)]
        return self._faults + [f"{kind}: {text}" for kind, text in faults]

    def _start(self, name: str, function, *arguments) -> threading.Thread:
        thread = threading.Thread(target=self._attempt, args=(name, function, *arguments), name=name, daemon=True)
        thread.start()
        return thread

    def _attempt(self, name: str, function, *arguments) -> None:
        try:
            with suppress(Aborted):
                function(*arguments)
        except Exception as error:
            self._faults.append(f"{name}: {error!r}")

    def _write(self, number: int) -> None:
        """Stays with one member until a call fails."""
        numbers, turn = random.Random(number), number
        with ExitStack() as stack:
            members = [stack.enter_context(closing(Connection(server))) for server in self.servers]
            while not self.is_over.wait(PAUSE_SECONDS):
                try:
                    compete(self, numbers, members[turn % len(members)])
                except grpc.RpcError:
                    turn += 1
                    self.sleep(0.01)

    def _watch(self, name: str, servers: list, span: tuple, metadata: tuple = ()) -> None:
        """After a failure, it continues at the next server, from the revision that it has reached."""
        start = 2
        for server in itertools.cycle(servers):
            record = Stream(server.name, start, span=span)
            self._streams[name].append(record)
            self.record.streams.append(record)
            with closing(Connection(server)) as member, WatchStream(member.api.plain, metadata) as stream:
                stream.create(span[0], b"" if span == only(span[0]) else span[1], start=start, prev_kv=True, progress_notify=True)
                self._follow(stream, record)
            start = max(start, record.reached() + 1)
            self.sleep(0.02)

    def _follow(self, stream: WatchStream, record: Stream) -> None:
        while not self.is_aborted.is_set():
            try:
                if not record_response(self, record, response := stream.next(0.2)):
                    raise Wrong("watch", f"{record.server} has canceled it: {response}")
            except queue.Empty:
                stream.ask_progress()
            except Ended as ended:
                if ended.code not in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.CANCELLED):
                    raise
                return

    def _read_everything(self) -> None:
        """The history comes from a watch, so each change is also read back at its revision."""

        def read_back(revision: int) -> None:
            for key in self.history.changes[revision]:
                self.until(lambda key=key: read(self, self.members[0], only(key), at=revision), f"revision {revision} can be read")

        all_members_have_the_history(self, random)
        last = self.history.revision
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(read_back, range(2, last + 1)))
        for name, streams in self._streams.items():
            self.until(lambda streams=streams: streams[-1].start > last or streams[-1].reached() >= last, f"the {name} reaches {last}")
        self.catch_up(self.until(lambda: self.revision_at(self.members[0]), "a member serves"))  # a write may have arrived late
