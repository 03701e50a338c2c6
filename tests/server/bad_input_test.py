#!/usr/bin/env python3
"""Invalid and hostile input to the ports of a running server. It is refused; the server keeps running and loses nothing."""

import os
import random
import re
import signal
import socket
import struct
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import flood  # noqa: E402
import testenv  # noqa: E402
import raw_http2 as h2  # noqa: E402
import wire  # noqa: E402
from api import Api, grpc, rpc_pb2  # noqa: E402
from cluster import Cluster  # noqa: E402
from waiting import wait_until  # noqa: E402
from watch_stream import WatchStream  # noqa: E402

CANARIES = 50
CLOSE_SECONDS = 10
LOG_LINE = re.compile(r"\d{4}-\d\d-\d\dT[\d:.]+Z (?:debug|info|warning|error) event=|---- start ")
FOUR_GIGABYTES_PREFIX = b"\x00\xff\xff\xff\xff"  # a gRPC message that claims to have 4 GiB


class BadInputTestCase(unittest.TestCase):
    """Base class: a cluster with some keys.

    After each test, all members must be running, accept writes and return these keys, and no library may have written to their
    logs by itself.
    """

    SIZE = 1

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster("kvd", cls.SIZE)
        cls.cluster.start()
        cls.server = cls.cluster.servers[0]
        cls.patience = CLOSE_SECONDS * testenv.time_scale()
        with Api(cls.server.endpoint) as api:
            for number in range(CANARIES):
                api.put(b"canary/%02d" % number, b"alive %d" % number, timeout=30)

    @classmethod
    def tearDownClass(cls):
        cls.cluster.__exit__(None, None, None)

    def tearDown(self):
        self.assert_cluster_is_intact()

    def assert_cluster_is_intact(self):
        for server in self.cluster.servers:
            self.assertTrue(server.is_running(), f"{server.name} has died\n{server.log_tail()}")
            self.assertEqual([line for line in server.log().splitlines() if not LOG_LINE.match(line)], [])
            with Api(server.endpoint) as api:
                api.put(b"after", b"the attack", timeout=30)
                found = api.range(b"canary/", range_end=b"canary0", timeout=30).kvs
        self.assertEqual([kv.value for kv in found], [b"alive %d" % n for n in range(CANARIES)])

    def connect(self, hello=True):
        return h2.Connection(self.server.client_port, hello)

    def assert_refused(self, data: bytes, hello=True):
        """The server must close the connection."""
        with self.connect(hello) as connection:
            connection.send(data)
            self.assertTrue(connection.closed_within(self.patience), "the connection stays open")


