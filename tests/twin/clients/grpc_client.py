"""Python's grpcio, with all calls on one channel."""

from contextlib import contextmanager
from pathlib import Path

import wire
from api import CHANNEL_OPTIONS, grpc
from api import rpc_pb2 as pb
from clients.base import CallError, Client, Target, end_of, row


@contextmanager
def call_errors():
    try:
        yield
    except grpc.RpcError as error:
        raise CallError(f"{error.code().name}: {error.details()}") from None


def messages(call, convert):
    with call_errors():
        yield from map(convert, call)


def rows(kvs) -> list:
    return [row(kv.key, kv.value, kv.mod_revision) for kv in kvs]


def events(message: bytes) -> list:
    response = pb.WatchResponse.FromString(message)
    if response.canceled:
        raise CallError(f"watch cancelled: {'compacted' if response.compact_revision else response.cancel_reason}")
    return rows(event.kv for event in response.events)


class GrpcClient(Client):
    def __init__(self, target: Target):
        self.user, self.metadata = target.user, []
        endpoint, options = f"127.0.0.1:{target.port}", dict(CHANNEL_OPTIONS) | {"grpc.min_reconnect_backoff_ms": 60000}
        if target.ping_seconds:
            options |= {"grpc.keepalive_time_ms": 1000 * target.ping_seconds, "grpc.keepalive_timeout_ms": 60000,
                        "grpc.keepalive_permit_without_calls": 1, "grpc.http2.max_pings_without_data": 0}
        if target.ca:
            self.channel = grpc.secure_channel(endpoint, grpc.ssl_channel_credentials(Path(target.ca).read_bytes()), list(options.items()))
        else:
            self.channel = grpc.insecure_channel(endpoint, list(options.items()))

    def raw(self, path: str, request: bytes) -> bytes:
        with call_errors():
            return self.channel.unary_unary(path)(request, timeout=self.deadline, metadata=tuple(self.metadata))

    def call(self, method: str, **fields):
        """Makes a unary call. `method` is like KV/Put."""
        service, name = method.split("/")
        types = pb.DESCRIPTOR.services_by_name[service].methods_by_name[name]
        request = getattr(pb, types.input_type.name)(**fields).SerializeToString()
        return getattr(pb, types.output_type.name).FromString(self.raw(f"/etcdserverpb.{method}", request))

    def stream(self, method: str, request, convert):
        begin = self.channel.unary_stream(f"/etcdserverpb.{method}")
        return messages(begin(request.SerializeToString(), timeout=self.deadline, metadata=tuple(self.metadata)), convert)

    def login(self) -> None:
        if self.user:
            self.metadata[:] = [("token", self.using(metadata=[]).call("Auth/Authenticate", name=self.user, password=self.user).token)]

    def get(self, prefix, by_revision=False):
        order = {"sort_order": "DESCEND", "sort_target": "MOD"} if by_revision else {}
        return rows(self.call("KV/Range", key=prefix.encode(), range_end=end_of(prefix), **order).kvs)

    def put(self, key, value, lease=0):
        self.call("KV/Put", key=key.encode(), value=value, lease=lease)

    def delete(self, key):
        self.call("KV/DeleteRange", key=key.encode())

    def grant(self, ttl):
        return self.call("Lease/LeaseGrant", TTL=ttl).ID

    def renew(self, lease):
        (response,) = self.stream("Lease/LeaseKeepAlive", pb.LeaseKeepAliveRequest(ID=lease), pb.LeaseKeepAliveResponse.FromString)
        return response.TTL > 0

    def lock(self, name, lease):
        response = self.raw("/v3lockpb.Lock/Lock", wire.bytes_field(1, name.encode()) + wire.int_field(2, lease))
        return dict(wire.decode(response))[2].decode()

    def range_stream(self, prefix):
        return self.paced(self.stream("KV/RangeStream", pb.RangeRequest(key=prefix.encode(), range_end=end_of(prefix)),
                                      lambda chunk: rows(pb.RangeResponse.FromString(dict(wire.decode(chunk))[1]).kvs)))

    def watch(self, prefix, revision):
        request = pb.WatchRequest(create_request={"key": prefix.encode(), "range_end": end_of(prefix), "start_revision": revision})
        return self.paced(self.stream("Watch/Watch", request, events))

    def snapshot(self):
        return self.paced(self.stream("Maintenance/Snapshot", pb.SnapshotRequest(), lambda one: pb.SnapshotResponse.FromString(one).blob))
