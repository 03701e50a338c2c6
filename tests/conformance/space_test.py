#!/usr/bin/env python3
"""The quota for disk space, and alarms: kvd and Debian's etcd respond alike.

Further tests are about kvd only: it clears the alarm by itself when there is space again.
"""

import os
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import compare_with_etcd  # noqa: E402
from allowed import NO_HEADER, VERSION, VERSIONS  # noqa: E402
from etcdctl_test import Etcdctl  # noqa: E402
from transcript import Allowed  # noqa: E402

import stopwatch  # noqa: E402
import testenv  # noqa: E402
from api import Api, grpc, rpc_pb2  # noqa: E402
from cluster import Cluster  # noqa: E402
from waiting import wait_until  # noqa: E402

QUOTA = 24 << 20
MIB = b"v" * (1 << 20)
FLAGS = (f"--quota-backend-bytes={QUOTA}",)

ALLOWED = [
    Allowed("^etcdctl endpoint status", "stdout", VERSIONS, "VERSION", VERSION),
    Allowed("alarm|Alarm", "stdout", r'^\{("header":\{[^}]*\},?)?', "{", NO_HEADER, etcd=("3.4",)),
    Allowed("^GET /health", "answer", r',"reason":"[^"]*"', "", "3.4 gives no reason", etcd=("3.4",)),
]


