"""Clients that have all endpoints, and repeat whatever a member sends elsewhere (retrying.py)."""

import queue
import time
from contextlib import suppress

import wire
from api import grpc, rpc_pb2 as pb
from calls import write
from checkers.watches import Stream
from clients.keys import compete
from clients.leases import SHARED_LOCK, use_lock
from clients.watches import record_response
from findings import Wrong
from history import LOCKS, Lease, LockCall, below
from retrying import GO_ATTEMPTS, GO_PAUSE_SECONDS, NO_CONNECTION, RetryingClient
from schedule import client
from watch_stream import Ended, WatchStream
from world import CALL_SECONDS


def some_client(world, numbers) -> RetryingClient:
    """Some give up at the first answer. Their writes show a broken promise that a second attempt would hide."""
    return RetryingClient(world, numbers.choice((1, GO_ATTEMPTS, GO_ATTEMPTS)))


@client(threads=2)
def retrying_writer(world, numbers):
    compete(world, numbers, some_client(world, numbers))
    world.sleep(0.05)


def grant_once(world, numbers) -> tuple:
    """Returns the ID and the record of a new lease with one key. The client chooses the ID, so a second grant would fail."""
    api, number, asked = RetryingClient(world), numbers.getrandbits(62) + 1, time.monotonic()
    try:
        granted = api.lease.LeaseGrant(pb.LeaseGrantRequest(ID=number, TTL=numbers.randint(2, 5)), timeout=CALL_SECONDS)
    except grpc.RpcError as error:
        if error.details() == "etcdserver: lease already exists":
            raise Wrong("twice", f"lease {number:x} was granted by an attempt that was refused") from None
        raise
    lease = Lease(b"lease/%016x" % number, granted.TTL, asked)
    world.record.leases.append(lease)
    write(world, api, {lease.key: world.value(numbers)}, lease=number)
    return number, lease


@client()
def retrying_locker(world, numbers):
    """Asks for locks with one lease, and renews it. One of the locks is that of `locker`, so that calls have to wait."""
    number, lease = grant_once(world, numbers)
    for name in (LOCKS + b"own-1", LOCKS + b"own-2", SHARED_LOCK):
        api, key = some_client(world, numbers), b"%s/%x" % (name, number)
        with suppress(grpc.RpcError):
            try:
                response = api.raw("/v3lockpb.Lock/Lock", wire.bytes_field(1, name) + wire.int_field(2, number), CALL_SECONDS)
            finally:
                world.record.locks.append(LockCall(key, api.admitted))
            if (granted := dict(wire.decode(response))[2]) != key:
                raise Wrong("lock", f"the key of the lock is {granted}, not {key}")
            if name == SHARED_LOCK:
                use_lock(world, numbers, key)
        with suppress(grpc.RpcError):
            asked = time.monotonic()
            if RetryingClient(world).renew(number, CALL_SECONDS / 3) <= 0:
                return
            lease.renewed = asked
    lease.revoked = time.monotonic()
    RetryingClient(world).lease.LeaseRevoke(pb.LeaseRevokeRequest(ID=number), timeout=CALL_SECONDS)
    world.sleep(0.1)


@client()
def retrying_watcher(world, numbers):
    """Resumes its watch at the next member, after the last event or progress notification. All its streams count as one."""
    api, span = RetryingClient(world), below(b"hot/")
    start = max(2, api.range(b"none", CALL_SECONDS).header.revision)
    record, ends = Stream(api.name, start, span=span), time.monotonic() + numbers.uniform(3, 10)
    world.record.streams.append(record)

    def goes_on() -> bool:
        return time.monotonic() < ends and not world.is_over.is_set()

    while goes_on():
        with WatchStream(api.next_channel(), api.metadata()) as stream:
            stream.create(*span, start=start, prev_kv=True)
            while goes_on():
                try:
                    response = stream.next(0.2)
                except queue.Empty:
                    continue
                except Ended as ended:
                    world.completed["watch-sent-elsewhere"] += ended.details == NO_CONNECTION
                    break
                if not record_response(world, record, response):
                    return
                if not response.created:
                    start = 1 + (response.events[-1].kv.mod_revision if response.events else response.revision)
        world.sleep(GO_PAUSE_SECONDS)
