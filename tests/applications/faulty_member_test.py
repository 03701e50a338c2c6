#!/usr/bin/env python3
"""etcd's Go client and a member that it can reach, but that cannot serve.

The client leaves such a member if it has another endpoint. If it has none, it waits, as it does with etcd.
KVD_TEST_OUTAGES adds the long forms, and KVD_TEST_GO_CLIENT selects another version of the client.
"""

import itertools
import os
import subprocess
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import go_application
import testenv
import wire
from go_application import GoApplication
from member_faults import cannot_receive, cannot_send, cut_off, frozen, hung_disk, loses_large_packets
from outages import GO_ELSEWHERE, IS_LONG, LARGE, OutageTest, on_demand
from ports import free_port
from waiting import wait_until

TTL = 10 if IS_LONG else 15  # seconds; the short form must also hold on an overloaded machine
TOKEN_TTL = 3
LOCK, UNLOCK = "/v3lockpb.Lock/Lock", "/v3lockpb.Lock/Unlock"
CAMPAIGN, RESIGN = "/v3electionpb.Election/Campaign", "/v3electionpb.Election/Resign"
RANGE_STREAM = "/etcdserverpb.KV/RangeStream"
LOGIN = {"method": "/etcdserverpb.Auth/Authenticate", "body": wire.bytes_field(1, b"root") + wire.bytes_field(2, b"root")}
NUMBERS = itertools.count()


def setUpModule():
    go_application.program()


def unique(name):
    return f"{name}-{next(NUMBERS)}"


def lock_request(name, lease):
    """A request to campaign has the same first fields."""
    return wire.bytes_field(1, name.encode()) + wire.int_field(2, lease)


class Calls:
    """Each method uses one feature of the client, and checks its effect."""

    def __init__(self, test, go, lease):
        self.test, self.go, self.lease = test, go, lease

    def run(self, rounds):
        kinds = [self.keys, self.transactions, self.stm, self.members, self.leases, self.mutex, self.election, self.services]
        with ThreadPoolExecutor(len(kinds) + 1) as threads:
            running = [threads.submit(lambda kind=kind: [kind() for _ in range(rounds)])
                       for kind in kinds + [self.login] * bool(self.test.user)]
        self.test.assertEqual([str(one.exception()) for one in running if one.exception()], [])
        self.equal_writes()

    def keys(self):
        key = unique("key")
        self.go.call("put", key, value=LARGE)
        found = self.go.call("get", key)
        self.test.assertEqual((found.version, found.value), (1, LARGE))
        self.test.assertEqual(self.go.call("delete", key).version, 1, "keys deleted")

    def equal_writes(self):
        key = unique("equal")
        for write in [self.go.begin("put", key) for _ in range(90)]:
            write.result()
        self.test.assertEqual(self.go.call("get", key).version, 90)

    def transactions(self):
        self.go.call("create", unique("created"))

    def stm(self):
        key = unique("account")
        for _ in range(2):
            self.go.call("transfer", key)
        self.test.assertEqual([self.go.call("get", f"{key}/{side}").value for side in ("from", "to")], ["-2", "2"])

    def login(self):
        self.go.call("invoke", **LOGIN)

    def members(self):
        self.test.assertEqual(self.go.call("members").version, len(self.test.members))

    def leases(self):
        lease = self.go.call("grant", ttl=600).lease
        for op in ("renew", "ttl", "revoke"):
            self.go.call(op, lease=lease)

    def mutex(self):
        key = unique("mutex")
        for op in ("lock", "release"):
            self.go.call(op, key, lease=self.lease)

    def election(self):
        key = unique("election")
        self.test.assertEqual(self.go.call("campaign", key, value="elected", lease=self.lease).value, "elected")
        self.go.call("release", key, lease=self.lease)

    def services(self):
        for take, release in ((LOCK, UNLOCK), (CAMPAIGN, RESIGN)):
            held = dict(wire.decode(self.go.call("invoke", method=take, body=lock_request(unique("service"), self.lease)).body))[2]
            self.go.call("invoke", method=release, body=wire.bytes_field(1, held))