def fill(api) -> str:
    """Writes until a write is refused, and returns the error."""
    for i in range(4 * QUOTA // len(MIB)):
        try:
            api.put(b"fill/%d" % (i % 100), MIB, timeout=20 * testenv.time_scale())
        except grpc.RpcError as error:
            return f"{error.code().name} {error.details()}"
    return "never refused"


def alarm(api, transcript, **request) -> None:
    answer = api.maintenance.Alarm(rpc_pb2.AlarmRequest(**request), timeout=20 * testenv.time_scale())
    # The order of the alarms is not defined.
    listed = sorted(f"{one.memberID} {one.alarm}" for one in answer.alarms)
    transcript.add(f"Alarm {request}", answer=listed)


def over_quota(transcript, server, ctl, api) -> None:
    transcript.add("fill", refusal=fill(api))
    ctl("alarm", "list")
    # The servers are full after different numbers of writes.
    transcript.add_replacement(f'"revision":{api.status().header.revision}', '"revision":CURRENT')
    ctl("alarm", "list", "-w", "json")
    ctl("put", "small", "x")
    ctl("get", "fill/0", "--keys-only")
    ctl("txn", stdin=b"\nput small 1\n\n\n")
    ctl("txn", stdin=b"\ndel small\nget small\n\n\n")
    ctl("txn", stdin=b'ver("none") = "1"\n\n\nput small 1\n\n')
    ctl("del", "small")
    ctl("endpoint", "health")
    ctl("endpoint", "status", unordered=True)
    transcript.add("GET /health", answer=server.http("/health", timeout=10))
    transcript.add("GET /health?exclude=NOSPACE", answer=server.http("/health?exclude=NOSPACE", timeout=10))
    # No space was freed, so the first write raises the alarm again.
    ctl("alarm", "disarm")
    transcript.add("fill again", refusal=fill(api))
    ctl("alarm", "list")


def free_space(api) -> None:
    """Deletes the keys and compacts. This is no step, because the number of keys differs between the servers."""
    timeout = 20 * testenv.time_scale()
    everything = rpc_pb2.DeleteRangeRequest(key=b"fill/", range_end=b"fill0")
    revision = api.kv.DeleteRange(everything, timeout=timeout).header.revision
    api.kv.Compact(rpc_pb2.CompactionRequest(revision=revision, physical=True), timeout=timeout)


def after_freeing_space(ctl, api) -> None:
    ctl("defrag")
    # kvd may have cleared the alarm by itself, so these requests are not recorded.
    timeout = 20 * testenv.time_scale()
    for raised in api.maintenance.Alarm(rpc_pb2.AlarmRequest(), timeout=timeout).alarms:
        disarm = rpc_pb2.AlarmRequest(action="DEACTIVATE", memberID=raised.memberID, alarm=raised.alarm)
        api.maintenance.Alarm(disarm, timeout=timeout)
    ctl("put", "small", "x")
    ctl("alarm", "list")
    ctl("endpoint", "health")


def alarms_raised_by_clients(transcript, server, ctl, api) -> None:
    """Clients can raise alarms, also for members that do not exist."""
    alarm(api, transcript, action="ACTIVATE", memberID=77, alarm="NOSPACE")
    alarm(api, transcript, action="ACTIVATE", memberID=77, alarm="NOSPACE")
    alarm(api, transcript, action="ACTIVATE", memberID=78, alarm="CORRUPT")
    alarm(api, transcript, action="GET")
    alarm(api, transcript, action="GET", alarm="CORRUPT")
    alarm(api, transcript, action="GET", memberID=77, alarm="CORRUPT")
    alarm(api, transcript, action="DEACTIVATE", memberID=5, alarm="NOSPACE")
    alarm(api, transcript, action="DEACTIVATE", memberID=77)
    ctl("put", "corrupt", "x")
    ctl("del", "corrupt")
    ctl("compaction", "1")
    ctl("get", "corrupt")
    # Which of the two alarms it names is not defined.
    transcript.add("GET /health", answer=server.http("/health", timeout=10)[0])
    ctl("alarm", "disarm", unordered=True)
    ctl("put", "well", "again")


def script(transcript, server, cluster) -> None:
    with Api(server.endpoint) as api:
        ctl = Etcdctl(transcript, server, cluster)
        alarms_raised_by_clients(transcript, server, ctl, api)
        over_quota(transcript, server, ctl, api)
        free_space(api)
        after_freeing_space(ctl, api)


class KvdOnly(unittest.TestCase):
    def test_the_alarm_is_cleared_when_there_is_space_again(self):
        with Cluster("kvd", 1, FLAGS) as cluster, Api(cluster.servers[0].endpoint) as api:
            self.assertLess(api.status().dbSize, 100_000, "of an empty store")
            self.assertEqual(fill(api), "RESOURCE_EXHAUSTED etcdserver: mvcc: database space exceeded")
            free_space(api)
            wait_until(lambda: not api.maintenance.Alarm(rpc_pb2.AlarmRequest(), timeout=20).alarms, "the alarm is cleared")
            api.put(b"again", b"x")
            api.maintenance.Defragment(rpc_pb2.DefragmentRequest(), timeout=20 * testenv.time_scale())
            self.assertLess(api.status().dbSize, QUOTA // 2)

    def test_the_alarm_of_a_member_that_is_down_is_cleared_by_the_leader(self):
        cluster = Cluster("kvd", 3)
        small, raised, large = cluster.servers
        small.flags = raised.flags = ("--quota-backend-bytes=500000",)
        with cluster, Api(large.endpoint) as api, Api(small.endpoint) as of_small:
            api.put(b"large", os.urandom(1 << 20))
            alarm = f"alarm=NOSPACE condition=alarm member={of_small.status().header.member_id:x}"
            wait_until(lambda: f"event=condition-began {alarm}" in large.log(), "the alarm is logged")
            self.assertRaisesRegex(grpc.RpcError, "database space exceeded", api.put, b"small", b"")
            small.kill()
            raised.terminate()
            raised.flags = ()
            raised.start()
            wait_until(lambda: f"event=condition-ended {alarm}" in large.log(), "the alarm ends")
            wait_until(large.is_healthy, "no alarm is left")
            api.put(b"small", b"")

    def test_automatic_compaction_keeps_recent_revisions(self):
        flags = ("--auto-compaction-mode=periodic", "--auto-compaction-retention=2s")
        with Cluster("kvd", 1, flags) as cluster, Api(cluster.servers[0].endpoint) as api:
            old = api.put(b"key", b"1").header.revision
            for _ in stopwatch.attempts(30 * testenv.time_scale(), pause=0.2):
                young = api.put(b"key", b"2").header.revision
                api.range(b"key", revision=young)
                try:
                    api.range(b"key", revision=old)
                except grpc.RpcError as error:
                    self.assertIn("has been compacted", error.details())
                    return
            self.fail("nothing is compacted")


if __name__ == "__main__":
    # With three members, it is random which of them first notices that the quota is reached.
    agree = compare_with_etcd.compare(1, script, ALLOWED, FLAGS)
    alone = unittest.main(argv=sys.argv[:1], exit=False).result.wasSuccessful()
    sys.exit(0 if agree and alone else 1)
