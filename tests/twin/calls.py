"""What applications do, with any client. Each function returns if the result is complete, and raises an exception otherwise.

`client` has the pace of the scenario, and `app.client` is the same client at full speed.
"""

import hashlib
import threading
import time
from contextlib import contextmanager
from functools import partial

import data
from clients.base import CallError
from outcomes import LOST, WRONG, Failed
from side import in_background

TTL_SECONDS = 50  # less than a scenario lasts
RENEWAL_SECONDS = 5


def small_read(app, client):
    for _ in app.rounds():
        data.check(app.request(client.get, "data/small/"), data.SMALL)


def large_read(app, client):
    for _ in app.rounds(None):
        data.check(app.transfer(client.get, "data/large/"), data.LARGE)


def sorted_read(app, client):
    rows = app.transfer(partial(client.get, "data/large/", by_revision=True))
    data.check(sorted(rows), data.LARGE)
    if rows != sorted(rows, key=lambda row: -row.revision):
        raise Failed(WRONG, "the newest keys do not come first")


def range_streams(app, client, count):
    """Begins all lists, and then reads one after the other."""
    def read():
        for stream in [client.range_stream("data/") for _ in range(count)]:
            data.check([row for chunk in stream for row in chunk], data.ALL)

    app.transfer(read)


def write(app, client, key, size):
    app.request(client.put, key, data.value(key, size))
    data.check(app.request(app.client.get, key), {key: size})


def small_write(app, client):
    for number, _ in enumerate(app.rounds()):
        write(app, client, app.key("small"), 100 + number)


def large_write(app, client):
    for number, _ in enumerate(app.rounds(None)):
        write(app, client, app.key("large"), 1_200_000 + number)


def receive_events(app, client, prefix, after_revision, expected):
    seen = []

    def follow():
        for events in client.watch(prefix, 1 + (seen[-1].revision if seen else after_revision)):
            seen.extend(events)
            if seen and seen[-1].key == next(reversed(expected)):
                return
        raise CallError(f"the watch has ended after {len(seen)} events")

    app.transfer(follow)
    data.check(seen, expected)


def watch(app, client):
    receive_events(app, client, "events/", app.side.loaded_revision, data.EARLY_EVENTS | data.LATE_EVENTS)


def history_watch(app, client):
    receive_events(app, client, "data/", 0, data.ALL)


def snapshot(app, client):
    def save():
        digest, tail, size = hashlib.sha256(), b"", 0
        for chunk in client.snapshot():
            tail, size = tail + chunk, size + len(chunk)
            digest.update(tail[: -digest.digest_size])
            tail = tail[-digest.digest_size :]
        if tail != digest.digest() or size < sum(data.ALL.values()):
            raise Failed(WRONG, f"a snapshot of {size} bytes that is incomplete or lacks its checksum")

    app.transfer(save)


@contextmanager
def renewed_lease(app, client):
    """Like a client library, it renews the lease in the background from the start, however long the application's other calls take."""
    granted, released = app.request(client.grant, TTL_SECONDS), threading.Event()

    def renew():
        if not app.renew(granted):
            raise Failed(LOST, "the lease has expired")

    def keep_alive():
        while not released.wait(RENEWAL_SECONDS):
            renew()
        renew()

    renewals = in_background(keep_alive)
    try:
        yield granted
    finally:
        released.set()
        renewals.result()


def hold(app, client, key):
    app.side.finishing.wait()
    if not app.request(client.get, key):
        raise Failed(LOST, "the key of the lease is gone")


def lease(app, client):
    with renewed_lease(app, client) as granted:
        app.request(client.put, app.key("leased"), b"alive", granted)
        app.held["lease"].set_result(None)
        hold(app, client, app.key("leased"))


def lock(app, client):
    """One lease holds a lock throughout the scenario, and another one waits for it."""
    with renewed_lease(app, client) as first, renewed_lease(app, client) as second:
        key = app.request(client.lock, app.key("lock"), first)
        waiter = in_background(app.request, client.lock, app.key("lock"), second)
        while not waiter.done() and len(client.get(app.key("lock"))) < 2:
            time.sleep(0.2)
        app.held["lock"].set_result(None)
        hold(app, client, key)
        if waiter.done():
            raise Failed(WRONG, f"both {key} and {waiter.result()} hold the lock")
        app.request(client.delete, key)
        waiter.result()


BY_NAME = {
    "small-read": small_read,
    "large-read": large_read,
    "sorted-read": sorted_read,
    "range-stream": partial(range_streams, count=1),
    "many-range-streams": partial(range_streams, count=16),
    "small-write": small_write,
    "large-write": large_write,
    "watch": watch,
    "history-watch": history_watch,
    "lease": lease,
    "lock": lock,
    "snapshot": snapshot,
}
