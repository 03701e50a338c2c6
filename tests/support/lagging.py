"""Makes a member stale: it follows the leader of a new term, but lacks writes of the previous one."""

import os
from contextlib import contextmanager, suppress

import grpc

import wire
from api import Api
from waiting import wait_until

LINK_BYTES_PER_SECOND = 50_000


def move_leader(cluster, to) -> None:
    def has_moved() -> bool:
        with suppress(grpc.RpcError), Api(cluster.leader().endpoint) as leader:
            leader.raw("/etcdserverpb.Maintenance/MoveLeader", wire.int_field(1, target.status(30).header.member_id))
        return target.is_leader()

    with Api(to.endpoint) as target:
        wait_until(has_moved, f"{to.name} leads")


@contextmanager
def fall_behind(cluster, network):
    """The last of three members gets the writes that are made inside only after some minutes, or after network.heal()."""
    first, second, stale = cluster.servers
    move_leader(cluster, first)
    network.incoming[stale].bytes_per_second = LINK_BYTES_PER_SECOND
    with Api(first.endpoint) as api, Api(stale.endpoint) as behind:
        for _ in range(100):
            api.put(b"backlog", os.urandom(100_000), timeout=60)
        yield
        for leader in (first, second):
            move_leader(cluster, leader)
        api.range(b"none", timeout=60)  # waits for the first entry of the new term
        wait_until(lambda: behind.status(30).leader == api.status(30).leader != 0, "the stale member knows the new leader", 60)