class InvalidHttp2(BadInputTestCase):
    def test_random_bytes(self):
        noise = random.Random(1)
        for size in (1, 24, 1000, 100000):
            with self.connect(hello=False) as connection:
                connection.send(noise.randbytes(size))

    def test_random_bytes_after_the_preface(self):
        self.assert_refused(h2.PREFACE + random.Random(2).randbytes(65536), hello=False)

    def test_frame_longer_than_allowed(self):
        self.assert_refused(h2.frame(h2.DATA, 0, 1, b"", length=0xFFFFFF))

    def test_frame_that_never_ends(self):
        with self.connect() as connection:
            connection.send(h2.frame(h2.HEADERS, h2.END_HEADERS, 1, b"\x00", length=5000))

    def test_settings_of_the_wrong_length(self):
        self.assert_refused(h2.frame(h2.SETTINGS, 0, 0, b"12345"))

    def test_settings_on_a_stream(self):
        self.assert_refused(h2.frame(h2.SETTINGS, 0, 3))

    def test_settings_that_are_forbidden(self):
        self.assert_refused(h2.frame(h2.SETTINGS, 0, 0, struct.pack(">HI", 4, 0xFFFFFFFF)))

    def test_headers_on_an_even_stream(self):
        self.assert_refused(h2.frame(h2.HEADERS, h2.END_HEADERS, 2, h2.request_head()))

    def test_invalid_hpack(self):
        self.assert_refused(h2.frame(h2.HEADERS, h2.END_HEADERS, 1, b"\xff\xff\xff\xff\xff\xff\xff"))

    def test_data_on_a_stream_that_is_not_open(self):
        self.assert_refused(h2.frame(h2.DATA, 0, 7, b"hello"))

    def test_push_from_a_client(self):
        self.assert_refused(h2.frame(h2.PUSH_PROMISE, h2.END_HEADERS, 1, struct.pack(">I", 2)))

    def test_window_that_overflows(self):
        grow = h2.frame(h2.WINDOW_UPDATE, 0, 0, struct.pack(">I", 0x7FFFFFFF))
        self.assert_refused(grow + grow)

    def test_padding_longer_than_the_frame(self):
        self.assert_refused(h2.frame(h2.HEADERS, h2.END_HEADERS | h2.PADDED, 1, b"\xff" + h2.request_head()))

    def test_continuation_without_headers(self):
        self.assert_refused(h2.frame(h2.CONTINUATION, 0, 1, h2.request_head()))

    def test_another_frame_between_header_frames(self):
        self.assert_refused(h2.frame(h2.HEADERS, 0, 1, h2.request_head()) + h2.frame(h2.PING, 0, 0, bytes(8)))

    def test_ping_of_the_wrong_length(self):
        self.assert_refused(h2.frame(h2.PING, 0, 0, b"short"))

    def test_many_idle_connections(self):
        idle = [self.connect(hello=number % 2 == 0) for number in range(200)]
        self.assert_cluster_is_intact()
        for connection in idle:
            connection.socket.close()


class Floods(BadInputTestCase):
    """What the sender of a flood is told. interference_test.py measures what other clients notice."""

    def assert_stopped(self, frames: bytes, reason: bytes):
        with self.connect() as connection:
            connection.socket.settimeout(self.patience)
            connection.send(frames)
            reasons = [body[8:] for kind, _, _, body in connection.frames_within(self.patience) if kind == h2.GOAWAY]
            self.assertIn(reason, reasons)
            self.assertTrue(connection.closed_within(self.patience), "the connection stays open")

    def test_pings(self):
        for count in (1000, 20_000):
            self.assert_stopped(flood.PING * count, b"too_many_pings")

    def test_settings(self):
        self.assert_stopped(flood.SETTINGS * 1000, b"too_many_settings")
        self.assert_refused(flood.SETTINGS * 200_000)

    def test_resets(self):
        frames = flood.resets(1, 30_000)
        if testenv.time_scale() == 1:
            self.assert_stopped(frames, b"too_many_resets")
        else:  # with a sanitizer, the server may read them at a rate that is allowed
            with self.connect() as connection:
                connection.send(frames)

    def test_continuations(self):
        self.assert_refused(flood.continuations(1, 2000))


