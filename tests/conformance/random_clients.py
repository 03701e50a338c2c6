"""Sends random requests to a server, over gRPC or the JSON gateway, and makes the responses comparable."""

import http.client
import json
from dataclasses import dataclass

from etcd3.etcdrpc import rpc_pb2 as pb
from google.protobuf import json_format, text_format

import testenv
from api import Api, grpc

PATIENCE = 30 * testenv.time_scale()


@dataclass(frozen=True)
class Method:
    """A method: its path in gRPC, its path in the gateway (empty if etcd 3.4 has none), and its messages."""

    grpc: str
    gateway: str
    request: type
    response: type


METHODS = {
    m.request: m
    for m in (
        Method("/etcdserverpb.KV/Range", "/kv/range", pb.RangeRequest, pb.RangeResponse),
        Method("/etcdserverpb.KV/Put", "/kv/put", pb.PutRequest, pb.PutResponse),
        Method("/etcdserverpb.KV/DeleteRange", "/kv/deleterange", pb.DeleteRangeRequest, pb.DeleteRangeResponse),
        Method("/etcdserverpb.KV/Txn", "/kv/txn", pb.TxnRequest, pb.TxnResponse),
        Method("/etcdserverpb.KV/Compact", "/kv/compaction", pb.CompactionRequest, pb.CompactionResponse),
        Method("/etcdserverpb.Lease/LeaseGrant", "/lease/grant", pb.LeaseGrantRequest, pb.LeaseGrantResponse),
        Method("/etcdserverpb.Lease/LeaseRevoke", "/lease/revoke", pb.LeaseRevokeRequest, pb.LeaseRevokeResponse),
        Method("/etcdserverpb.Lease/LeaseTimeToLive", "/lease/timetolive", pb.LeaseTimeToLiveRequest,
               pb.LeaseTimeToLiveResponse),
        Method("/etcdserverpb.Lease/LeaseLeases", "/lease/leases", pb.LeaseLeasesRequest, pb.LeaseLeasesResponse),
        Method("/etcdserverpb.Maintenance/HashKV", "", pb.HashKVRequest, pb.HashKVResponse),
    )
}


@dataclass(frozen=True)
class Response:
    """A response. `text` is compared. `message` is None if the call failed."""

    text: str
    message: object = None

    @property
    def revision(self) -> int:
        return self.message.header.revision if self.message is not None else 0


def make_comparable(message) -> None:
    """Removes what depends on the cluster or on the time."""
    header = message.header
    for field in ("cluster_id", "member_id", "raft_term"):
        header.ClearField(field)
    if isinstance(message, pb.LeaseTimeToLiveResponse):
        message.keys[:] = sorted(message.keys)
        if message.TTL > 0:
            # The remaining time was read at two different moments. It is right if it is close to the granted TTL.
            message.TTL = message.grantedTTL if message.grantedTTL - 60 <= message.TTL <= message.grantedTTL else -2
    if isinstance(message, pb.LeaseLeasesResponse):
        ids = sorted(status.ID for status in message.leases)
        message.ClearField("leases")
        message.leases.extend(pb.LeaseStatus(ID=one) for one in ids)


def one_line(message) -> str:
    return text_format.MessageToString(message, as_one_line=True)


class GrpcClient:
    """A server, over gRPC. Calls are started and finished separately, so that both servers work at the same time."""

    def __init__(self, server):
        self.server, self.api = server, Api(server.endpoint)

    def close(self) -> None:
        self.api.channel.close()

    def begin(self, request):
        method = METHODS[type(request)]
        call = self.api.channel.unary_unary(method.grpc, type(request).SerializeToString, method.response.FromString)
        return call.future(request, timeout=PATIENCE)

    def begin_raw(self, path: str, request: bytes):
        return self.api.begin_raw(path, request, PATIENCE)

    def finish(self, future) -> Response:
        try:
            message = future.result()
        except grpc.RpcError as error:
            return Response(f"{error.code().name}: {error.details()}")
        make_comparable(message)
        return Response(one_line(message), message)

    def keep_alive(self, lease: int) -> str:
        call = self.api.lease.LeaseKeepAlive(iter([pb.LeaseKeepAliveRequest(ID=lease)]), timeout=PATIENCE)
        answer = next(call)
        call.cancel()
        make_comparable(answer)
        return one_line(answer)


class JsonClient:
    """A server, over the JSON gateway, with one persistent connection.

    `dialect` is a Random that chooses between equivalent forms of a request.
    """

    def __init__(self, server, prefixes: tuple, dialect):
        self.server, self.prefixes, self.dialect = server, prefixes, dialect
        self.connection = http.client.HTTPConnection("127.0.0.1", server.client_port, timeout=PATIENCE)

    def close(self) -> None:
        self.connection.close()

    def begin(self, request):
        chance = self.dialect.random
        body = json_format.MessageToDict(
            request, preserving_proto_field_name=chance() < 0.7, use_integers_for_enums=chance() < 0.3
        )
        path = self.dialect.choice(self.prefixes) + METHODS[type(request)].gateway
        self.connection.request("POST", path, json.dumps(vary_numbers(body, self.dialect)))
        return METHODS[type(request)].response

    def finish(self, response) -> Response:
        answer = self.connection.getresponse()
        read = json.loads(answer.read())
        if answer.status != 200:
            status = answer.status
            if self.server.kind == "etcd" and testenv.etcd_is("3.5", "3.7"):  # see the allowed differences of gateway_test.py
                read["error"] = read["message"]
            if self.server.kind == "etcd" and status == 412:  # newer ones than 3.4 answer FailedPrecondition with 400
                status = 400
            return Response(f"{status} {json.dumps(read, sort_keys=True)}")
        message = json_format.ParseDict(read, response(), ignore_unknown_fields=True)
        make_comparable(message)
        # The JSON itself is compared as well: names of fields, numbers as strings, and omitted fields.
        for name in ("cluster_id", "member_id", "raft_term"):
            read.get("header", {}).pop(name, None)
        read.pop("TTL", None)
        for name in ("leases", "keys"):
            if name in read:
                read[name] = sorted(read[name], key=json.dumps)
        return Response(json.dumps(read, sort_keys=True), message)

    def keep_alive(self, lease: int) -> str:
        self.connection.request("POST", self.prefixes[0] + "/lease/keepalive", json.dumps({"ID": lease}))
        answer = self.connection.getresponse()
        read = json.loads(answer.read().split(b"\n")[0])
        for name in ("cluster_id", "member_id", "raft_term"):
            read["result"]["header"].pop(name, None)
        return json.dumps(read, sort_keys=True)


def vary_numbers(value, dialect):
    """Makes some numbers strings, and leaves others. Servers accept both."""
    if isinstance(value, dict):
        return {name: vary_numbers(inner, dialect) for name, inner in value.items()}
    if isinstance(value, list):
        return [vary_numbers(inner, dialect) for inner in value]
    is_number = isinstance(value, str) and value.lstrip("-").isdigit() and len(value) % 4 != 0 and abs(int(value)) < 1 << 53
    return int(value) if is_number and dialect.random() < 0.5 else value
