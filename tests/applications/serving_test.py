#!/usr/bin/env python3
"""Whether a member can serve: how it reports this, which clients notice, and what must not count as a fault.

KVD_TEST_OUTAGES adds the long forms.
"""

import http.client
import json
import os
import shutil
import subprocess
import sys
import time
import unittest
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import go_application
import testenv
import wire
from api import CHANNEL_OPTIONS, Api, grpc, identity, rpc_pb2
from cluster import Cluster
from go_application import GoApplication
from member_faults import SMALL_PACKET_BYTES, cut_off, hung_disk
from mounts import enter_namespace
from outages import GO_ELSEWHERE, LARGE, OutageTest, cannot_serve, on_demand
from ports import free_port
from waiting import wait_until
from watch_stream import WatchStream

SERVICE = wire.bytes_field(1, b"kvd.Serving")
SERVING, NOT_SERVING = wire.int_field(1, 1), wire.int_field(1, 2)
BEGAN, ENDED = (f"event=condition-{change} condition=cannot-serve reason=" for change in ("began", "ended"))
DOCTOR = "it has been sending its clients to other members"
HELD = 1  # seconds; far longer than a member holds a call before it sends the client elsewhere


def setUpModule():
    go_application.program()


def succeeds(call):
    with suppress(grpc.RpcError):
        return call() is not None
    return False


def status_of(member, path):
    return member.http(path, timeout=60)[0]


class ServingTest(OutageTest):
    def api(self, member):
        return self.running.enter_context(Api(member.endpoint))

    def go(self, *members):
        return self.running.enter_context(GoApplication([one.endpoint for one in members], self.cluster.directory / "client"))


