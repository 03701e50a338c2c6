"""An application that uses one connection for everything: small calls must pass the responses that it does not read."""

import time
from contextlib import ExitStack

from api import identity, rpc_pb2 as pb
from calls import read, rows_of, token_of, write
from clients.keys import bulk_key
from clients.leases import grant
from history import EVERYTHING, Call, only
from raw_grpc import WATCH, create_watch
from schedule import client
from world import CALL_SECONDS

LIST_BYTES = 6 << 20  # at most; a list of more than 4 MiB is made while it is sent
LIST_KEYS = 1500
RENEWALS = 40  # of a burst


def large_span(world, numbers) -> tuple:
    count = min(LIST_KEYS, 2 * LIST_BYTES // sum(world.settings.value_bytes))
    first = numbers.randrange(max(1, world.settings.keys - count))
    return bulk_key(first), bulk_key(first + count)


def unread(stack: ExitStack, machine, method: str, request: bytes, metadata: tuple):
    """Starts a call whose responses stay at the member until they are asked for. It is canceled at the end of `stack`."""
    call = machine.api.plain.unary_stream(method, identity, identity)(request, metadata=metadata, timeout=10 * CALL_SECONDS)
    stack.callback(call.cancel)
    return call


def renew_in_a_burst(stack: ExitStack, machine, number: int, lease, metadata: tuple) -> None:
    """Like KeepAliveOnce of etcd's clients: each renewal has its own stream."""
    asked, request = time.monotonic(), pb.LeaseKeepAliveRequest(ID=number).SerializeToString()
    calls = [unread(stack, machine, "/etcdserverpb.Lease/LeaseKeepAlive", request, metadata) for _ in range(RENEWALS)]
    for call in calls:
        if pb.LeaseKeepAliveResponse.FromString(next(call)).TTL > 0:
            lease.renewed = asked
        call.cancel()


@client()
def application(world, numbers):
    """Renews a lease and writes beside a watch and two lists that it does not read. Then it reads one list, and abandons the rest."""
    world.linger(numbers.uniform(1, 4))
    machine, span = world.some_member(numbers), large_span(world, numbers)
    number, lease = grant(world, numbers)
    metadata, listing = token_of(machine), Call(time.monotonic(), reads=span, member=machine.name)
    request = pb.RangeRequest(key=span[0], range_end=span[1]).SerializeToString()
    with ExitStack() as stack:
        unread(stack, machine, WATCH, create_watch(*EVERYTHING, start=max(2, world.acknowledged - 50), prev_kv=True), metadata)
        slow, _ = (unread(stack, machine, "/etcdserverpb.KV/Range", request, metadata) for _ in range(2))
        for _ in range(2):
            renew_in_a_burst(stack, machine, number, lease, metadata)
            write(world, machine, {b"application": world.value(numbers)})
            read(world, machine, only(b"application"))
            world.linger(0.5)
        response = pb.RangeResponse.FromString(next(slow))
        listing.revision, listing.done, listing.rows = response.header.revision, time.monotonic(), rows_of(response)
        world.record.calls.append(listing)
        write(world, machine, {b"application": world.value(numbers)}, reads=span)
    world.completed["shared-connection"] += 1
