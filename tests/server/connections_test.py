#!/usr/bin/env python3
"""Large responses, many leases, and requests of the JSON API whose bodies do not end."""

import base64
import http.client
import json
import socket
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
import wire
from api import Api, grpc
from cluster import Cluster
from raw_grpc import Client, ConnectionGroup
from raw_http2 import (
    CONTINUATION, DATA, END_HEADERS, GOAWAY, HEADERS, WINDOW_UPDATE, Connection, field, frame, request_head, take_frames,
)
from waiting import wait_until

VALUES = [bytes([number]) * 500_000 for number in range(14)]
LEASE = "/etcdserverpb.Lease/Lease"
PATIENCE = 60 * testenv.time_scale()


def text(data):
    return base64.b64encode(data).decode()


def chunk(data):
    return b"%x\r\n%s\r\n" % (len(data), data)


class Connections(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(Cluster("kvd", 1)).servers[0]
        with Api(cls.server.endpoint) as api:
            for number, value in enumerate(VALUES):
                api.put(b"large/%02d" % number, value, timeout=60)

    def setUp(self):
        self.http = http.client.HTTPConnection("127.0.0.1", self.server.client_port, timeout=60)
        self.addCleanup(self.http.close)

    def post(self, path, request):
        self.http.request("POST", f"/v3/{path}", json.dumps(request))
        return json.load(self.http.getresponse())

    def open_body(self, path):
        stream = self.enterContext(socket.create_connection(("127.0.0.1", self.server.client_port), timeout=60))
        stream.sendall(b"POST /v3/%s HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n" % path)
        return stream

    def read_until(self, stream, wanted):
        received = b""
        while wanted not in received:
            more = stream.recv(65536)
            self.assertTrue(more, received)
            received += more
        return received

    def test_a_write_with_a_large_response_is_answered_as_json(self):
        prefix = {"key": text(b"large/"), "range_end": text(b"large0")}
        response = self.post("kv/txn", {"success": [{"request_put": {"key": text(b"x")}}, {"request_range": prefix}]})
        found = response["responses"][1]["response_range"]
        self.assertEqual(found["count"], str(len(VALUES)))
        self.assertTrue([base64.b64decode(kv["value"]) for kv in found["kvs"]] == VALUES)
        self.assertEqual(self.post("kv/range", {"key": text(b"x")})["count"], "1")

    def test_a_deeply_nested_transaction_has_its_response(self):
        op = {"request_put": {"key": text(b"deep")}}
        for _ in range(99):
            op = {"request_txn": {"success": [op]}}
        self.assertTrue(self.post("kv/txn", {"success": [op]})["succeeded"])

    def test_each_renewal_of_an_open_body_is_served_when_it_arrives(self):
        self.post("lease/grant", {"ID": 7, "TTL": 600})
        stream = self.open_body(b"lease/keepalive")
        for _ in range(3):
            stream.sendall(chunk(b'{"ID"') + chunk(b":7}\n"))
            self.read_until(stream, b'"TTL":"600"')
        stream.sendall(chunk(b""))
        self.read_until(stream, b"0\r\n\r\n")
        stream.sendall(b"GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n")
        self.read_until(stream, b"etcdserver")

    def test_a_watch_is_created_and_canceled_on_an_open_body(self):
        stream = self.open_body(b"watch")
        stream.sendall(chunk(b'{"create_request":{"key":"dw==","watch_id":5}}'))
        self.read_until(stream, b'"created":true')
        stream.sendall(chunk(b'{"cancel_request":{"watch_id":5}}'))
        self.read_until(stream, b'"canceled":true')
        stream.sendall(chunk(b"nonsense"))
        self.read_until(stream, b'{"error":')

    def test_an_open_body_is_served_over_http2(self):
        with Connection(self.server.client_port) as connection:
            connection.socket.settimeout(60)
            head = request_head("/v3/lease/keepalive", content_type="application/json")
            connection.send(frame(HEADERS, END_HEADERS, 1, head))
            for lease in (b"81", b"82"):
                connection.send(frame(DATA, 0, 1, b'{"ID":%s}' % lease))
                self.read_until(connection.socket, b'"ID":"%s"' % lease)

    def test_all_renewals_of_a_long_body_are_served(self):
        self.http.request("POST", "/v3/lease/keepalive", b'{"ID":9}\n' * 5000)
        self.assertEqual(self.http.getresponse().read().count(b'"ID":"9"'), 5000)

    def test_headers_in_too_many_frames_are_refused_with_the_reason(self):
        with Connection(self.server.client_port) as connection:
            connection.socket.settimeout(60)
            more = frame(CONTINUATION, 0, 1, field("x", "y" * 16000))
            connection.send(frame(HEADERS, 0, 1, request_head()) + more * 12)
            frames = take_frames(bytearray(self.read_until(connection.socket, b"header_size")))
        self.assertEqual(frames[-1][0], GOAWAY)
        wait_until(lambda: 'reason="header_size"' in self.server.log(), "the limit is logged", 60)


class ManyLeases(unittest.TestCase):
    def test_leases_with_checkpoints_are_renewed_with_few_writes(self):
        server, leases, answers = self.enterContext(Cluster("kvd", 1)).servers[0], range(1, 1001), []
        with ConnectionGroup() as group:
            client = group.add(Client(server.client_port, lambda _, data: answers.append(data)))
            client.call_many("/etcdserverpb.Lease/LeaseGrant", [wire.int_field(1, 3600) + wire.int_field(2, one) for one in leases])
            group.read_until(lambda: len(answers) == len(leases), 120, "granted")
        server.kill()
        server.start().wait_healthy(60)
        time.sleep(2.5)  # until the new leader has stored their remaining time
        before, ttls = server.metric("etcd_server_proposals_committed_total"), []
        with ConnectionGroup() as group:
            client = group.add(Client(server.client_port, lambda _, data: ttls.append(dict(wire.decode(data)).get(3))))
            client.call("/etcdserverpb.Lease/LeaseKeepAlive", *(wire.int_field(1, one) for one in leases))
            group.read_until(lambda: len(ttls) == len(leases), 120, "renewed")
        self.assertEqual(set(ttls), {3600})
        self.assertLess(server.metric("etcd_server_proposals_committed_total") - before, len(leases) / 2)


class UnreadResponses(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(Cluster("kvd", 1, ("--max-request-bytes=8000000",))).servers[0]
        self.group = self.enterContext(ConnectionGroup())
        self.api = self.enterContext(Api(self.server.endpoint))
        self.grant([1])

    def grant(self, leases):
        client = self.group.add(Client(self.server.client_port, lambda *_: None))
        client.call_many(LEASE + "Grant", [wire.int_field(1, 3600) + wire.int_field(2, one) for one in leases])
        self.group.read_until(lambda: len(client.ended_streams) == len(leases), PATIENCE, "granted")

    def assert_answered_beside(self, path, bodies, *small):
        """The responses to `bodies` have no window, until the small calls and a renewal have been answered."""
        answered = set()
        client = self.group.add(Client(self.server.client_port, lambda stream, _: answered.add(stream), window=0))
        client.send(frame(WINDOW_UPDATE, 0, 0, (1 << 30).to_bytes(4)))

        def read(*streams):
            client.send(b"".join(frame(WINDOW_UPDATE, 0, one, (1 << 24).to_bytes(4)) for one in streams))
            self.group.read_until(lambda: answered.issuperset(streams), PATIENCE, "answered")

        large = [client.call(path, body) for body in bodies]
        for call in 2 * [(LEASE + "KeepAlive", wire.int_field(1, 1)), *small]:
            read(client.call(*call))
        read(*large)

    def test_renewals_pass_values_that_are_larger_than_the_room_for_small_responses(self):
        self.api.put(b"large", bytes(4_000_000), timeout=PATIENCE)
        self.assert_answered_beside("/etcdserverpb.KV/Range", 6 * [wire.bytes_field(1, b"large")])

    def test_renewals_pass_lists_of_leases(self):
        self.grant(range(1 << 62, (1 << 62) + 3000))
        self.assert_answered_beside(LEASE + "Leases", 600 * [b""])

    def test_renewals_pass_the_keys_of_a_lease(self):
        self.api.put(bytes(1 << 20), b"", lease=1, timeout=PATIENCE)
        self.assert_answered_beside(LEASE + "TimeToLive", 24 * [wire.int_field(1, 1) + wire.int_field(2, 1)])

    def test_renewals_pass_the_value_of_an_election(self):
        self.api.put(b"e/1", bytes(1 << 20), timeout=PATIENCE)
        self.assert_answered_beside("/v3electionpb.Election/Leader", 24 * [wire.bytes_field(1, b"e")])

    def test_small_responses_of_these_methods_pass_large_values(self):
        self.api.put(b"e/1", b"", lease=1, timeout=PATIENCE)
        self.api.put(b"large", bytes(200_000), timeout=PATIENCE)
        self.assert_answered_beside("/etcdserverpb.KV/Range", 120 * [wire.bytes_field(1, b"large")], (LEASE + "Leases", b""),
                                    (LEASE + "TimeToLive", wire.int_field(1, 1) + wire.int_field(2, 1)),
                                    ("/v3electionpb.Election/Leader", wire.bytes_field(1, b"e")))


class WithoutQuorum(unittest.TestCase):
    """More than 65,536 requests of other clients wait for the leader."""

    def setUp(self):
        self.server, other = self.enterContext(Cluster("kvd", 2)).servers
        other.kill()

    def send_and_leave(self, send):
        with ConnectionGroup() as group:
            client = group.add(Client(self.server.client_port, lambda *_: None))
            client.socket.settimeout(PATIENCE)
            send(client)
            last = client.call("/etcdserverpb.Maintenance/Status", b"")
            group.read_until(lambda: last in client.ended_streams, PATIENCE, "read by the server")

    def assert_a_renewal_waits(self):
        with Api(self.server.endpoint) as api, self.assertRaises(grpc.RpcError) as ended:
            next(api.channel.stream_stream(LEASE + "KeepAlive")(iter([wire.int_field(1, 1)]), timeout=1))
        self.assertNotEqual(ended.exception.code(), grpc.StatusCode.RESOURCE_EXHAUSTED)

    def test_queries_of_the_ttl_leave_room_for_renewals(self):
        self.send_and_leave(lambda client: client.call_many(LEASE + "TimeToLive", 66_000 * [b""]))
        self.assert_a_renewal_waits()

    def test_streams_that_have_ended_leave_room_for_renewals(self):
        for _ in range(40):
            self.send_and_leave(lambda client: client.call(LEASE + "KeepAlive", *4096 * [b""]))
        self.assert_a_renewal_waits()


if __name__ == "__main__":
    unittest.main(verbosity=1)