class Reports(ServingTest):
    def doctor(self):
        return subprocess.run([testenv.binary("kvctl"), "doctor", "--endpoints", self.cluster.endpoints], capture_output=True,
                              text=True, env=testenv.environment(), check=False)

    def balanced_api(self):
        """Returns a client of all members that uses nothing but gRPC's standard health checks."""
        config = {"loadBalancingConfig": [{"round_robin": {}}], "healthCheckConfig": {"serviceName": "kvd.Serving"}}
        api = self.api(self.members[0])
        api.channel.close()
        options = [*CHANNEL_OPTIONS, ("grpc.service_config", json.dumps(config))]
        api.use_channel(grpc.insecure_channel(f"ipv4:{self.cluster.endpoints}", options))
        return api

    @staticmethod
    def members_used(api):
        with suppress(grpc.RpcError):
            return {api.range(b"k", serializable=True).header.member_id for _ in range(9)}
        return set()

    def is_reported(self, fault):
        self.start()
        member = self.follower()
        api, writer, balanced = self.api(member), self.api(self.network.others(member)[0]), self.balanced_api()
        ids = {one: self.api(one).status(60).header.member_id for one in self.members}

        def check(service):
            return api.raw("/grpc.health.v1.Health/Check", service, 60)

        wait_until(lambda: check(SERVICE) == SERVING and self.members_used(balanced) == set(ids.values()), "all members serve")
        changes = api.channel.unary_stream("/grpc.health.v1.Health/Watch", identity, identity)(SERVICE, timeout=300)
        self.assertIn(SERVING, changes)  # reads the stream until then
        began, ended = member.log().count(BEGAN), member.log().count(ENDED)
        with fault(self.network, member):
            wait_until(lambda: succeeds(lambda: writer.put(b"k", b"")) and cannot_serve(member), "the metric shows the condition")
            wait_until(lambda: member.log().count(BEGAN) > began, "the event is logged")
            self.assertIn(NOT_SERVING, changes)
            self.assertEqual((check(SERVICE), check(b"")), (NOT_SERVING, SERVING))
            pages = {"/health": 503, "/readyz": 503, "/livez": 200, "/health?serializable=true": 200}
            self.assertEqual({path: status_of(member, path) for path in pages}, pages)
            sound = {ids[one] for one in self.network.others(member)}
            wait_until(lambda: self.members_used(balanced) == sound, "round robin avoids the member")
            self.assertLessEqual({balanced.put(b"k", b"", 60).header.member_id for _ in range(6)}, sound)
            doctor = self.doctor()
            self.assertRegex(doctor.stdout, f"{member.name}: {DOCTOR}")
            self.assertNotEqual(doctor.returncode, 0)
        wait_until(lambda: not cannot_serve(member) and member.log().count(ENDED) > ended, "the condition ends")
        self.assertIn(SERVING, changes)
        wait_until(lambda: all(status_of(member, path) == 200 for path in pages), "all probes pass")
        wait_until(lambda: self.members_used(balanced) == set(ids.values()), "round robin uses the member again")
        wait_until(lambda: DOCTOR not in self.doctor().stdout, "doctor is content")

    def test_a_member_that_is_cut_off(self):
        self.is_reported(cut_off)

    def test_a_learner_does_not_serve_until_it_is_promoted(self):
        with Cluster("kvd", 1) as cluster, Api(cluster.servers[0].endpoint) as voter:
            first, port = cluster.servers[0], free_port()
            url = f"http://127.0.0.1:{port}"
            added = voter.raw("/etcdserverpb.Cluster/MemberAdd", wire.bytes_field(1, url.encode()) + wire.int_field(2, 1), 60)
            learner = replace(first, name="learner", directory=cluster.directory / "learner", client_port=free_port(), peer_port=port,
                              initial_cluster=f"{first.initial_cluster},learner={url}", flags=("--initial-cluster-state=existing",))
            cluster.servers.append(learner.start())
            with Api(learner.endpoint) as api:
                wait_until(lambda: succeeds(lambda: api.range(b"k", serializable=True)), "the learner has a state")
                self.assertEqual(api.raw("/grpc.health.v1.Health/Check", SERVICE, 60), NOT_SERVING)
                changes = api.channel.unary_stream("/grpc.health.v1.Health/Watch", identity, identity)(SERVICE, timeout=300)
                self.assertEqual(next(changes), NOT_SERVING)
                promotion = wire.int_field(1, dict(wire.decode(dict(wire.decode(added))[2]))[1])
                wait_until(lambda: succeeds(lambda: voter.raw("/etcdserverpb.Cluster/MemberPromote", promotion, 60)), "it is promoted")
                self.assertIn(SERVING, changes)

    @on_demand
    def test_a_member_whose_disk_hangs(self):
        self.is_reported(hung_disk)

    @on_demand
    def test_a_backup_passes_over_a_member_that_is_ahead_of_its_hung_disk(self):
        self.start()
        member = self.follower()
        backup, sound = self.cluster.directory / "backup", self.network.others(member)[0]

        def save(*members):
            command = [testenv.binary("kvctl"), "snapshot", "save", backup, "--endpoints", ",".join(one.endpoint for one in members)]
            return subprocess.run(command, capture_output=True, text=True, timeout=120, env=testenv.environment(), check=False)

        with hung_disk(self.network, member):
            self.api(member).put(b"k", b"last write", 60)
            wait_until(lambda: cannot_serve(member), "the member cannot serve")
            alone, with_other = save(member), save(member, sound)
        self.assertEqual(alone.returncode, 75, alone.stderr)
        self.assertIn("take the backup from another member", alone.stderr)
        self.assertEqual(with_other.returncode, 0, with_other.stderr)
        self.assertIn("last write", subprocess.check_output([testenv.binary("kvsnap"), "get", backup, "k"], text=True))


