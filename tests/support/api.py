"""The etcd v3 API with grpcio and the generated messages of python3-etcd3: one connection to one server."""

import os

# grpc works on a connection only while a call is waiting. Calls that fail at once do not wait, so without this setting, it
# would take many seconds to notice that a server is available again.
os.environ.setdefault("GRPC_CLIENT_CHANNEL_BACKUP_POLL_INTERVAL_MS", "20")

import grpc  # noqa: E402
from etcd3.etcdrpc import kv_pb2, rpc_pb2, rpc_pb2_grpc  # noqa: E402

import stopwatch  # noqa: E402
import testenv  # noqa: E402

SECONDS = 5 * testenv.time_scale()
CHANNEL_OPTIONS = [
    ("grpc.initial_reconnect_backoff_ms", 50),
    # Despite its name, this is the timeout of an attempt to connect.
    ("grpc.min_reconnect_backoff_ms", int(5000 * testenv.time_scale())),
    ("grpc.max_reconnect_backoff_ms", 200),
    ("grpc.max_receive_message_length", -1),
    ("grpc.max_send_message_length", -1),
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.enable_http_proxy", 0),
]


def identity(data: bytes) -> bytes:
    return data


class Api:
    """Methods take a timeout in seconds, and raise grpc.RpcError."""

    def __init__(self, endpoint: str):
        self.endpoint = endpoint
        self.use_channel(grpc.insecure_channel(endpoint, options=CHANNEL_OPTIONS))

    def use_channel(self, channel) -> None:
        """Uses this channel for all further calls."""
        self.channel = channel
        self.kv = rpc_pb2_grpc.KVStub(self.channel)
        self.maintenance = rpc_pb2_grpc.MaintenanceStub(self.channel)
        self.cluster = rpc_pb2_grpc.ClusterStub(self.channel)
        self.lease = rpc_pb2_grpc.LeaseStub(self.channel)
        self.auth = rpc_pb2_grpc.AuthStub(self.channel)

    def __enter__(self) -> "Api":
        return self

    def __exit__(self, *_) -> None:
        self.channel.close()

    def put(self, key: bytes, value: bytes, timeout: float = SECONDS, **more):
        return self.kv.Put(rpc_pb2.PutRequest(key=key, value=value, **more), timeout=timeout)

    def range(self, key: bytes, timeout: float = SECONDS, **more):
        return self.kv.Range(rpc_pb2.RangeRequest(key=key, **more), timeout=timeout)

    def put_if(self, key: bytes, value: bytes, mod_revision: int, timeout: float = SECONDS):
        """Puts the key if its mod_revision is the given one; 0 means that the key does not exist."""
        compare = rpc_pb2.Compare(
            key=key, target=rpc_pb2.Compare.MOD, result=rpc_pb2.Compare.EQUAL, mod_revision=mod_revision
        )
        put = rpc_pb2.RequestOp(request_put=rpc_pb2.PutRequest(key=key, value=value))
        return self.kv.Txn(rpc_pb2.TxnRequest(compare=[compare], success=[put]), timeout=timeout)

    def status(self, timeout: float = 2 * testenv.time_scale()):
        """A stall of this process uses up the deadline of gRPC. The request is then repeated with the time that is left."""
        deadline = stopwatch.now() + timeout
        while True:
            try:
                return self.maintenance.Status(rpc_pb2.StatusRequest(), timeout=timeout)
            except grpc.RpcError as error:
                timeout = deadline - stopwatch.now()
                if error.code() != grpc.StatusCode.DEADLINE_EXCEEDED or timeout < stopwatch.TICK_SECONDS:
                    raise

    def is_leader(self) -> bool:
        try:
            status = self.status(timeout=1.0)
        except grpc.RpcError:
            return False
        return status.leader != 0 and status.leader == status.header.member_id

    def raw(self, method: str, request: bytes, timeout: float = SECONDS, metadata=()) -> bytes:
        """Makes a unary call with raw bytes, for requests that the generated messages cannot express."""
        return self.begin_raw(method, request, timeout, metadata).result()

    def begin_raw(self, method: str, request: bytes, timeout: float = SECONDS, metadata=()):
        """Like raw(), but returns a future."""
        return self.channel.unary_unary(method, identity, identity).future(request, timeout=timeout, metadata=metadata)


__all__ = ["Api", "grpc", "kv_pb2", "rpc_pb2"]
