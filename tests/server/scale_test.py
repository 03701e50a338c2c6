#!/usr/bin/env python3
"""Many clients of one member: 10,000 watches over 1,000 connections, and 100,000 leases, within limits for memory."""

import resource
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv  # noqa: E402
import wire  # noqa: E402
from api import Api, rpc_pb2 as pb  # noqa: E402
from cluster import Cluster  # noqa: E402
from raw_grpc import PROGRESS_REQUEST, WATCH, Client, ConnectionGroup, create_watch  # noqa: E402
from waiting import wait_until  # noqa: E402
from watch_stream import parse_response  # noqa: E402

PATIENCE = 60 * testenv.time_scale()
CONNECTIONS, WATCHES_EACH = 1000, 10
WATCHES = CONNECTIONS * WATCHES_EACH
MEMORY_OF_WATCHES = 200 << 20
LEASES = 100_000
MEMORY_OF_LEASES = 200 << 20
SMALL_WINDOW = 65535


def allow_descriptors(count: int) -> None:
    """Raises the limit of open files for this process and for the servers that it starts."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft != resource.RLIM_INFINITY and soft < count:
        resource.setrlimit(resource.RLIMIT_NOFILE, (count if hard == resource.RLIM_INFINITY else min(count, hard), hard))


class Scale(unittest.TestCase):
    def setUp(self):
        allow_descriptors(2 * CONNECTIONS + 200)
        self.cluster = Cluster("kvd", 1)
        self.cluster.start()
        self.server = self.cluster.servers[0]
        self.api = Api(self.server.endpoint)

    def tearDown(self):
        self.api.channel.close()
        self.cluster.__exit__(None, None, None)

    def resident(self) -> int:
        status = Path(f"/proc/{self.server.process.pid}/status").read_text(encoding="ascii")
        return int(status.split("VmRSS:")[1].split()[0]) << 10

    def assert_memory(self, before: int, limit: int) -> None:
        used = self.resident() - before
        print(f"{used >> 20} MB more", flush=True)
        if testenv.time_scale() == 1:  # sanitizers need more
            self.assertLess(used, limit)

    def wait_for_metric(self, name: str, value: int) -> None:
        wait_until(lambda: self.server.metric(name) == value, f"{name} is {value}", 60)

    def watch_counts(self) -> tuple:
        """Waits until all events are sent. Returns how many were sent, and how many were encoded."""
        self.wait_for_metric("etcd_debugging_mvcc_pending_events_total", 0)
        return self.server.metric("etcd_debugging_mvcc_events_total"), self.server.metric("kvd_watch_events_encoded_total")

    def put_many(self, keys: list) -> int:
        """Writes the keys in transactions of a hundred. Returns the last revision."""
        for at in range(0, len(keys), 100):
            puts = [pb.RequestOp(request_put=pb.PutRequest(key=key, value=b"v")) for key in keys[at : at + 100]]
            revision = self.api.kv.Txn(pb.TxnRequest(success=puts), timeout=PATIENCE).header.revision
        return revision


class Watches(Scale):
    def test_ten_thousand_watches_over_a_thousand_connections(self):
        """Each watch gets its own events and no others. An event with many watchers is encoded once."""
        before, told, created, progress = self.resident(), {}, [0], []
        began = time.monotonic()

        def handle(number: int, data: bytes) -> None:
            answer = parse_response(data)
            created[0] += answer.created
            if answer.is_progress:
                progress.append(answer.revision)
            for event in answer.events:
                told.setdefault((number, answer.watch_id), []).append((event.kv.key, event.kv.mod_revision))

        with ConnectionGroup() as crowd:
            streams = []
            for number in range(CONNECTIONS):
                client = crowd.add(Client(self.server.client_port, lambda _, data, n=number: handle(n, data), SMALL_WINDOW))
                own = [create_watch(b"own/%04d/%d" % (number, one)) for one in range(WATCHES_EACH - 1)]
                streams.append((client, client.call(WATCH, *own, create_watch(b"shared"), ends=False)))
            crowd.read_until(lambda: created[0] == WATCHES, PATIENCE, "all watches created")
            print(f"{WATCHES} watches over {CONNECTIONS} connections in {time.monotonic() - began:.1f} s", flush=True)
            keys = [b"own/%04d/%d" % (number, one) for number in range(CONNECTIONS) for one in range(WATCHES_EACH - 1)]
            began = time.monotonic()
            self.put_many(keys)
            events, encoded = self.watch_counts()
            last = [self.api.put(b"shared", b"%d" % one, timeout=PATIENCE).header.revision for one in range(10)]
            total = len(keys) + len(last) * CONNECTIONS
            crowd.read_until(lambda: sum(map(len, told.values())) == total, PATIENCE, f"all {total} events received")
            print(f"{total} events in {time.monotonic() - began:.1f} s", flush=True)
            events_then, encoded_then = self.watch_counts()
            self.assertEqual((events_then - events, encoded_then - encoded), (len(last) * CONNECTIONS, len(last)))
            for number in range(CONNECTIONS):
                for one in range(WATCHES_EACH - 1):
                    self.assertEqual([key for key, _ in told[number, one]], [b"own/%04d/%d" % (number, one)])
                self.assertEqual(told[number, WATCHES_EACH - 1], [(b"shared", revision) for revision in last])
            for client, stream in streams:
                client.send_messages(stream, PROGRESS_REQUEST)
            crowd.read_until(lambda: len(progress) == CONNECTIONS, PATIENCE, "a progress notification on all streams")
            self.assertEqual(set(progress), {last[-1]})
            self.assert_memory(before, MEMORY_OF_WATCHES)
        self.wait_for_metric("etcd_debugging_mvcc_watcher_total", 0)

    def test_progress_never_overtakes_an_event(self):
        """Some clients read so slowly that they get their events from the history.

        A progress notification must still follow all events that it covers.
        """
        value, puts = b"x" * 2000, 3000

        class Slow:
            def __init__(self):
                self.at = self.notified = self.answers = 0

            def handle(self, _stream: int, data: bytes) -> None:
                answer = parse_response(data)
                if answer.created:
                    self.at = answer.revision
                for event in answer.events:
                    if event.kv.mod_revision != self.at + 1:
                        raise AssertionError(f"revision {event.kv.mod_revision} follows revision {self.at}")
                    self.at = event.kv.mod_revision
                if answer.is_progress:
                    if answer.revision != self.at:
                        raise AssertionError(f"progress notification at {answer.revision}, but events up to {self.at}")
                    self.answers += 1

        with ConnectionGroup() as prompt, ConnectionGroup() as slow:
            clients = []
            for number in range(8):
                one = Slow()
                client = (slow if number % 2 else prompt).add(Client(self.server.client_port, one.handle, SMALL_WINDOW))
                clients.append((one, client, client.call(WATCH, create_watch(b"p", prev_kv=number % 3 == 0), ends=False)))
            for crowd in (prompt, slow):
                crowd.read_until(lambda: all(one.at for one, client, _ in clients if client in crowd.clients), PATIENCE, "created")
            for number in range(puts // 50):
                calls = [self.api.kv.Put.future(pb.PutRequest(key=b"p", value=value), timeout=PATIENCE) for _ in range(50)]
                for _, client, stream in clients:
                    client.send_messages(stream, PROGRESS_REQUEST)
                prompt.read_once(0)
                if number % 5 == 0:
                    slow.read_once(0)
                last = max(call.result().header.revision for call in calls)
            for crowd in (prompt, slow):
                crowd.read_until(lambda: all(one.at == last for one, client, _ in clients if client in crowd.clients),
                                 PATIENCE, "all events received")
            # All watches have caught up, so this request must be answered.
            answers = [one.answers for one, *_ in clients]
            for _, client, stream in clients:
                client.send_messages(stream, PROGRESS_REQUEST)
            for crowd in (prompt, slow):
                crowd.read_until(lambda: all(one.answers > had for (one, client, _), had in zip(clients, answers)
                                             if client in crowd.clients), PATIENCE, "progress notifications at the end")
            print("answers to requests for progress:", [one.answers for one, *_ in clients], flush=True)


class Leases(Scale):
    def test_a_hundred_thousand_leases(self):
        """They are granted, kept alive, listed and revoked, and exist after a restart."""
        before, answers = self.resident(), [0]

        def handle(_stream: int, _data: bytes) -> None:
            answers[0] += 1

        began = time.monotonic()
        with ConnectionGroup() as crowd:
            client = crowd.add(Client(self.server.client_port, handle))
            for at in range(1, LEASES + 1, 5000):
                grants = [wire.int_field(1, 3600) + wire.int_field(2, lease) for lease in range(at, at + 5000)]
                client.call_many("/etcdserverpb.Lease/LeaseGrant", grants)
                crowd.read_until(lambda at=at: answers[0] == at + 4999, PATIENCE, f"{at + 4999} leases granted")
            print(f"{LEASES} leases granted in {time.monotonic() - began:.1f} s", flush=True)
            self.assert_memory(before, MEMORY_OF_LEASES)
            answers[0], began = 0, time.monotonic()
            stream = client.call("/etcdserverpb.Lease/LeaseKeepAlive", ends=False)
            for at in range(1, LEASES + 1, 2000):
                client.send_messages(stream, *(wire.int_field(1, lease) for lease in range(at, at + 2000)))
                crowd.read_until(lambda at=at: answers[0] == at + 1999, PATIENCE, f"{at + 1999} leases kept alive")
            print(f"all kept alive in {time.monotonic() - began:.1f} s", flush=True)
        for lease in (1, LEASES // 2, LEASES):
            self.api.put(b"leased/%d" % lease, b"x", timeout=PATIENCE, lease=lease)
        self.api.lease.LeaseRevoke(pb.LeaseRevokeRequest(ID=1), timeout=PATIENCE)
        self.assert_leases()
        self.server.kill()
        self.server.start().wait_healthy(60)
        self.assert_leases()

    def assert_leases(self) -> None:
        leases = self.api.lease.LeaseLeases(pb.LeaseLeasesRequest(), timeout=PATIENCE).leases
        self.assertEqual({lease.ID for lease in leases}, set(range(2, LEASES + 1)))
        for lease in (2, LEASES // 2, LEASES):
            left = self.api.lease.LeaseTimeToLive(pb.LeaseTimeToLiveRequest(ID=lease, keys=True), timeout=PATIENCE)
            self.assertGreater(left.TTL, 3000)
            self.assertEqual(list(left.keys), [] if lease == 2 else [b"leased/%d" % lease])
        found = self.api.range(b"leased/", range_end=b"leased0", timeout=PATIENCE).kvs
        self.assertEqual(sorted(kv.lease for kv in found), [LEASES // 2, LEASES])


if __name__ == "__main__":
    unittest.main(verbosity=1)
