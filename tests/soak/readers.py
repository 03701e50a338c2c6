"""Lists and watches on connections of their own, which enter the record.

Each is a generator that reads a little from its socket at each step, so the caller sets the pace. It yields whether the response has
begun, and raises one of INTERRUPTED if the call or the connection ends early.
"""

import base64
import http.client
import json
import socket
import time
from collections.abc import Iterator
from contextlib import closing
from random import Random

import wire
from api import rpc_pb2 as pb
from calls import token_of
from checkers.watches import Stream
from clients.connections import large_span
from clients.keys import bulk_key
from clients.watches import record_response
from findings import Wrong
from google.protobuf import json_format
from history import Call, Row, fingerprint, row_of
from machine import MemberHost
from raw_grpc import PROGRESS_REQUEST, WATCH, Client, create_watch
from raw_websocket import WebSocket
from watch_stream import WatchResponse, parse_response
from world import World

RANGE = "/etcdserverpb.KV/Range"
STEP_BYTES = 16384
WINDOWS = (STEP_BYTES, 16 << 20)  # the server waits for HTTP/2's flow control, or for TCP's
INTERRUPTED = (OSError, http.client.HTTPException)


class RawCall(Client):
    """A gRPC call whose socket is only read on request."""

    def __init__(self, machine, window: int, method: str, request: bytes):
        headers, self._arrived, self.received_bytes = dict(token_of(machine)), [], 0
        super().__init__(machine.client_port, lambda _, message: self._arrived.append(message), window)
        self.stream = self.call(method, request, ends=method != WATCH, **headers)
        self.socket.settimeout(0.1)

    def _handle_data(self, stream: int, body: bytes) -> None:
        self.received_bytes += len(body)
        super()._handle_data(stream, body)

    def step(self) -> list:
        """Returns the messages that have become complete."""
        if self.stream in self.ended_streams:
            raise ConnectionAbortedError(f"the call has ended after {self.received_bytes} bytes")
        if not self.read():
            raise ConnectionResetError(f"the connection is closed after {self.received_bytes} bytes")
        arrived, self._arrived = self._arrived, []
        return arrived


def range_request(span: tuple) -> bytes:
    return pb.RangeRequest(key=span[0], range_end=span[1]).SerializeToString()


def begin_list(world, numbers, machine) -> Call:
    return Call(time.monotonic(), reads=large_span(world, numbers), member=machine.name)


def record_list(world, call: Call, revision: int, rows: list) -> None:
    call.revision, call.done, call.rows = revision, time.monotonic(), dict(rows)
    if [key for key, _ in rows] != sorted(call.rows):
        raise Wrong("misread", f"{call} has keys twice, or out of order")
    world.record.calls.append(call)


def grpc_list(world, numbers, machine):
    call = begin_list(world, numbers, machine)
    with closing(RawCall(machine, numbers.choice(WINDOWS), RANGE, range_request(call.reads))) as raw:
        while not (messages := raw.step()):
            yield raw.received_bytes > 0
    response = pb.RangeResponse.FromString(messages[0])
    record_list(world, call, response.header.revision, [(kv.key, row_of(kv)) for kv in response.kvs])


def streamed_list(world, numbers, machine):
    least, call, response = world.acknowledged, begin_list(world, numbers, machine), pb.RangeResponse()
    with closing(RawCall(machine, numbers.choice(WINDOWS), f"{RANGE}Stream", range_request(call.reads))) as raw:
        while not response.header.revision:
            if raw.stream in raw.ended_streams and world.maybe_compacted() > least:
                return  # as in etcd, a compaction ends the stream
            for message in raw.step():
                response.MergeFromString(dict(wire.decode(message))[1])
            yield raw.received_bytes > 0
    record_list(world, call, response.header.revision, [(kv.key, row_of(kv)) for kv in response.kvs])


def json_list(world, numbers, machine):
    call, body = begin_list(world, numbers, machine), bytearray()
    request = {"key": base64.b64encode(call.reads[0]).decode(), "range_end": base64.b64encode(call.reads[1]).decode()}
    with closing(http.client.HTTPConnection(machine.endpoint, timeout=world.patience)) as connection:
        connection.connect()
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8 * STEP_BYTES)
        token = dict(token_of(machine)).get("token")
        connection.request("POST", "/v3/kv/range", json.dumps(request), {"Authorization": token} if token else {})
        response = connection.getresponse()
        if response.status != http.client.OK:
            raise ConnectionRefusedError(response.read())
        while part := response.read(STEP_BYTES):
            body += part
            yield True
        if response.length:
            raise ConnectionResetError(f"the connection is closed after {len(body)} bytes")
    listed = json.loads(body)
    record_list(world, call, int(listed["header"]["revision"]), [
        (base64.b64decode(kv["key"]),
         Row(fingerprint(base64.b64decode(kv["value"])), int(kv["create_revision"]), int(kv["mod_revision"]), int(kv["version"])))
        for kv in listed.get("kvs", ())])


def begin_replay(world: World, numbers: Random, machine: MemberHost) -> tuple[Stream, int]:
    """Returns the record of a watch, and the revision up to which it is read."""
    first, last = numbers.randrange(world.settings.keys), world.acknowledged
    span = bulk_key(first), bulk_key(first + world.settings.keys // 50)
    return Stream(machine.name, max(2, min(last, world.maybe_compacted())), span=span), last


def ends_replay(world: World, record: Stream, last: int, response: WatchResponse) -> bool:
    if response.canceled and not response.compact_revision:
        raise ConnectionAbortedError(f"the watch is canceled: {response.reason}")
    return not record_response(world, record, response) or record.reached() >= last


def replay(world, numbers, machine):
    """Watches a fiftieth of the keys from the oldest revision that is left up to the present one."""
    record, last = begin_replay(world, numbers, machine)
    with closing(RawCall(machine, numbers.choice(WINDOWS), WATCH, create_watch(*record.span, start=record.start, prev_kv=True))) as raw:
        world.record.streams.append(record)
        while True:
            before = raw.received_bytes
            for response in map(parse_response, raw.step()):
                if ends_replay(world, record, last, response):
                    return
            if raw.received_bytes == before:
                raw.send_messages(raw.stream, PROGRESS_REQUEST)
            yield bool(record.answers)


def websocket_replay(world: World, numbers: Random, machine: MemberHost) -> Iterator[bool]:
    """The same as JSON over a WebSocket."""
    record, last = begin_replay(world, numbers, machine)
    key, range_end = (base64.b64encode(one).decode() for one in record.span)
    headers = {f"Grpc-Metadata-{name}": value for name, value in token_of(machine)}
    with (socket.create_connection((machine.ip_address, machine.client_port), world.patience) as connection,
          closing(WebSocket(connection, "/v3/watch", headers)) as client):
        if client.status != http.client.SWITCHING_PROTOCOLS:
            raise ConnectionRefusedError(f"the handshake has the status {client.status}")
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8 * STEP_BYTES)
        client.send({"create_request": {"key": key, "range_end": range_end, "start_revision": record.start, "prev_kv": True}})
        world.record.streams.append(record)
        while True:
            if not client.has_input(0.1):
                client.send({"progress_request": {}})
            elif message := client.step():
                if "result" not in (line := json.loads(message)):
                    raise ConnectionAbortedError(f"the call has ended: {line}")
                response = json_format.ParseDict(line["result"], pb.WatchResponse(), ignore_unknown_fields=True)
                if ends_replay(world, record, last, parse_response(response.SerializeToString())):
                    return
            yield bool(record.answers)