class Watches:
    """Watches in the states from which a client resumes differently. `writer` uses other members than the faulty one."""

    def __init__(self, go, writer):
        self.writer = writer
        self.revisions = {unique(name): [] for name in ("never-written", "quiet", "busy")}
        _, quiet, self.busy = self.revisions
        writer.call("put", "other")
        self.watches = {key: go.open("watch", key) for key in self.revisions}
        self.write(quiet)
        self.compact()
        self.write(self.busy)  # so the last event of this watch has the member's last revision
        self.expect()

    def write(self, *keys):
        for key in keys or self.revisions:
            self.revisions[key].append(self.writer.call("put", key, value=LARGE).revision)

    def compact(self):
        self.writer.call("compact", revision=[self.writer.call("put", "other").revision for _ in range(3)][-1])

    def expect(self):
        for key, watch in self.watches.items():
            watch.assert_is_alive()
            if self.revisions[key]:
                watch.expect_events(self.revisions[key])


class GoTest(OutageTest):
    @staticmethod
    def endpoints(members):
        return [f"https://127.0.0.1:{one.tls_port}" if one.tls else one.endpoint for one in members]

    def connect(self, *members):
        log = self.cluster.directory / unique("client")
        return self.running.enter_context(GoApplication(self.endpoints(members), log, self.user, members[0].tls))

    def connect_at(self, member):
        """Returns a client whose streams open at this member, and one with all other members."""
        return self.connect(member), self.connect(*self.network.others(member))


