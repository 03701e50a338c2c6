"""Clients with leases and locks."""

import time
from contextlib import suppress

import wire
from api import grpc, rpc_pb2 as pb
from calls import read, token_of, write
from checkers.record import check_lock
from findings import Wrong
from history import LOCKS, Lease, below, only
from schedule import client
from world import CALL_SECONDS

SHARED_LOCK = LOCKS + b"shared"


def grant(world, numbers) -> tuple:
    """Returns the ID and the record of a new lease with one key."""
    asked = time.monotonic()
    granted = world.some_member(numbers).api.lease.LeaseGrant(pb.LeaseGrantRequest(TTL=numbers.randint(2, 5)), timeout=CALL_SECONDS)
    lease = Lease(b"lease/%016x" % granted.ID, granted.TTL, asked)
    world.record.leases.append(lease)
    write(world, world.some_member(numbers), {lease.key: world.value(numbers)}, lease=granted.ID)
    return granted.ID, lease


def revoke(world, numbers, number: int, lease: Lease) -> None:
    lease.revoked = time.monotonic()
    world.some_member(numbers).api.lease.LeaseRevoke(pb.LeaseRevokeRequest(ID=number), timeout=CALL_SECONDS)
    if read(world, world.some_member(numbers), only(lease.key)).rows:
        raise Wrong("lease", f"{lease.key} exists after its lease was revoked")


@client(threads=2)
def lease_holder(world, numbers):
    """Renews a lease at any member for a while. Then it revokes it, or lets it expire."""
    number, lease = grant(world, numbers)
    for _ in range(numbers.randrange(12)):
        world.linger(0.6)
        with suppress(grpc.RpcError):
            machine = world.some_member(numbers)
            metadata, asked = token_of(machine), time.monotonic()
            for response in machine.api.lease.LeaseKeepAlive(iter([pb.LeaseKeepAliveRequest(ID=number)]), CALL_SECONDS / 3, metadata):
                if response.TTL <= 0:
                    return
                lease.renewed = asked
        if world.is_over.is_set():
            break
    if numbers.random() < 0.5:
        revoke(world, numbers, number, lease)


def use_lock(world, numbers, key: bytes) -> None:
    """Checks that the lock that was granted to `key` has no other holder, and writes under its protection."""
    queue = read(world, world.some_member(numbers), below(SHARED_LOCK + b"/")).rows
    for kind, text in check_lock(key, queue):
        raise Wrong(kind, text)
    if key in queue:
        write(world, world.some_member(numbers), {b"locked": world.value(numbers)}, condition=(key, queue[key].modified))
    world.sleep(numbers.uniform(0, 0.5))


@client(threads=2)
def locker(world, numbers):
    """Takes a lock, and writes under its protection."""
    number, lease = grant(world, numbers)
    with suppress(grpc.RpcError):
        request = wire.bytes_field(1, SHARED_LOCK) + wire.int_field(2, number)
        key = dict(wire.decode(world.some_member(numbers).api.raw("/v3lockpb.Lock/Lock", request, CALL_SECONDS)))[2]
        use_lock(world, numbers, key)
    revoke(world, numbers, number, lease)
