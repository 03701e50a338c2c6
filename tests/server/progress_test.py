#!/usr/bin/env python3
"""A client that waits until its watch has reached a revision, as Kubernetes' API server does, needs to request progress only once."""

import queue
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
import wire
from api import Api, identity, rpc_pb2 as pb
from cluster import Cluster
from waiting import wait_until

PROGRESS_REQUEST = wire.bytes_field(3, b"")  # the installed stubs lack it


class Stream:
    def __init__(self, test, api, **watch):
        self.requests = queue.SimpleQueue()
        self.responses = api.channel.stream_stream("/etcdserverpb.Watch/Watch", identity, pb.WatchResponse.FromString)(
            iter(self.requests.get, None), timeout=60 * testenv.time_scale())
        test.addCleanup(self.requests.put, None)
        test.addCleanup(self.responses.cancel)
        self.requests.put(pb.WatchRequest(create_request=pb.WatchCreateRequest(**watch)).SerializeToString())
        self.requests.put(PROGRESS_REQUEST)
        test.assertTrue(next(self.responses).created)

    def until(self, is_last):
        """Returns the responses up to the one that is the last."""
        received = [next(self.responses)]
        while not is_last(received[-1]):
            received.append(next(self.responses))
        return received


class Progress(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster("kvd", 3))
        self.writer, self.watcher = (self.enterContext(Api(server.endpoint)) for server in self.cluster.servers[:2])

    def test_only_a_watch_with_progress_notify_is_told_of_writes_at_another_member(self):
        def is_told():
            """On a busy machine, the write can come after the time in which it would be reported."""
            streams = [Stream(self, self.watcher, key=b"quiet", progress_notify=notify) for notify in (True, False)]
            for stream in streams:
                stream.until(lambda response: response.watch_id == -1)
            self.writer.put(b"busy", b"")
            self.watcher.range(b"busy")
            self.writer.put(b"quiet", b"")
            notified, plain = (stream.until(lambda response: response.events) for stream in streams)
            self.assertEqual(len(plain), 1)
            self.assertEqual([one.header.revision for one in notified[:-1]], [plain[0].header.revision - 1] * (len(notified) - 1))
            self.watcher.range(b"quiet")
            return len(notified) == 2

        wait_until(is_told, "a notification follows a write", 60)

    def test_a_request_is_answered_when_the_watcher_has_caught_up(self):
        for _ in range(40):
            revision = self.writer.put(b"key", b"x" * 100_000).header.revision
        self.watcher.range(b"key")
        received = Stream(self, self.watcher, key=b"key", start_revision=1, progress_notify=True).until(lambda one: not one.events)
        self.assertEqual((sum(len(one.events) for one in received), received[-1].header.revision), (40, revision))


if __name__ == "__main__":
    unittest.main()
