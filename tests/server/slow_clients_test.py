#!/usr/bin/env python3
"""Clients that read slowly or never. They lose nothing until the server needs it, and memory stays bounded."""

import base64
import http.client
import json
import resource
import socket
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import ports
import testenv
import wire
from api import Api, rpc_pb2
from cluster import Cluster
from raw_grpc import WATCH, Client, ConnectionGroup, create_watch
from raw_http2 import WINDOW_UPDATE, frame
from waiting import wait_until

PATIENCE = 120 * testenv.time_scale()
VALUES = [bytes([number]) * 50_000 for number in range(200)]
ALL = wire.bytes_field(1, b"k/") + wire.bytes_field(2, b"k0")
ALL_AS_JSON = b'{"key":"ay8=","range_end":"azA="}'
RANGE = "/etcdserverpb.KV/Range"


class WithValues(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(Cluster("kvd", 1)).servers[0]
        self.api = self.enterContext(Api(self.server.endpoint))
        self.group = self.enterContext(ConnectionGroup())
        for number, value in enumerate(VALUES):
            self.api.put(b"k/%03d" % number, value, timeout=PATIENCE)
        self.messages = {}
        self.client = self.group.add(Client(self.server.client_port, self.on_message, window=1000))
        self.client.send(frame(WINDOW_UPDATE, 0, 0, (1 << 30).to_bytes(4)))
        self.client._update_windows = lambda _: None  # only read() opens the window of a stream

    def on_message(self, stream, data):
        self.messages.setdefault(stream, []).append(data)

    def begin(self, path, request):
        """Returns when the first bytes of the response have arrived."""
        stream = self.client.call(path, request)
        self.group.read_until(lambda: stream in self.client._messages, PATIENCE, "begun")
        return stream

    def read(self, stream):
        self.client.send(frame(WINDOW_UPDATE, 0, stream, (1 << 30).to_bytes(4)))
        self.group.read_until(lambda: stream in self.client.ended_streams, PATIENCE, "complete")
        return self.messages.pop(stream)

    def watch_as_json(self):
        """Returns the response, after the watch is created."""
        connection = http.client.HTTPConnection(self.server.endpoint, timeout=PATIENCE)
        self.addCleanup(connection.close)
        request = {"create_request": {**json.loads(ALL_AS_JSON), "prev_kv": True}}
        connection.request("POST", "/v3/watch", json.dumps(request))
        response = connection.getresponse()
        self.assertTrue(json.loads(response.readline())["result"]["created"])
        return response

    def put_small_values(self, count):
        values = [number.to_bytes(4) * 500 for number in range(count)]
        puts = [{"request_put": {"key": b"k/small/%05d" % number, "value": value}} for number, value in enumerate(values)]
        for first in range(0, count, 100):
            self.api.kv.Txn(rpc_pb2.TxnRequest(success=puts[first : first + 100]), timeout=PATIENCE)
        return values

    def assert_deleted(self, line, values):
        self.assertTrue([base64.b64decode(event["prev_kv"]["value"]) for event in json.loads(line)["result"]["events"]] == values)

    def assert_all_values(self, *responses):
        self.assertTrue([kv.value for one in responses for kv in rpc_pb2.RangeResponse.FromString(one).kvs] == VALUES)


class Paused(WithValues):
    def test_unread_streams_hold_up_no_other_call_of_their_connection(self):
        streams = [self.begin(RANGE + "Stream", ALL) for _ in range(40)]
        lists = [self.begin(RANGE, ALL) for _ in range(12)]
        self.assert_all_values(*self.read(self.client.call(RANGE, ALL)))
        for stream in (streams[-1], streams[0], self.client.call(RANGE + "Stream", ALL)):
            self.assert_all_values(*(dict(wire.decode(one))[1] for one in self.read(stream)))
        self.assert_all_values(*self.read(lists[0]))

    def test_many_unread_watches_of_one_connection_are_kept(self):
        for _ in range(200):
            self.begin(WATCH, create_watch(b"k/", b"k0", start=1))
            self.group.read_until(lambda: all(self.client._messages.values()), PATIENCE, "sent events")
        last = self.client.call(RANGE, ALL)
        self.assert_all_values(*self.read(last))
        self.assertEqual(self.client.ended_streams, {last})

    def test_responses_have_the_same_bytes_while_memory_is_short(self):
        descending = wire.int_field(5, 2) + wire.int_field(6, 4)
        ranges = [ALL, ALL + wire.int_field(3, 60), ALL + descending, ALL + descending + wire.int_field(8, 1)]
        calls = [(RANGE, one) for one in ranges]
        calls.append(("/etcdserverpb.KV/Txn", b"".join(wire.bytes_field(2, wire.bytes_field(1, one)) for one in ranges[1:] * 2)))
        before = [self.read(self.client.call(*call)) for call in calls]
        for _ in range(12):
            self.begin(RANGE, ALL)
        self.assertTrue([self.read(self.client.call(*call)) for call in calls] == before)

    def test_paused_lists_neither_delay_a_compaction_nor_lose_their_keys(self):
        stream, chunks = self.begin(RANGE, ALL), self.begin(RANGE + "Stream", ALL)
        connection = http.client.HTTPConnection(self.server.endpoint, timeout=PATIENCE)
        self.addCleanup(connection.close)
        connection.request("POST", "/v3/kv/range", ALL_AS_JSON)
        response = connection.getresponse()
        deletion = self.begin("/etcdserverpb.KV/DeleteRange", ALL + wire.int_field(3, 1))
        revision = self.api.put(b"other", b"", timeout=PATIENCE).header.revision
        self.api.kv.Compact(rpc_pb2.CompactionRequest(revision=revision, physical=True), timeout=PATIENCE)
        self.api.maintenance.Defragment(rpc_pb2.DefragmentRequest(), timeout=PATIENCE)
        self.assert_all_values(*self.read(stream))
        self.assert_all_values(*(dict(wire.decode(one))[1] for one in self.read(chunks)))
        self.assertTrue([kv.value for kv in rpc_pb2.DeleteRangeResponse.FromString(*self.read(deletion)).prev_kvs] == VALUES)
        self.assertTrue([base64.b64decode(kv["value"]) for kv in json.load(response)["kvs"]] == VALUES)

    def test_a_paused_watch_neither_delays_a_compaction_nor_loses_its_events(self):
        request = rpc_pb2.WatchRequest(create_request={"key": b"k/", "range_end": b"k0", "start_revision": 1, "prev_kv": True})
        stream = self.begin(WATCH, request.SerializeToString())
        for _ in range(2):
            for number, value in enumerate(VALUES):
                revision = self.api.put(b"k/%03d" % number, value, timeout=PATIENCE).header.revision
            self.api.kv.Compact(rpc_pb2.CompactionRequest(revision=revision, physical=True), timeout=PATIENCE)
        self.api.maintenance.Defragment(rpc_pb2.DefragmentRequest(), timeout=PATIENCE)
        self.client.send(frame(WINDOW_UPDATE, 0, stream, (1 << 30).to_bytes(4)))
        events = []

        def has_all():
            for response in map(rpc_pb2.WatchResponse.FromString, self.messages.pop(stream, [])):
                self.assertFalse(response.canceled)
                events.extend((event.kv.value, event.prev_kv.value) for event in response.events)
            return len(events) >= 3 * len(VALUES)

        self.group.read_until(has_all, PATIENCE, "complete")
        self.assertTrue(events == [(value, b"") for value in VALUES] + [(value, value) for value in VALUES * 2])

    def test_a_json_watch_gets_later_events_after_a_large_revision(self):
        values = VALUES + self.put_small_values(300)
        response = self.watch_as_json()
        self.api.raw("/etcdserverpb.KV/DeleteRange", ALL, PATIENCE)
        revisions = [self.api.put(b"k/", b"", timeout=PATIENCE).header.revision for _ in range(3)]
        events = []
        while len(events) < len(values) + len(revisions):
            events += json.loads(response.readline())["result"]["events"]
        self.assertTrue([base64.b64decode(event["prev_kv"]["value"]) for event in events[:-3]] == values)
        self.assertEqual([int(event["kv"]["mod_revision"]) for event in events[-3:]], revisions)

    def test_a_json_watch_ends_after_the_revision_that_it_has_begun(self):
        response = self.watch_as_json()
        self.api.raw("/etcdserverpb.KV/DeleteRange", ALL, PATIENCE)
        beginning = response.read(1)
        self.api.auth.UserAdd(rpc_pb2.AuthUserAddRequest(name="root", password="secret"), timeout=PATIENCE)
        self.api.auth.UserGrantRole(rpc_pb2.AuthUserGrantRoleRequest(user="root", role="root"), timeout=PATIENCE)
        self.api.auth.AuthEnable(rpc_pb2.AuthEnableRequest(), timeout=PATIENCE)
        deletion, cancellation, error = (beginning + response.read()).splitlines()
        self.assert_deleted(deletion, VALUES)
        self.assertTrue(json.loads(cancellation)["result"]["canceled"])
        self.assertEqual(json.loads(error)["error"]["http_code"], 403)

    def test_a_json_watch_is_told_that_the_member_stops(self):
        response = self.watch_as_json()
        self.server.terminate(PATIENCE)
        self.assertEqual(json.loads(response.read())["error"]["code"], 14)

    def test_paused_streams_that_fit_into_memory_together_survive_a_compaction(self):
        streams = [self.begin(RANGE + "Stream", ALL) for _ in range(8)]
        revision = self.api.put(b"other", b"", timeout=PATIENCE).header.revision
        self.api.kv.Compact(rpc_pb2.CompactionRequest(revision=revision, physical=True), timeout=PATIENCE)
        for stream in streams:
            self.assert_all_values(*(dict(wire.decode(one))[1] for one in self.read(stream)))

    def test_more_paused_streams_than_fit_into_memory_delay_no_compaction(self):
        streams = [self.begin(RANGE + "Stream", ALL) for _ in range(20)]
        revision = self.api.put(b"other", b"", timeout=PATIENCE).header.revision
        self.api.kv.Compact(rpc_pb2.CompactionRequest(revision=revision, physical=True), timeout=PATIENCE)
        self.assert_all_values(*self.read(self.client.call(RANGE, ALL)))
        self.assertEqual(self.client.ended_streams.intersection(streams), set(), "none was reset")

    def test_unread_snapshots_hold_up_no_backup(self):
        wait_until(lambda: self.server.metric("kvd_command_version") > 1, "no entry can come between the snapshots")
        streams = [self.begin("/etcdserverpb.Maintenance/Snapshot", b"") for _ in range(10)]
        self.assertTrue(self.read(streams[-1]) == self.read(streams[0]))

    def test_comparisons_of_many_values_are_evaluated_to_their_end(self):
        def succeeds(*values):
            compare = [{"key": b"k/", "range_end": b"k0", "target": "VALUE", "result": "NOT_EQUAL", "value": one} for one in values]
            success, failure = ([{"request_range": {"key": key}}] for key in (b"k/001", b"k/000"))
            response = self.api.kv.Txn(rpc_pb2.TxnRequest(compare=compare, success=success, failure=failure), timeout=PATIENCE)
            self.assertEqual(response.responses[0].response_range.kvs[0].key, b"k/%03d" % response.succeeded)
            return response.succeeded

        self.assertEqual([succeeds(b"a", b"b"), succeeds(b"a", VALUES[-1]), succeeds(VALUES[0], b"b")], [True, False, False])


class Crowds(WithValues):
    CLIENTS = 1000
    MEMORY_MAX = 1 << 30  # their responses have 6 GB or more

    @classmethod
    def setUpClass(cls):
        most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))

    def test_a_thousand_clients_that_never_read(self):
        sockets = []
        for number in range(self.CLIENTS):
            if number % 3 == 0:
                sockets.append(socket.create_connection(("127.0.0.1", self.server.client_port)))
                sockets[-1].sendall(b"POST /v3/kv/range HTTP/1.1\r\nContent-Length: %d\r\n\r\n%s" % (len(ALL_AS_JSON), ALL_AS_JSON))
            else:
                client = Client(self.server.client_port, None)
                client.call(RANGE if number % 3 == 1 else RANGE + "Stream", ALL)
                sockets.append(client.socket)
            self.enterContext(sockets[-1]).settimeout(PATIENCE)
        self.assert_all_values(self.api.raw(RANGE, ALL, PATIENCE))
        for one in sockets:
            wait_until(lambda one=one: len(one.recv(1000, socket.MSG_PEEK)) == 1000, "each response has begun", PATIENCE)
        self.assert_all_values(self.api.raw(RANGE, ALL, PATIENCE))
        self.assert_little_memory()

    def test_many_watches_of_a_large_revision_that_are_never_read(self):
        values = VALUES + self.put_small_values(5000)
        request = rpc_pb2.WatchRequest(create_request={"key": b"k/", "range_end": b"k0", "prev_kv": True})
        unread = []
        for _ in range(150):
            unread.append(self.watch_as_json())
            client = Client(self.server.client_port, None)
            self.enterContext(client.socket)
            client.call(WATCH, request.SerializeToString())
        response = self.watch_as_json()
        wait_until(lambda: self.server.metric("etcd_debugging_mvcc_watcher_total") == 301, "all watch", PATIENCE)
        self.api.raw("/etcdserverpb.KV/DeleteRange", ALL, PATIENCE)
        self.assert_deleted(response.readline(), values)
        wait_until(lambda: self.server.metric("etcd_debugging_mvcc_events_total") == 301 * len(values), "all are served", PATIENCE)
        self.assert_little_memory()

    def assert_little_memory(self):
        peak = int(Path(f"/proc/{self.server.process.pid}/status").read_text().split("VmHWM:")[1].split()[0]) << 10
        print(f"peak memory: {peak >> 20} MiB")
        self.assertLess(peak, self.MEMORY_MAX)


class FewDescriptors(unittest.TestCase):
    def test_silent_connections_to_any_port_give_way_to_clients(self):
        server = self.enterContext(Cluster("kvd", 1)).servers[0]
        server.terminate()
        port = ports.free_port()
        command = ["prlimit", "--nofile=512", *server.command(), f"--listen-metrics-urls=http://127.0.0.1:{port}",
                   "--max-connections-per-address=1000"]
        server.command = lambda: command
        server.start().wait_healthy()
        for _ in range(600):
            self.enterContext(socket.create_connection(("127.0.0.1", port)))
        server.wait_for_log("event=connections-refused")

        def connects():
            connection = http.client.HTTPConnection(server.endpoint, timeout=PATIENCE)
            self.addCleanup(connection.close)
            try:
                connection.request("GET", "/version")
                return connection.getresponse().status == 200
            except (OSError, http.client.HTTPException):
                connection.close()
                return False

        for _ in range(100):
            wait_until(connects, "a client is served", 60)
        server.wait_for_log("idle_connection")


if __name__ == "__main__":
    unittest.main(verbosity=1)