class AllEndpoints(GoTest):
    def goes_on(self, fault, member, idle=0):
        """The client's watches, its session and a lock that it waits for are at the faulty member. `idle`: seconds before the fault."""
        go, writer = self.connect_at(member)
        session = go.open("session", ttl=TTL)
        lease, rival = session.result().lease, writer.open("session", ttl=600).result().lease
        go.call("lock", "held", lease=lease)
        writer.call("lock", "wanted", lease=rival)
        wanted = go.begin("lock", "wanted", lease=lease)
        watcher = self.connect(member)  # makes no calls, so nothing renews its token
        requiring = watcher.open("watch", "requiring", requireleader=True)
        watches = Watches(watcher, writer)
        for client in (go, watcher):
            client.call("endpoints", endpoints=self.endpoints(self.members))
        time.sleep(idle)
        with fault(self.network, member):
            ends_at = time.monotonic() + 1.5 * TTL * IS_LONG
            self.let_notice(member, lambda: writer.begin("put", "other", value=LARGE))
            renewals = len(session.replies)
            Calls(self, go, lease).run(rounds=4)
            watches.write()
            watches.expect()
            requiring.expect_events([writer.call("put", "requiring").revision])
            self.assertEqual(wanted.replies, [])
            writer.call("release", "wanted", lease=rival)
            wanted.result()
            if len(session.replies) == renewals:
                session.wait_for_another()
            while time.monotonic() < ends_at:
                Calls(self, go, lease).run(rounds=1)
                time.sleep(0.5)
            self.assertEqual(writer.call("get", f"held/{lease:x}").version, 1, "the lock is still held")
        member.wait_healthy(60)
        wait_until(lambda: go.call("get", "other").member == session.result().member, "the client uses the member again")
        watches.write()
        watches.expect()
        session.assert_is_alive()

    def test_a_follower_is_cut_off_with_tls_and_passwords(self):
        self.start(tls=True, user="root")
        self.goes_on(cut_off, self.follower())

    @on_demand
    def test_the_disk_of_a_follower_hangs(self):
        self.start()
        self.goes_on(hung_disk, self.follower())

    @on_demand
    def test_a_follower_is_cut_off(self):
        self.start()
        self.goes_on(cut_off, self.follower())

    @on_demand
    @unittest.skipIf(go_application.VERSION == "3.4.13", "this client does not log in when it resumes a watch, so its watches must stay")
    def test_a_follower_is_cut_off_after_tokens_have_expired(self):
        self.start(user="root", flags=(f"--auth-token-ttl={TOKEN_TTL}",))
        self.goes_on(cut_off, self.follower(), idle=TOKEN_TTL + 2)

    @on_demand
    def test_the_leader_of_five_is_cut_off(self):
        self.start(5)
        self.goes_on(cut_off, self.leader())

    @on_demand
    def test_the_disk_of_the_leader_hangs_with_passwords(self):
        self.start(user="root")
        self.goes_on(hung_disk, self.leader())

    @on_demand
    def test_a_follower_cannot_send(self):
        self.start()
        self.goes_on(cannot_send, self.follower())

    @on_demand
    def test_the_leader_cannot_receive(self):
        self.start()
        self.goes_on(cannot_receive, self.leader())

    @on_demand
    def test_a_follower_loses_its_link_to_the_leader(self):
        self.start()
        self.goes_on(lambda network, member: network.limited(member, [self.leader()], 0), self.follower())

    @on_demand
    def test_a_follower_loses_large_packets(self):
        self.start()
        self.goes_on(loses_large_packets, self.follower())

    @on_demand
    def test_the_leader_loses_large_packets(self):
        self.start()
        self.goes_on(loses_large_packets, self.leader())

    @contextmanager
    def catching_up(self, network, member):
        """The member returns from a partition, and needs a minute for the writes that it has missed."""
        writer = self.connect(*network.others(member))
        network.impair(member, is_cut=True)
        self.let_notice(member)
        for _ in range(60):
            writer.call("put", "missed", value=os.urandom(100_000).hex())
        network.impair(member, bytes_per_second=150_000)
        wait_until(lambda: member.metric("etcd_server_has_leader"), "the member is back")
        yield
        network.heal(member)

    @on_demand
    def test_a_follower_is_catching_up(self):
        self.start()
        self.goes_on(self.catching_up, self.follower())

    @on_demand
    def test_watches_with_two_endpoints_and_a_password(self):
        """The client logs in before it opens a stream, so with two endpoints, round robin alone leads each stream to the same one."""
        self.start(user="root")
        member = self.follower()
        writer, all_watches = self.connect(*self.network.others(member)), []
        for calls in range(2):
            go = self.connect(member)
            all_watches.append(Watches(go, writer))
            go.call("endpoints", endpoints=self.endpoints([member, self.leader()]))
            for _ in range(calls):
                go.call("get", "other")
        with cut_off(self.network, member):
            self.let_notice(member)
            for watches in all_watches:
                watches.write()
                watches.expect()

    @on_demand
    def test_leases_with_two_endpoints_and_a_password(self):
        self.start(user="root")
        member, sessions = self.follower(), []
        for calls in range(2):
            go = self.connect(member)
            sessions.append(go.open("session", ttl=TTL))
            go.call("endpoints", endpoints=self.endpoints([member, self.leader()]))
            for _ in range(calls):
                go.call("get", "other")
        with cut_off(self.network, member):
            self.let_notice(member)
            for session in sessions * 2:
                session.wait_for_another()

    @on_demand
    def test_streams_that_begin_long_after_a_member_was_cut_off(self):
        self.start(user="root")
        member = self.follower()
        writer = self.connect(*self.network.others(member))
        clients = [self.connect(*endpoints) for endpoints in ([member, self.leader()], self.members) * 5]
        for number, go in enumerate(clients):
            for _ in range(number):
                go.call("get", "other")  # shifts the round robin
        with cut_off(self.network, member):
            time.sleep(10)
            lists = [go.begin("stream", method=RANGE_STREAM, body=wire.bytes_field(1, b"other")) for go in clients]
            for one in lists:
                one.result()
            watches = [go.open("watch", "late", requireleader=True) for go in clients]
            sessions = [go.open("session", ttl=TTL) for go in clients]
            revision = writer.call("put", "late").revision
            for watch, session in zip(watches, sessions, strict=True):
                watch.expect_events([revision])
                session.wait_for_another()


