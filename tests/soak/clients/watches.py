"""Clients that watch: one writes down the history, and the others are compared with it."""

import dataclasses
import itertools
import math
import queue
import time
from contextlib import suppress

from api import kv_pb2
from calls import token_of
from checkers.record import check_revision
from checkers.watches import Stream
from clients.keys import HOT_KEYS
from findings import Wrong
from history import EVERYTHING, below, fingerprint, only, row_of
from schedule import client
from watch_stream import Ended, WatchStream
from world import CALL_SECONDS

NEEDS_LEADER = (("hasleader", "true"),)


def follow_history(world, numbers, last: float = math.inf):
    """Appends to the history what one member delivers, until it has reached `last` or is silent. It may be cut off then."""
    machine, history = world.some_member(numbers), world.history
    # At times it waits longer, because a slow machine may need that for the first response.
    seconds = CALL_SECONDS * numbers.choice((0.3, 0.3, 0.3, 1, 3))
    with WatchStream(machine.api.plain, token_of(machine) + NEEDS_LEADER) as stream, suppress(Ended, queue.Empty):
        stream.create(*EVERYTHING, start=history.revision + 1)
        while not (response := stream.next(seconds)).canceled and not world.is_aborted.is_set():
            for revision, events in itertools.groupby(response.events, lambda event: event.kv.mod_revision):
                changes = {event.kv.key: None if event.type == kv_pb2.Event.DELETE else row_of(event.kv) for event in events}
                for kind, text in check_revision(history, revision, changes):
                    raise Wrong(kind, f"{machine}: {text}")
                history.append(changes, time.monotonic())
            if history.revision >= last:
                return
        if response.compact_revision:
            raise Wrong("compacted", f"{machine} has compacted {response.compact_revision}, but the history ends at {history.revision}")
    world.sleep(0.02)


def slim(event):
    """Returns an event with fingerprints for its values."""
    def row(kv):
        return kv_pb2.KeyValue(key=kv.key, value=fingerprint(kv.value), mod_revision=kv.mod_revision)

    return kv_pb2.Event(kv=row(event.kv), prev_kv=row(event.prev_kv) if event.HasField("prev_kv") else None)


def record_response(world, record: Stream, response) -> bool:
    """Returns whether the watch goes on."""
    record.compacted = world.maybe_compacted()
    if response.compact_revision and not record.start < response.compact_revision <= record.compacted:
        raise Wrong("compacted", f"{record.server} ends a watch from {record.start} because of a compaction at {response.compact_revision}")
    if response.canceled or response.compact_revision:
        return False
    if not response.created:
        record.answers.append(dataclasses.replace(response, events=tuple(map(slim, response.events))))
    return True


@client(threads=2)
def watcher(world, numbers):
    """Watches for some seconds from a recent revision, or from the oldest one that is left."""
    machine = world.some_member(numbers)
    span = numbers.choice((below(b"hot/"), only(numbers.choice(HOT_KEYS)), (b"hot/", b"m")))
    start = max(2, world.acknowledged - numbers.randrange(300), numbers.choice((0, world.compacted)))
    record, ends = Stream(machine.name, start, span=span), time.monotonic() + numbers.uniform(1, 8)
    follows = numbers.random() < 0.5  # as Kubernetes does: it asks every 100 ms, also while it catches up
    asked_at = 0.0
    with WatchStream(machine.api.plain, token_of(machine) + numbers.choice(((), NEEDS_LEADER))) as stream, suppress(Ended):
        world.record.streams.append(record)
        stream.create(*span, start=start, prev_kv=True, progress_notify=follows)
        while time.monotonic() < ends and not world.is_over.is_set():
            if follows and time.monotonic() > asked_at + 0.1:
                asked_at = time.monotonic()
                stream.ask_progress()
            try:
                response = stream.next(0.2)
            except queue.Empty:
                stream.ask_progress()
                continue
            if not record_response(world, record, response):
                break
    world.sleep(0.1)
