#!/usr/bin/env python3
"""Every row of the table of methods at a member without a quorum: its answer, and what etcd's Go client makes of it, beside etcd.

With KVD_TEST_OUTAGES, the outage lasts so long that 100 quick attempts would be used up.
"""

import re
import sys
import time
import unittest
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import go_application
import testenv
from api import Api, grpc, identity, rpc_pb2
from cluster import Cluster
from go_application import GoApplication
from outages import GO_ELSEWHERE, IS_LONG, cannot_serve
from waiting import wait_until
from wire import bytes_field, int_field

OUTAGE_SECONDS = 30 if IS_LONG else 1
REQUEST_SECONDS = 7  # after which etcd too ends a call that its client does not repeat
LEASE, ABSENT = 7, 12345
KEY, NAME = bytes_field(1, b"key"), bytes_field(1, b"name")
LEADER_KEY = bytes_field(1, NAME + bytes_field(2, b"name/1") + int_field(3, 1) + int_field(4, LEASE))
UNSERVED = re.compile("Unavailable|DeadlineExceeded|timed out|no leader|no connection")
ELSEWHERE, RESET, HERE = "is sent elsewhere", "is reset", "is handled here"

# The request of each method, and what must happen to it. Many requests fail, but not for lack of a quorum, and none affects another.
METHODS = {
    "etcdserverpb.KV/Range": (KEY, ELSEWHERE),
    "etcdserverpb.KV/Put": (bytes_field(1, b"put"), ELSEWHERE),
    "etcdserverpb.KV/DeleteRange": (bytes_field(1, b"absent"), ELSEWHERE),
    "etcdserverpb.KV/Txn": (bytes_field(2, bytes_field(2, bytes_field(1, b"txn"))), ELSEWHERE),
    "etcdserverpb.KV/Compact": (int_field(1, 1), ELSEWHERE),
    "etcdserverpb.KV/RangeStream": (KEY, RESET),
    "etcdserverpb.Lease/LeaseGrant": (int_field(1, 600), ELSEWHERE),
    "etcdserverpb.Lease/LeaseRevoke": (int_field(1, ABSENT), ELSEWHERE),
    "etcdserverpb.Lease/LeaseTimeToLive": (int_field(1, LEASE), ELSEWHERE),
    "etcdserverpb.Lease/LeaseLeases": (b"", HERE),
    "etcdserverpb.Lease/LeaseKeepAlive": (int_field(1, LEASE), RESET),
    "etcdserverpb.Watch/Watch": (bytes_field(1, KEY), RESET),
    "kvd.Sessions/Open": (b"", HERE),
    "kvd.History/RevisionAt": (b"", ELSEWHERE),
    "kvd.Load/Recent": (b"", HERE),
    **{f"etcdserverpb.Auth/{name}": (b"", ELSEWHERE) for name in ("AuthEnable", "AuthDisable", "AuthStatus", "UserList", "RoleList")},
    **{f"etcdserverpb.Auth/{name}": (NAME + bytes_field(2, b"other"), ELSEWHERE)
       for name in ("Authenticate", "UserGet", "UserDelete", "UserChangePassword", "UserGrantRole", "UserRevokeRole", "RoleGet",
                    "RoleDelete", "RoleRevokePermission")},
    "etcdserverpb.Auth/UserAdd": (bytes_field(1, b"added") + bytes_field(2, b"password"), ELSEWHERE),
    "etcdserverpb.Auth/RoleAdd": (bytes_field(1, b"added"), ELSEWHERE),
    "etcdserverpb.Auth/RoleGrantPermission": (NAME + bytes_field(2, bytes_field(2, b"key")), ELSEWHERE),
    "v3lockpb.Lock/Lock": (bytes_field(1, b"lock") + int_field(2, LEASE), ELSEWHERE),
    "v3lockpb.Lock/Unlock": (bytes_field(1, b"absent"), ELSEWHERE),
    "v3electionpb.Election/Campaign": (bytes_field(1, b"campaign") + int_field(2, LEASE), ELSEWHERE),
    "v3electionpb.Election/Proclaim": (LEADER_KEY, ELSEWHERE),
    "v3electionpb.Election/Resign": (LEADER_KEY, ELSEWHERE),
    "v3electionpb.Election/Leader": (NAME, ELSEWHERE),
    "v3electionpb.Election/Observe": (NAME, HERE),
    "etcdserverpb.Cluster/MemberAdd": (bytes_field(1, b"no URL"), ELSEWHERE),
    "etcdserverpb.Cluster/MemberRemove": (int_field(1, ABSENT), ELSEWHERE),
    "etcdserverpb.Cluster/MemberUpdate": (int_field(1, ABSENT) + bytes_field(2, b"no URL"), ELSEWHERE),
    "etcdserverpb.Cluster/MemberList": (int_field(1, 1), ELSEWHERE),
    "etcdserverpb.Cluster/MemberPromote": (int_field(1, ABSENT), ELSEWHERE),
    "etcdserverpb.Maintenance/Alarm": (b"", ELSEWHERE),
    "etcdserverpb.Maintenance/MoveLeader": (int_field(1, ABSENT), HERE),
    **{f"etcdserverpb.Maintenance/{name}": (b"", HERE) for name in ("Status", "Defragment", "Downgrade", "Hash", "HashKV", "Snapshot")},
    **{f"grpc.health.v1.Health/{name}": (b"", HERE) for name in ("Check", "List", "Watch")},
}
ENDLESS = ("v3electionpb.Election/Observe", "grpc.health.v1.Health/Watch")
STREAMS = ("etcdserverpb.KV/RangeStream", "etcdserverpb.Maintenance/Snapshot", *ENDLESS)


