#!/usr/bin/env python3
"""The headers and the status of a member that is behind tell clients so."""

import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

from etcd3.etcdrpc import WatchStub
from etcd3.etcdrpc import rpc_pb2 as pb

from api import Api
from cluster import Cluster
from lagging import fall_behind
from peer_network import PeerNetwork


class StaleMember(unittest.TestCase):
    def test_it_shows_a_new_term_only_with_all_writes_of_the_old_one(self):
        cluster = Cluster("kvd", 3)
        first, _, last = cluster.servers
        with PeerNetwork(cluster) as network, cluster, Api(first.endpoint) as api, Api(last.endpoint) as stale:
            stale.put(b"lock", b"old", timeout=60)
            with fall_behind(cluster, network):
                missed = api.put(b"lock", b"new", timeout=60).header
            newest = api.put(b"lock", b"newest", timeout=60).header
            self.assertGreater(newest.raft_term, missed.raft_term)

            read = pb.RangeRequest(key=b"lock", serializable=True)
            watch = WatchStub(stale.channel).Watch(iter([pb.WatchRequest(create_request={"key": b"lock"})]), timeout=300)
            status = stale.status(60)
            for response in (stale.kv.Range(read), stale.kv.Txn(pb.TxnRequest(success=[{"request_range": read}])), status, next(watch),
                             stale.maintenance.Hash(pb.HashRequest()), stale.cluster.MemberList(pb.MemberListRequest())):
                self.assertLess(response.header.revision, missed.revision, response)
                self.assertIn(response.header.raft_term, range(1, missed.raft_term + 1), response)
            self.assertEqual(status.raftTerm, status.header.raft_term)
            self.assertLess(status.raftIndex, api.status(60).raftIndex)

            network.heal(last)
            last_event = next(one for one in watch if one.events[-1].kv.value == b"newest")
            for response in (last_event, stale.range(b"lock", timeout=60), stale.status(60)):
                self.assertGreaterEqual(response.header.raft_term, newest.raft_term, response)


if __name__ == "__main__":
    unittest.main()
