"""Reads and writes that enter the record."""

import time

from api import grpc, rpc_pb2 as pb
from findings import Wrong
from history import Call, fingerprint, row_of
from retrying import NO_CONNECTION
from user_api import TOKEN_REFUSED
from world import CALL_SECONDS

DENIED = "etcdserver: permission denied"
COMPACTED = "etcdserver: mvcc: required revision has been compacted"
# After these errors, a write has certainly not been applied.
REFUSED = (DENIED, "etcdserver: requested lease not found", "etcdserver: mvcc: database space exceeded",
           "etcdserver: too many requests", NO_CONNECTION, *TOKEN_REFUSED)
REFUSED_CODES = (grpc.StatusCode.INVALID_ARGUMENT, grpc.StatusCode.FAILED_PRECONDITION)


def check_refusal(machine, error: grpc.RpcError) -> None:
    if error.details() == NO_CONNECTION and not machine.retries:
        raise Wrong("sent-elsewhere", f"{machine} answers '{NO_CONNECTION}' to a client that does not retry") from None


def write(world, machine, puts=None, deletes=None, condition=None, reads=None, lease=0, api=None, seconds: float = CALL_SECONDS) -> Call:
    """Makes a put, a deletion, or a transaction if it takes one. Raises grpc.RpcError."""
    world.catch_up(world.acknowledged - world.max_lag)
    puts, kv = puts or {}, (api or machine.api).kv
    call = Call(time.monotonic(), {key: fingerprint(value) for key, value in puts.items()}, lease, deletes, condition, reads,
                member=machine.name)
    transaction = pb.TxnRequest()
    requests = transaction.success
    if condition:
        transaction.compare.add(key=condition[0], target=pb.Compare.MOD, mod_revision=condition[1])
    if reads:
        requests.add(request_range={"key": reads[0], "range_end": reads[1]})
    for key, value in puts.items():
        put = requests.add().request_put
        put.key, put.value, put.lease = key, value, lease
    if deletes:
        requests.add(request_delete_range={"key": deletes[0], "range_end": deletes[1]})
    world.record.calls.append(call)
    size = transaction.ByteSize()
    world.written_bytes += size
    try:
        if condition or len(requests) > 1:
            response = kv.Txn(transaction, timeout=seconds)
            call.succeeded = response.succeeded
            if call.succeeded:
                call.deleted = response.responses[-1].response_delete_range.deleted
                call.rows = rows_of(response.responses[0].response_range) if reads else None
        elif deletes:
            response = kv.DeleteRange(requests[0].request_delete_range, timeout=seconds)
            call.deleted = response.deleted
        else:
            response = kv.Put(requests[0].request_put, timeout=seconds)
    except grpc.RpcError as error:
        call.is_refused = error.details() in REFUSED or error.code() in REFUSED_CODES
        world.written_bytes -= size * call.is_refused
        world.completed["write-given-up"] += error.details() == NO_CONNECTION
        check_refusal(machine, error)
        raise
    call.revision, call.done = response.header.revision, time.monotonic()
    world.acknowledged = max(world.acknowledged, call.revision)
    return call


def read(world, machine, span: tuple, at: int = 0, is_serializable: bool = False, seconds: float = CALL_SECONDS) -> Call:
    """Raises grpc.RpcError."""
    call = Call(time.monotonic(), reads=span, at=at, is_serializable=is_serializable, member=machine.name)
    try:
        response = machine.api.range(span[0], seconds, range_end=span[1], revision=at, serializable=is_serializable)
    except grpc.RpcError as error:
        if error.details() == COMPACTED and (at == 0 or at >= world.maybe_compacted()):
            raise Wrong("compacted", f"{machine} refuses revision {at}, which nobody has compacted") from None
        check_refusal(machine, error)
        raise
    call.revision, call.done, call.rows = response.header.revision, time.monotonic(), rows_of(response)
    world.record.calls.append(call)
    return call


def rows_of(response) -> dict:
    return {kv.key: row_of(kv) for kv in response.kvs}


def token_of(machine) -> tuple:
    """Returns the metadata for a stream. The call before it replaces a token that the member does not accept."""
    machine.api.range(b"none", CALL_SECONDS, serializable=True)
    return (("token", machine.api.token),) if machine.api.token else ()
