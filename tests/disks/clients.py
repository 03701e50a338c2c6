"""Clients that write and read at each member while it is faulty, and remember what they were told."""

import math
import os
import random
import threading
import time
import zlib
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import NamedTuple

from api import Api, grpc
from server import Server

KEYS = 200
WRITERS = 3  # at each member
PAUSE_SECONDS = 0.02  # the longest between two calls of a client
LIGHT_PAUSE_SECONDS = 1  # the same for a writer after slow_down()


class Write(NamedTuple):
    key: bytes
    revision: int
    checksum: int


class Clients:
    """The clients run on threads until the end of the block, which raises if one of them has seen a stale read."""

    def __init__(self, servers: list[Server], value_bytes: int):
        self.acknowledged: list[Write] = []
        self.answered = dict.fromkeys(servers, 0)  # the highest revision in a response of each member
        self.reads = dict.fromkeys(servers, 0)  # linearizable ones that have succeeded
        self._value_bytes, self._light_from = value_bytes, math.inf
        self._lock = threading.Lock()  # for changes of `answered`
        self._stopped = threading.Event()
        self._calls = [(server, call) for server in servers for call in (*[self._put] * WRITERS, self._get, self._get_locally)]
        self._threads = ThreadPoolExecutor(len(self._calls))

    def __enter__(self) -> Clients:
        self._running = [self._threads.submit(self._repeat, server, call) for server, call in self._calls]
        return self

    def __exit__(self, *_) -> None:
        self._stopped.set()
        self._threads.shutdown()
        for client in self._running:
            client.result()

    def slow_down(self, after_seconds: float) -> None:
        """Leaves few writes, so that the data does not grow with the time that the checks take."""
        self._light_from = time.monotonic() + after_seconds

    def _pause(self, call) -> float:
        return random.uniform(0, LIGHT_PAUSE_SECONDS if call == self._put and time.monotonic() > self._light_from else PAUSE_SECONDS)

    def _repeat(self, server: Server, call) -> None:
        with Api(server.endpoint) as api:
            while not self._stopped.wait(self._pause(call)):
                with suppress(grpc.RpcError):
                    call(server, api)

    def _note(self, server: Server, response) -> int:
        with self._lock:
            self.answered[server] = max(self.answered[server], response.header.revision)
        return response.header.revision

    def _put(self, server: Server, api: Api) -> None:
        key, value = b"key%d" % random.randrange(KEYS), os.urandom(self._value_bytes)
        self.acknowledged.append(Write(key, self._note(server, api.put(key, value)), zlib.crc32(value)))

    def _get(self, server: Server, api: Api) -> None:
        seen = max(self.answered.values())
        revision = self._note(server, api.range(b"none"))
        assert revision >= seen, f"a linearizable read at {server.name} has revision {revision}, after a client has seen {seen}"
        self.reads[server] += 1

    def _get_locally(self, server: Server, api: Api) -> None:
        """Learns how far the member has applied, also while its other calls wait."""
        self._note(server, api.range(b"none", serializable=True))