class OtherCalls(ServingTest):
    def test_only_clients_that_retry_are_sent_elsewhere(self):
        self.start()
        member = self.follower()
        api, go = self.api(member), self.go(member)
        revision = go.call("put", "k", value="before").revision
        watch = self.running.enter_context(WatchStream(api.channel))
        watch.create(b"watched")
        self.assertTrue(watch.next(60).created)

        def put(key, *metadata, seconds=HELD):
            return api.begin_raw("/etcdserverpb.KV/Put", wire.bytes_field(1, key), seconds, metadata)

        with cut_off(self.network, member), closing(http.client.HTTPConnection(member.endpoint, timeout=HELD)) as gateway:
            self.let_notice(member)
            wait_until(lambda: not member.metric("etcd_server_has_leader"), "the member has no leader")
            waiting = [put(b"k"), api.kv.Range.future(rpc_pb2.RangeRequest(key=b"k"), HELD)]
            gateway.request("POST", "/v3/kv/put", '{"key": "aw=="}')
            self.assertRaises(TimeoutError, gateway.getresponse)
            self.assertEqual([call.code() for call in waiting], [grpc.StatusCode.DEADLINE_EXCEEDED] * 2)

            self.assertEqual(go.call("get", "k", serializable=True, revision=revision).value, "before")
            go.open("watch", "k", revision=revision).expect_events([revision])
            self.assertEqual(go.call("status").member, api.status(60).header.member_id)
            for op in ("put", "get", "watch"):
                self.assertEqual(go.begin(op, "k", requireleader=True).outcome().error, "etcdserver: no leader", op)
            self.assertEqual(put(b"k", ("hasleader", "true"), seconds=60).details(), "etcdserver: no leader")
            future = api.kv.Range.future(rpc_pb2.RangeRequest(key=b"k", serializable=True, revision=10**9), 60)
            self.assertEqual(future.code(), grpc.StatusCode.OUT_OF_RANGE)

            refused = put(b"refused", ("kvd-retries", "true"), seconds=60)
            self.assertEqual((refused.code(), refused.details()), (grpc.StatusCode.UNAVAILABLE, GO_ELSEWHERE))
        member.wait_healthy(60)
        revision = api.put(b"watched", b"", 60).header.revision
        self.assertEqual([event.kv.mod_revision for event in watch.next(60).events], [revision])
        self.assertEqual(api.range(b"refused", 60).count, 0)

    def test_a_revision_that_another_member_has_acknowledged_can_be_read(self):
        self.start()
        member = self.follower()
        api, writer, go = self.api(member), self.api(self.leader()), self.go(*self.members)
        self.network.impair(member, delay=0.1)

        def request():
            return rpc_pb2.RangeRequest(key=b"k", serializable=True, revision=writer.put(b"k", b"", 60).header.revision)

        self.assertEqual(api.kv.Range(request(), 60).kvs[0].version, 1)
        response = api.kv.Txn(rpc_pb2.TxnRequest(success=[rpc_pb2.RequestOp(request_range=request())]), 60)
        self.assertEqual(response.responses[0].response_range.kvs[0].version, 2)
        self.assertIn("future revision", go.begin("get", "k", serializable=True, revision=10**9).outcome().error)
        future = api.kv.Range.future(rpc_pb2.RangeRequest(key=b"k", serializable=True, revision=10**9), 60)
        self.assertEqual(future.code(), grpc.StatusCode.OUT_OF_RANGE)
        for _ in range(3):
            go.call("transfer", "account")
            go.call("put", "k")  # shifts the round robin
        self.assertEqual(go.call("get", "account/to").value, "3")