class InvalidGrpc(BadInputTestCase):
    def response_headers(self, head: bytes, body: bytes = b"", end=True) -> bytes:
        """Returns the header blocks of the response to a request. They are not decoded, but contain the texts."""
        flags = h2.END_HEADERS | (0 if body or not end else h2.END_STREAM)
        with self.connect() as connection:
            connection.send(h2.frame(h2.HEADERS, flags, 1, head))
            if body:
                connection.send(h2.frame(h2.DATA, h2.END_STREAM if end else 0, 1, body))
            return b"".join(f[3] for f in connection.frames_within(1.0) if f[0] == h2.HEADERS and f[2] == 1)

    def status_of(self, method: str, request: bytes):
        with Api(self.server.endpoint) as api:
            try:
                api.raw(method, request, timeout=30)
            except grpc.RpcError as error:
                return error.code(), error.details()
        return grpc.StatusCode.OK, ""

    def test_message_that_claims_four_gigabytes(self):
        self.assertTrue(self.response_headers(h2.request_head(), FOUR_GIGABYTES_PREFIX + b"x" * 100, end=False))

    def test_incomplete_message(self):
        self.assertTrue(self.response_headers(h2.request_head(), b"\x00\x00\x00\x00\x0aabc"))

    def test_no_message_at_all(self):
        self.assertTrue(self.response_headers(h2.request_head()))

    def test_compressed_message_without_an_encoding(self):
        self.assertTrue(self.response_headers(h2.request_head(), b"\x01\x00\x00\x00\x03abc"))

    def test_invalid_gzip(self):
        self.assertTrue(self.response_headers(h2.request_head(grpc_encoding="gzip"), b"\x01\x00\x00\x00\x03abc"))

    def test_gzip_bomb(self):
        process, size = Path(f"/proc/{self.server.process.pid}"), 128 << 20

        def peak_memory() -> int:
            return int((process / "status").read_text().split("VmHWM:")[1].split()[0]) << 10

        (process / "clear_refs").write_text("5")  # forgets the earlier peaks
        before = peak_memory()
        with Api(self.server.endpoint) as api, self.assertRaises(grpc.RpcError) as refused:
            api.channel.unary_unary("/etcdserverpb.KV/Put")(bytes(size), timeout=60 * testenv.time_scale(), compression=grpc.Compression.Gzip)
        self.assertEqual(refused.exception.code(), grpc.StatusCode.RESOURCE_EXHAUSTED)
        self.assertIn("larger than max", refused.exception.details())
        self.assertLess(peak_memory() - before, size // 2)

    def test_other_content_type(self):
        self.assertTrue(self.response_headers(h2.request_head(content_type="text/plain"), b"hello"))

    def test_invalid_timeouts(self):
        for timeout in ("soon", "-1S", "99999999999999H", ""):
            self.assertTrue(self.response_headers(h2.request_head(grpc_timeout=timeout), b"\x00\x00\x00\x00\x00"))

    def test_invalid_protobuf(self):
        for request in (b"\xff" * 10, b"\x0a\x7fshort", b"\x0a\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff", b"\x80"):
            code, text = self.status_of("/etcdserverpb.KV/Put", request)
            self.assertEqual(code, grpc.StatusCode.INTERNAL, text)
            self.assertIn("unmarshal", text)

    def test_strings_that_are_not_utf8(self):
        self.server.process.send_signal(signal.SIGHUP)
        self.server.wait_for_log("event=settings-reloaded")  # follows the lines that earlier tests have caused
        before = self.server.log()
        for method, field in (("Auth/UserAdd", 1), ("Auth/RoleDelete", 1), ("Cluster/MemberAdd", 1)):
            for _ in range(20):
                code, text = self.status_of(f"/etcdserverpb.{method}", wire.bytes_field(field, b"a\xff"))
                self.assertEqual(code, grpc.StatusCode.INTERNAL, text)
                self.assertIn("unmarshal", text)
        self.assertEqual(self.server.log(), before)

    def test_deeply_nested_transaction(self):
        # Each level is a TxnRequest with one RequestOp that contains the next level. No parser should accept so many.
        request = b""
        for _ in range(5000):
            request = wire.bytes_field(2, wire.bytes_field(4, request))
        code, _ = self.status_of("/etcdserverpb.KV/Txn", request)
        self.assertIn(code, (grpc.StatusCode.INTERNAL, grpc.StatusCode.INVALID_ARGUMENT))

    def test_sort_options_out_of_range(self):
        for option in (5, 6):
            request = wire.bytes_field(1, b"canary/") + wire.int_field(option, 9)
            self.assertEqual(self.status_of("/etcdserverpb.KV/Range", request),
                             (grpc.StatusCode.INVALID_ARGUMENT, "etcdserver: invalid sort option"))

    def test_oversized_requests(self):
        with Api(self.server.endpoint) as api:
            with self.assertRaises(grpc.RpcError) as caught:
                api.put(b"big", b"x" * 1_600_000, timeout=30)
            self.assertEqual(caught.exception.code(), grpc.StatusCode.INVALID_ARGUMENT)
            self.assertEqual(caught.exception.details(), "etcdserver: request is too large")
            with self.assertRaises(grpc.RpcError) as caught:
                api.put(b"big", b"x" * 50_000_000, timeout=60)
            self.assertEqual(caught.exception.code(), grpc.StatusCode.RESOURCE_EXHAUSTED)
            self.assertIn("received message larger than max", caught.exception.details())
            self.assertEqual(len(api.range(b"big", timeout=30).kvs), 0)

    def test_client_that_reads_nothing(self):
        with Api(self.server.endpoint) as api:
            for number in range(20):
                api.put(b"heavy/%d" % number, b"x" * 1_000_000, timeout=30)
        message = wire.bytes_field(1, b"heavy/") + wire.bytes_field(2, b"heavy0")
        ask = b"\x00" + struct.pack(">I", len(message)) + message
        hungry = []
        for _ in range(5):
            connection = self.connect()
            for stream in range(1, 21, 2):
                connection.send(h2.frame(h2.HEADERS, h2.END_HEADERS, stream, h2.request_head()))
                connection.send(h2.frame(h2.DATA, h2.END_STREAM, stream, ask))
            hungry.append(connection)
        self.assert_cluster_is_intact()
        for connection in hungry:
            connection.socket.close()
        with Api(self.server.endpoint) as api:
            api.kv.DeleteRange(rpc_pb2.DeleteRangeRequest(key=b"heavy/", range_end=b"heavy0"), timeout=30)

    def test_clients_that_watch_and_read_nothing(self):
        """The server does not keep 40 MB for each watcher that reads nothing, and a watcher that reads late misses nothing."""
        message = wire.bytes_field(1, wire.bytes_field(1, b"heavy/") + wire.bytes_field(2, b"heavy0"))
        ask = b"\x00" + struct.pack(">I", len(message)) + message
        deaf = []
        for _ in range(20):
            deaf.append(self.connect())
            deaf[-1].send(h2.frame(h2.HEADERS, h2.END_HEADERS, 1, h2.request_head("/etcdserverpb.Watch/Watch")))
            deaf[-1].send(h2.frame(h2.DATA, 0, 1, ask))
        with Api(self.server.endpoint) as api, Api(self.server.endpoint) as other, \
                WatchStream(other.channel) as late, WatchStream(api.channel) as prompt:
            for stream in (late, prompt):
                stream.create(key=b"heavy/", range_end=b"heavy0")
                self.assertTrue(next(stream).created)
            before = self.resident_bytes()
            for number in range(40):
                api.put(b"heavy/%d" % (number % 3), b"%02d" % number + b"x" * 1_000_000, timeout=30)
                self.assertEqual(next(prompt).events[0].kv.value[:2], b"%02d" % number)
            if testenv.time_scale() == 1:
                self.assertLess(self.resident_bytes() - before, 400 << 20)
            seen = []  # it gets the events from the history, several revisions in a response
            while len(seen) < 40:
                seen += [event.kv.value[:2] for event in next(late).events]
            self.assertEqual(seen, [b"%02d" % number for number in range(40)])
        for connection in deaf:
            connection.socket.close()
        with Api(self.server.endpoint) as api:
            api.kv.DeleteRange(rpc_pb2.DeleteRangeRequest(key=b"heavy/", range_end=b"heavy0"), timeout=30)

    def resident_bytes(self) -> int:
        status = Path(f"/proc/{self.server.process.pid}/status").read_text(encoding="ascii")
        return int(status.split("VmRSS:")[1].split()[0]) << 10

    def http_status(self, connection) -> int:
        """Returns the HTTP status. The server must close the connection after the response."""
        connection.socket.settimeout(self.patience)
        said = b""
        while more := connection.socket.recv(65536):
            said += more
        self.assertTrue(said.startswith(b"HTTP/1.1 "), said[:80])
        return int(said[9:12])

    def test_invalid_http1_requests(self):
        for status, request in ((400, b"GET / HTTP/9.9\r\n\r\n"), (431, b"GET " + b"/" * 100000 + b" HTTP/1.1\r\n\r\n"),
                                (413, b"POST /v3/kv/put HTTP/1.1\r\nContent-Length: 99999999999999\r\n\r\n{"),
                                (431, b"GET /health HTTP/1.1\r\n" + b"X: y\r\n" * 50000 + b"\r\n"),
                                (400, b"\r\n\r\n\r\n"), (400, b"NONSENSE\r\n\r\n"), (400, b"\x16\x03\x01")):
            with self.connect(hello=False) as connection:
                connection.send(request)
                self.assertEqual(self.http_status(connection), status, request[:40])
        self.assertEqual(self.server.http("/health")[0], 200)
        self.assertEqual(self.server.http("/no/such/page")[0], 404)


class InvalidPeerMessages(BadInputTestCase):
    """Three members that receive invalid input on their peer ports."""

    SIZE = 3

    def send(self, data: bytes, server=None, expect_close=True):
        port = (server or self.server).peer_port
        with socket.create_connection(("127.0.0.1", port), timeout=10) as stranger:
            stranger.settimeout(self.patience)
            try:
                stranger.sendall(data)
                if expect_close:
                    self.assertEqual(stranger.recv(1), b"", "the stranger was answered")
            except (ConnectionResetError, BrokenPipeError):
                pass

    def peer_frame(self, kind=3, length=None, body=b"", magic=b"KVRP", checksum=0):
        size = len(body) if length is None else length
        return magic + bytes([kind, 0, 0, 0]) + struct.pack("<IQ", size, checksum) + body

    def test_random_bytes(self):
        noise = random.Random(3)
        for server in self.cluster.servers:
            for size in (20, 64, 1024, 100000):
                self.send(noise.randbytes(size), server)

    def test_frames_with_a_wrong_length(self):
        for length in (0xFFFFFFFF, 0x7FFFFFFF, 84934657, 1025):
            for kind in (1, 2, 3):
                self.send(self.peer_frame(kind, length, b"x" * 64))

    def test_frames_of_unknown_kind(self):
        for kind in (0, 4, 255):
            self.send(self.peer_frame(kind, body=bytes(32)))

    def test_handshake_with_a_wrong_checksum(self):
        self.send(self.peer_frame(1, body=struct.pack("<IIQQQ", 1, 1, 7, 8, 9), checksum=1))

    def test_incomplete_handshake(self):
        self.send(self.peer_frame(1, length=32, body=bytes(10)), expect_close=False)

    def test_other_protocols(self):
        for hello in (b"GET /members HTTP/1.1\r\nHost: x\r\n\r\n", h2.PREFACE, b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc"):
            self.send(hello + bytes(64))

    def test_many_silent_connections(self):
        silent = [socket.create_connection(("127.0.0.1", self.server.peer_port)) for _ in range(300)]
        self.assert_cluster_is_intact()
        for stranger in silent:
            stranger.close()

    def test_file_descriptors_are_released(self):
        def descriptors() -> int:
            return len(os.listdir(f"/proc/{self.server.process.pid}/fd"))

        before = descriptors()
        for _ in range(300):
            self.send(b"KV", expect_close=False)
        wait_until(lambda: descriptors() <= before + 20, lambda: f"{descriptors()} descriptors go back to {before}", 3 * CLOSE_SECONDS)


class HostilePeer(BadInputTestCase):
    """Three members, and a server that connects to them as if it were one of them. Without certificates, everybody can do so."""

    SIZE = 3

    def setUp(self):
        self.states = []
        for server in self.cluster.servers:
            with Api(server.endpoint) as api:
                self.states.append(api.status(timeout=30))

    def accepts_writes(self, server) -> bool:
        self.assertTrue(server.is_running(), f"{server.name} has died\n{server.log_tail()}")
        with Api(server.endpoint) as api:
            try:
                return api.put(b"during", b"the attack", timeout=3) is not None
            except grpc.RpcError:
                return False

    def assert_cluster_is_intact(self):
        """Writes can time out while there is an election, or after the attack has taken the place of a member's connection."""
        for server in self.cluster.servers:
            wait_until(lambda server=server: self.accepts_writes(server), server.log_tail, seconds=60)
        super().assert_cluster_is_intact()

    def frame(self, kind: int, body: bytes) -> bytes:
        done = subprocess.run([testenv.binary("peer_frame"), str(kind)], input=body, capture_output=True, check=True, timeout=60)
        return done.stdout

    def connect_as(self, sender: int, number: int, messages: bytes) -> socket.socket:
        """Connects to a member, and sends messages at once: when the real sender connects again, this connection is closed."""
        server, state = self.cluster.servers[number], self.states[number]
        hello = struct.pack("<IIQQQ", 5, 5, state.header.cluster_id, sender, state.header.member_id)
        peer = socket.create_connection(("127.0.0.1", server.peer_port), timeout=self.patience)
        peer.sendall(self.frame(1, hello) + self.frame(3, messages))
        return peer

    def attack(self, messages: bytes) -> None:
        """Sends the messages to each member, in the name of another one."""
        for number in range(self.SIZE):
            with self.connect_as(self.states[number - 1].header.member_id, number, messages):
                self.assert_cluster_is_intact()

    @property
    def next_term(self) -> int:
        return max(state.raftTerm for state in self.states) + 1

    @staticmethod
    def append(term: int, previous: tuple, entries: list, commit: int = 0) -> bytes:
        """Each entry is a tuple of term, type and payload of less than 128 bytes."""
        return (struct.pack("<BQQQQQB", 3, term, *previous, commit, 0, len(entries)) +
                b"".join(struct.pack("<QBB", term, kind, len(payload)) + payload for term, kind, payload in entries))

    def test_the_last_term(self):
        """No election could reach a higher one, so there would never be a leader again."""
        for term in (2**64 - 1, 2**62 - 1):
            self.attack(self.append(term, (0, 0), []) + struct.pack("<BQBQQQQ", 4, term, 0, 0, 0, 0, 0) +
                        struct.pack("<BQB", 2, term, 0) + struct.pack("<BQBQQ", 1, term, 2, 2**64 - 1, 2**64 - 1))
        for server in self.cluster.servers:
            wait_until(lambda log=server.log_path: log.read_text().count("the term is higher than any") == 1, server.log_tail)

    def test_entries_that_differ_from_committed_ones(self):
        committed = min(state.raftIndex for state in self.states)
        self.attack(self.append(self.next_term + 100, (committed - 2, 0), [(0, 0, b"")] * 100, 2**64 - 1))

    def test_a_configuration_without_voters(self):
        state = max(self.states, key=lambda one: one.raftIndex)
        term = self.next_term + 100
        self.attack(self.append(term, (state.raftIndex, state.raftTerm), [(term, 2, b"\x01\0\0\0")]))

    def test_acknowledgements_and_answers_to_nothing(self):
        term, last = self.next_term - 1, 2**64 - 1
        self.attack(struct.pack("<BQBQQQQ", 4, term, 1, last, last, last, last) + struct.pack("<BQQQ", 8, term, 0, last) +
                    struct.pack("<BQBQQ", 10, term, 1, 1, last) + struct.pack("<BQ", 5, term))

    def test_a_snapshot_of_random_bytes(self):
        stranger, term = 0x77, self.next_term + 100
        chunk = struct.pack("<BQBQQQQB", 9, term, 0, 1, 2**61, term, 0, 100) + random.Random(4).randbytes(100)
        with self.connect_as(stranger, 0, self.append(term, (0, 0), [])) as peer, Api(self.server.endpoint) as api:
            wait_until(lambda: api.status(timeout=30).leader == stranger)
            peer.sendall(self.frame(3, chunk))
            wait_until(lambda: "event=snapshot-receive-failed" in self.server.log_path.read_text())

    def test_random_proposals_and_peer_messages(self):
        noise = random.Random(5)
        payloads = [noise.randbytes(noise.randrange(1, 100)) for _ in range(200)]
        self.attack(b"".join(struct.pack("<BQB", 11, 1, len(payload)) + payload for payload in payloads) +
                    b"".join(struct.pack("<BQBB", 6, 1, 1, len(payload)) + payload for payload in payloads))


if __name__ == "__main__":
    unittest.main(verbosity=1)
