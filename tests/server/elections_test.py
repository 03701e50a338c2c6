"""What clients notice of elections: requests that require a leader wait for it, and abandoned writes are dropped."""

import concurrent.futures
import queue
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import grpc
from api import Api, rpc_pb2_grpc
from api import rpc_pb2 as pb
from cluster import Cluster
from waiting import wait_until

REQUIRE_LEADER = {"metadata": (("hasleader", "true"),), "timeout": 60}


class ElectionsTest(unittest.TestCase):
    def without_leader(self, cluster):
        """Kills the leader and one follower. Returns the member that is left, and that follower."""
        leader = cluster.leader(60)
        left, other = (server for server in cluster.servers if server is not leader)
        api = self.enterContext(Api(left.endpoint))
        api.kv.Put(pb.PutRequest(key=b"k", value=b"first"), timeout=60)
        other.kill()
        leader.kill()
        wait_until(lambda: api.status(timeout=60).leader == 0, "no leader", 20)
        return api, other

    def test_requests_wait_for_the_election_unless_their_client_has_gone(self):
        with Cluster("kvd", 3, flags=("--election-timeout=20000",)) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
            api, other = self.without_leader(cluster)
            with self.assertRaises(grpc.RpcError) as gone:
                api.kv.Put(pb.PutRequest(key=b"k", value=b"abandoned"), timeout=0.3)
            self.assertEqual(gone.exception.code(), grpc.StatusCode.DEADLINE_EXCEEDED)
            requests = queue.SimpleQueue()
            requests.put(pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"k", start_revision=1)))
            watch = rpc_pb2_grpc.WatchStub(api.channel).Watch(iter(requests.get, None), **REQUIRE_LEADER)
            self.addCleanup(requests.put, None)
            put = pool.submit(api.kv.Put, pb.PutRequest(key=b"k", value=b"second"), **REQUIRE_LEADER)
            other.start()
            put.result()
            values = []
            while b"second" not in values:
                values += [event.kv.value for event in next(watch).events]
            self.assertEqual(values, [b"first", b"second"])

    def test_they_are_refused_if_there_is_no_leader_after_an_election_timeout(self):
        with Cluster("kvd", 3) as cluster:
            api, _ = self.without_leader(cluster)
            with self.assertRaises(grpc.RpcError) as refused:
                next(rpc_pb2_grpc.WatchStub(api.channel).Watch(iter(()), **REQUIRE_LEADER))
            self.assertEqual(refused.exception.details(), "etcdserver: no leader")


if __name__ == "__main__":
    unittest.main()