class NoFault(ServingTest):
    """These run on demand, because an overloaded machine can cause a real fault."""

    def start_sound(self):
        self.start()
        wait_until(lambda: all(one.log().count(BEGAN) == one.log().count(ENDED) for one in self.members), "all members serve")
        self.began = {one: one.log().count(BEGAN) for one in self.members}

    def assert_none_began(self):
        for member in self.cluster.running():
            self.assertEqual(member.log().count(BEGAN), self.began[member], member.name)

    def write_everywhere(self):
        for member in self.cluster.running():
            self.api(member).raw("/etcdserverpb.KV/Put", wire.bytes_field(1, b"k"), 60, [("kvd-retries", "true")])

    @on_demand
    def test_a_new_leader_and_a_slow_link(self):
        self.start_sound()
        self.network.impair(self.follower(), delay=0.1)
        self.write_everywhere()
        self.leader().terminate()
        self.write_everywhere()
        self.assert_none_began()

    @on_demand
    def test_the_leader_is_killed(self):
        self.start_sound()
        self.leader().kill()
        self.write_everywhere()
        time.sleep(3)
        self.assert_none_began()

    @on_demand
    def test_a_round_trip_of_600_ms(self):
        self.start_sound()
        self.network.impair(self.follower(), delay=0.3)
        for _ in range(8):
            self.write_everywhere()
        self.assert_none_began()

    def large_value_passes(self, slow):
        api = self.api(self.leader())
        term = api.status(60).raftTerm
        self.network.impair(slow, bytes_per_second=200_000)
        succeeds(lambda: api.put(b"large", os.urandom(1_200_000), 60))  # may take longer than the request timeout
        for reader in map(self.api, self.members):
            wait_until(lambda reader=reader: reader.range(b"large", serializable=True, keys_only=True).count, "the value arrives", 60)
        self.assert_none_began()
        self.assertEqual(api.status(60).raftTerm, term)

    @on_demand
    def test_a_large_value_on_the_slow_link_of_a_follower(self):
        self.start_sound()
        self.large_value_passes(self.follower())

    @on_demand
    def test_a_large_value_on_the_slow_links_of_the_leader(self):
        self.start_sound()
        self.large_value_passes(self.leader())


class LeaderWithoutLargePackets(ServingTest):
    def is_replaced(self, seconds_between_links):
        self.start()
        leader = self.leader()
        first, second = self.network.others(leader)
        apis = {one: self.api(one) for one in self.members}

        def write(member):
            return succeeds(lambda: apis[member].put(b"k", LARGE.encode(), 1))

        with self.network.limited(leader, [first], SMALL_PACKET_BYTES):
            ends_at = time.monotonic() + seconds_between_links
            while time.monotonic() < ends_at:
                write(leader)
                time.sleep(0.1)
            with self.network.limited(leader, [second], SMALL_PACKET_BYTES):
                write(leader)
                wait_until(lambda: write(second) and write(first), "the other two members accept writes", 60)
                self.assertIsNot(self.leader(), leader)
        wait_until(lambda: write(leader), "the old leader accepts writes again", 60)

    def test_one_link_fails_after_the_other(self):
        self.is_replaced(3)

    @on_demand
    def test_both_links_fail_at_once(self):
        self.is_replaced(0)


class ProbesAsEtcd(ServingTest):
    def test_readyz_passes_on_a_full_disk(self):
        """kubeadm's startup probe uses it. If it failed, the member would be restarted before anybody could free space."""
        cluster = Cluster("kvd", 1, environment={"KVD_AS_ETCD": "true"})
        member, disk = cluster.servers[0], cluster.directory / "disk"
        member.flags = (f"--data-dir={disk}/data",)
        disk.mkdir()
        subprocess.run([testenv.tool("mount", "mount"), "-t", "tmpfs", "-o", "size=200m", "tmpfs", disk], check=True)
        with cluster, Api(member.endpoint) as api:
            with open(disk / "ballast", "wb") as ballast:
                os.posix_fallocate(ballast.fileno(), 0, shutil.disk_usage(disk).free - (16 << 20))
            wait_until(lambda: "disks-full" in member.http("/metrics", timeout=60)[1], "the member notices")
            self.assertFalse(succeeds(lambda: api.put(b"k", b"")))
            self.assertEqual([status_of(member, path) for path in ("/readyz", "/livez")], [200, 200])
            subprocess.run([testenv.tool("umount", "mount"), "--lazy", disk], check=True)

    @on_demand
    def test_probes_fail_while_the_disk_hangs(self):
        self.start(1, KVD_AS_ETCD="true")
        member = self.members[0]
        with hung_disk(self.network, member):
            self.assertFalse(succeeds(lambda: self.api(member).put(b"k", b"", 1)))
            for path in ("/readyz", "/livez"):
                wait_until(lambda path=path: status_of(member, path) == 503, f"{path} fails", 60)
        for path in ("/readyz", "/livez"):
            wait_until(lambda path=path: status_of(member, path) == 200, f"{path} passes again")


if __name__ == "__main__":
    enter_namespace()
    unittest.main()