def setUpModule():
    go_application.program()


def begin(go, method):
    if method.endswith("Watch/Watch"):
        return go.begin("watch", "key")
    if method.endswith("LeaseKeepAlive"):
        return go.begin("renew", lease=LEASE)
    return go.begin("stream" if method in STREAMS else "invoke", method=f"/{method}", body=METHODS[method][0], isendless=method in ENDLESS)


def fate_of(call):
    try:
        next(call)
    except grpc.RpcError as error:
        if error.details() == GO_ELSEWHERE:
            return ELSEWHERE
        if error.code() == grpc.StatusCode.UNAVAILABLE and not error.details().startswith("etcdserver"):
            return RESET
    return HERE


class EveryMethod(unittest.TestCase):
    maxDiff = None

    def lose_quorum(self, kind, running):
        """Returns the member that goes on running, a Go client that has no other endpoint, and the other members."""
        program = str(testenv.ROOT / "build/deps/etcd/bin/etcd") if kind == "etcd" else ""
        cluster = running.enter_context(Cluster(kind, 3, ("--bcrypt-cost=4",), program=program))
        member, *others = cluster.servers
        go = running.enter_context(GoApplication([member.endpoint], cluster.directory / "client"))
        with Api(member.endpoint) as api:
            api.lease.LeaseGrant(rpc_pb2.LeaseGrantRequest(ID=LEASE, TTL=600), timeout=60)
        go.call("invoke", method="/v3electionpb.Election/Campaign", body=NAME + int_field(2, LEASE))
        for other in others:
            other.pause()
        wait_until(lambda: not member.metric("etcd_server_has_leader"), "the member has no leader")
        return member, go, others

    def test_this_test_has_every_row(self):
        table = (testenv.ROOT / "libkv/api/call/methods.cc").read_text(encoding="utf-8")
        rows = {f"{service.replace('::', '.')}/{name}": kind
                for service, name, kind in re.findall(r"\(([\w:]+)::(\w+), k\w+,\s+(k\w+)", table)}
        self.assertEqual(rows.keys(), METHODS.keys())
        self.assertEqual([method for method, kind in rows.items() if kind == "kStays" and METHODS[method][1] != HERE], [])

    def test_the_answer_of_the_member(self):
        with ExitStack() as running:
            member, _, _ = self.lose_quorum("kvd", running)
            wait_until(lambda: cannot_serve(member), "the member cannot serve")
            calls = {}
            for method, (body, fate) in METHODS.items():
                stream = running.enter_context(Api(member.endpoint)).channel.stream_stream(f"/{method}", identity, identity)
                # Those that are handled here may wait for the quorum, until their deadline.
                calls[method] = stream(iter([body]), timeout=2 if fate == HERE else 60, metadata=[("client-api-version", "3.7")])
            self.assertEqual({method: fate_of(call) for method, call in calls.items()}, {method: one[1] for method, one in METHODS.items()})

    def outcomes(self, kind):
        with ExitStack() as running:
            _, go, others = self.lose_quorum(kind, running)
            calls = {method: begin(go, method) for method in METHODS}
            time.sleep(OUTAGE_SECONDS)
            for other in others:
                other.resume()
            # Of several changes of the membership, etcd drops all but one, and never answers them.
            return {method: call.outcome() for method, call in calls.items()
                    if kind == "kvd" or call.replies or not method.startswith("etcdserverpb.Cluster/")}

    def test_a_client_with_one_endpoint_waits_for_the_quorum(self):
        ours, theirs = self.outcomes("kvd"), self.outcomes("etcd")
        for method, outcome in ours.items():
            with self.subTest(method, error=outcome.error):
                if UNSERVED.search(outcome.error):
                    self.assertTrue(METHODS[method][1] == HERE or method in STREAMS, "its client would have repeated it")
                    self.assertGreaterEqual(outcome.seconds, REQUEST_SECONDS)
                elif method in theirs and not theirs[method].error:
                    self.assertEqual(outcome.error, "")


if __name__ == "__main__":
    unittest.main()