class NoBetterEndpoint(GoTest):
    has_range_stream = True

    def begin_calls(self, go, lease):
        key = unique("write")
        calls = [go.begin("put", key), go.begin("create", unique("write")), go.begin("get", key), go.begin("members"),
                 go.begin("grant", ttl=600), go.begin("renew", lease=lease), go.begin("ttl", lease=lease),
                 go.begin("invoke", method=LOCK, body=lock_request(unique("lock"), lease))]
        if self.has_range_stream:  # the client does not retry it
            calls.append(go.begin("stream", method=RANGE_STREAM, body=wire.bytes_field(1, b"other")))
        if self.user:
            calls.append(go.begin("invoke", **LOGIN))
        return calls

    def survives_a_stall(self, fault, faulty, *clients, first=0):
        """Calls begin all through a fault of 4 s, from the second `first` on. None fails, and each write is applied once."""
        sessions = [go.open("session", ttl=TTL) for go in clients]
        all_watches, calls = [Watches(go, go) for go in clients], []
        with ExitStack() as faults:
            for member in faulty:
                faults.enter_context(fault(self.network, member))
            time.sleep(first)
            for _ in range(2 * (4 - first)):
                for go, session in zip(clients, sessions, strict=True):
                    calls += self.begin_calls(go, session.result().lease)
                time.sleep(0.5)
        for call in calls:
            call.result()
        writes = {call: clients[0].begin("get", call.name.split()[1]) for call in calls if " write-" in call.name}
        for call, read in writes.items():
            self.assertEqual(read.result().version, 1, call)
        for watches, session in zip(all_watches, sessions, strict=True):
            watches.write()
            watches.expect()
            session.assert_is_alive()

    def cluster_stalls(self, fault, **settings):
        self.start(**settings)
        self.survives_a_stall(fault, self.members, self.connect(*self.members), self.connect(self.follower()))

    @on_demand
    def test_all_links_stall(self):
        self.cluster_stalls(cut_off)

    @on_demand
    def test_all_links_stall_with_passwords(self):
        self.cluster_stalls(cut_off, user="root")

    @on_demand
    def test_all_disks_stall(self):
        self.cluster_stalls(hung_disk)

    @on_demand
    def test_all_processes_stall(self):
        self.cluster_stalls(frozen)

    @on_demand
    def test_the_only_endpoint_stalls(self):
        self.start()
        member = self.follower()
        self.survives_a_stall(hung_disk, [member], self.connect(member))
        # A write that was forwarded to the leader over the broken link is lost, and times out.
        self.survives_a_stall(cut_off, [member], self.connect(member), first=2)

    @on_demand
    def test_behind_grpc_proxy(self):
        """The proxy uses the Go client without its retries. So it must not be sent elsewhere: it would pass that on to any client."""
        self.start()
        self.has_range_stream = False
        endpoint, log = f"127.0.0.1:{free_port()}", self.cluster.directory / "proxy.log"
        command = [testenv.ROOT / "build/deps/etcd/bin/etcd", "grpc-proxy", "start", f"--endpoints={self.cluster.endpoints}",
                   f"--listen-addr={endpoint}", f"--data-dir={self.cluster.directory / 'proxy'}"]
        with open(log, "ab") as output:
            proxy = self.running.enter_context(subprocess.Popen(command, stdout=output, stderr=output, env=testenv.environment()))
        self.running.callback(proxy.kill)
        go = self.running.enter_context(GoApplication([endpoint], log))
        self.survives_a_stall(cut_off, self.members, go)
        member, watches = self.follower(), Watches(go, go)
        with cut_off(self.network, member):
            self.let_notice(member)
            writes = {key: go.begin("put", key) for key in map(unique, ["write"] * 6)}
            errors = [write.outcome().error for write in writes.values()]
        self.assertEqual([error for error in errors if error and "request timed out" not in error], [])
        self.assertIn("", errors)
        for key, write in writes.items():
            self.assertIn(go.call("get", key).version, (0, 1) if write.outcome().error else (1,))
        member.wait_healthy(60)
        watches.write()
        watches.expect()
        self.assertNotIn(GO_ELSEWHERE, log.read_text())

    def watches_survive(self, fault, seconds):
        """The other members write and compact while the only endpoint is faulty. A lock waits there, and so does a read."""
        member = self.follower()
        go, writer = self.connect_at(member)
        lease, rival = (writer.open("session", ttl=600).result().lease for _ in range(2))
        name = unique("wanted")
        writer.call("lock", name, lease=rival)
        wanted = go.begin("invoke", method=LOCK, body=lock_request(name, lease))
        wait_until(lambda: go.call("get", f"{name}/{lease:x}").version, "the lock has begun")
        watches = Watches(self.connect(member), writer)
        with fault(self.network, member):
            watches.compact()
            read = go.begin("get", "other")
            time.sleep(seconds)
            watches.compact()
            writer.call("release", name, lease=rival)
        read.result()
        wanted.result()
        watches.write()
        watches.expect()

    def test_watches_at_a_member_that_is_cut_off(self):
        self.start(user="root")
        for seconds in (3, 1.5, 2, 2.5, 5, 9, 30) if IS_LONG else (3,):
            self.watches_survive(cut_off, seconds)

    @on_demand
    def test_watches_at_a_member_that_is_cut_off_without_passwords(self):
        self.start()
        for seconds in (1.5, 2, 2.5, 3, 5, 9, 30):
            self.watches_survive(cut_off, seconds)

    @on_demand
    def test_watches_at_a_member_that_is_cut_off_while_tokens_expire(self):
        self.start(user="root", flags=(f"--auth-token-ttl={TOKEN_TTL}",))
        member = self.follower()
        watches = Watches(*self.connect_at(member))
        time.sleep(TOKEN_TTL + 2)
        with cut_off(self.network, member):
            time.sleep(20)
        watches.write()
        watches.expect()

    @on_demand
    def test_watches_at_a_member_whose_disk_hangs(self):
        self.start()
        for seconds in (2, 3, 5, 15):
            self.watches_survive(hung_disk, seconds)

    def renewals_go_on(self, member, seconds):
        go = self.connect(member)
        session = go.open("session", ttl=TTL)
        with hung_disk(self.network, member):
            go.begin("put", "other")
            ends_at = time.monotonic() + seconds
            while time.monotonic() < ends_at:
                go.call("renew", lease=session.result().lease)
                go.call("get", "other", serializable=len(self.members) > 1)
                time.sleep(0.2)
        go.call("ttl", lease=session.result().lease)
        session.assert_is_alive()

    @on_demand
    def test_renewals_at_a_member_whose_disk_hangs(self):
        self.start()
        self.renewals_go_on(self.follower(), 2.5 * TTL)

    @on_demand
    def test_renewals_and_reads_at_a_sole_member_whose_disk_hangs(self):
        self.start(1)
        self.renewals_go_on(self.members[0], 1.5 * TTL)

    @contextmanager
    def without_quorum(self, survivor):
        for member in self.network.others(survivor):
            member.kill()
        yield
        for member in self.network.others(survivor):
            member.start()

    def survives_a_minute_without_quorum(self):
        member = self.follower()
        clients = self.connect(member), self.connect(*self.members)
        lease = clients[0].call("grant", ttl=600).lease
        watchers, calls = [self.connect(member) for _ in clients], []
        all_watches = [Watches(watcher, clients[0]) for watcher in watchers]
        watchers[1].call("endpoints", endpoints=self.endpoints(self.members))
        requiring = [self.connect(*endpoints).open("watch", "other", requireleader=True) for endpoints in ([member], self.members)]
        with self.without_quorum(member):
            self.let_notice(member)
            for _ in range(3):
                for go in clients:
                    calls += [go.begin("get", "other"), go.begin("members"), go.begin("ttl", lease=lease), go.begin("put", "other")]
                time.sleep(20)
            self.assertEqual([watch.replies[-1].error for watch in requiring], ["etcdserver: no leader"] * 2)
        for call in calls:
            call.result()
        for watches in all_watches:
            watches.write()
            watches.expect()

    @on_demand
    def test_the_quorum_is_lost_for_a_minute(self):
        self.start()
        self.survives_a_minute_without_quorum()

    @on_demand
    def test_the_quorum_is_lost_for_a_minute_with_passwords(self):
        self.start(user="root")
        self.survives_a_minute_without_quorum()


if __name__ == "__main__":
    unittest.main()
