"""gRPC over plain sockets, with many connections in one thread. Tests decide when thousands of clients send and read."""

import selectors
import socket
import struct

import stopwatch
import wire
from raw_http2 import (
    ACK, DATA, END_HEADERS, END_STREAM, HEADERS, PING, PREFACE, RST_STREAM, SETTINGS, WINDOW_UPDATE, frame, request_head, take_frames,
)

INITIAL_WINDOW = 4
DEFAULT_WINDOW = 65535
WATCH = "/etcdserverpb.Watch/Watch"


def message(body: bytes) -> bytes:
    return b"\0" + struct.pack(">I", len(body)) + body


class Client:
    """One connection. Calls `on_message(stream, bytes)` for every message. Reading updates the flow control windows."""

    def __init__(self, port: int, on_message, window: int = 1 << 20):
        self.on_message, self.ended_streams = on_message, set()
        self._first_credit = None  # of each stream, from the server's settings
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=30)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.next_stream = 1
        self._bytes, self._messages, self._credit = bytearray(), {}, {}
        self._window, self._read = window, 0
        settings = frame(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW, window))
        more = window - DEFAULT_WINDOW
        self.send(PREFACE + settings + (frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", more)) if more > 0 else b""))
        while self._first_credit is None:  # until the server's settings have arrived, few streams may be open
            if not self.read():
                raise ConnectionError("the server closed before it sent anything")

    def send(self, data: bytes) -> None:
        self.socket.sendall(data)

    def call(self, path: str, *bodies: bytes, ends: bool = True, **headers: str) -> int:
        """Opens a stream, sends these messages, and returns the number of the stream."""
        stream, self.next_stream = self.next_stream, self.next_stream + 2
        self._send_data(stream, self._data(stream, bodies, ends), frame(HEADERS, END_HEADERS, stream, request_head(path, **headers)))
        return stream

    def call_many(self, path: str, bodies: list, **headers: str) -> None:
        """Makes many small unary calls with few writes to the socket."""
        block, out = request_head(path, **headers), []
        for body in bodies:
            out.append(frame(HEADERS, END_HEADERS, self.next_stream, block) + b"".join(self._data(self.next_stream, (body,), True)))
            self.next_stream += 2
        self.send(b"".join(out))

    def send_messages(self, stream: int, *bodies: bytes) -> None:
        self._send_data(stream, self._data(stream, bodies, False))

    def _send_data(self, stream: int, frames: list, out: bytes = b"") -> None:
        """Reads while the window of the stream is used up."""
        for one in frames:
            self._credit[stream] = self._credit.get(stream, self._first_credit) - (len(one) - 9)
            while self._credit[stream] < 0 and stream not in self.ended_streams:
                self.send(out)
                out = b""
                if not self.read():
                    raise ConnectionError("the server has closed the connection")
            out += one
        self.send(out)

    @staticmethod
    def _data(stream: int, bodies: tuple, ends: bool) -> list:
        joined = b"".join(map(message, bodies))
        cut = [joined[at : at + 16384] for at in range(0, len(joined), 16384)] or [b""]
        return [frame(DATA, END_STREAM if ends and number == len(cut) else 0, stream, part) for number, part in enumerate(cut, 1)]

    def read(self) -> bool:
        """Reads and handles the data that has arrived. Returns False if the server has closed the connection."""
        try:
            data = self.socket.recv(1 << 18)
        except TimeoutError:
            return True
        except OSError:
            return False
        self._bytes += data
        read = {}
        for kind, flags, stream, body in take_frames(self._bytes):
            self._handle_frame(kind, flags, stream, body, read)
        self._update_windows(read)
        return bool(data)

    def _handle_frame(self, kind: int, flags: int, stream: int, body: bytes, read: dict) -> None:
        if kind == DATA:
            read[stream] = read.get(stream, 0) + len(body)
            self._handle_data(stream, body)
        elif kind == SETTINGS and not flags & ACK:
            self.send(frame(SETTINGS, ACK, 0))
            self._first_credit = dict(struct.iter_unpack(">HI", body)).get(INITIAL_WINDOW, DEFAULT_WINDOW)
        elif kind == WINDOW_UPDATE and stream in self._credit:
            self._credit[stream] += int.from_bytes(body, "big")
        elif kind == PING and not flags & ACK:
            self.send(frame(PING, ACK, 0, body))
        elif kind == RST_STREAM or (kind == HEADERS and flags & END_STREAM):
            self.ended_streams.add(stream)

    def _handle_data(self, stream: int, body: bytes) -> None:
        buffer = self._messages.setdefault(stream, bytearray())
        buffer += body
        at = 0
        while len(buffer) - at >= 5:
            size = int.from_bytes(buffer[at + 1 : at + 5], "big")
            if len(buffer) - at < 5 + size:
                break
            self.on_message(stream, bytes(buffer[at + 5 : at + 5 + size]))
            at += 5 + size
        del buffer[:at]

    def _update_windows(self, read: dict) -> None:
        self._read += sum(read.values())
        # Update the connection's window in large steps, but the window of a stream at once, because most streams receive little
        # data.
        out = [frame(WINDOW_UPDATE, 0, stream, struct.pack(">I", size)) for stream, size in read.items()
               if size and stream not in self.ended_streams]
        if self._read >= max(self._window // 2, 1):
            out.append(frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", self._read)))
            self._read = 0
        if out:
            try:
                self.send(b"".join(out))
            except OSError:
                pass

    def close(self) -> None:
        self.socket.close()


class ConnectionGroup:
    """Connections that are read by a single thread."""

    def __init__(self):
        self.clients, self._selector = [], selectors.DefaultSelector()

    def __enter__(self) -> "ConnectionGroup":
        return self

    def __exit__(self, *_) -> None:
        for client in self.clients:
            client.close()
        self._selector.close()

    def add(self, client: Client) -> Client:
        self.clients.append(client)
        self._selector.register(client.socket, selectors.EVENT_READ, client)
        return client

    def read_until(self, condition, seconds: float, what: str) -> None:
        deadline = stopwatch.now() + seconds
        while not condition():
            if stopwatch.now() > deadline:
                raise AssertionError(f"after {seconds:.0f} s: not {what}")
            self.read_once(0.2)

    def read_once(self, seconds: float) -> None:
        for key, _ in self._selector.select(seconds):
            if not key.data.read():
                raise AssertionError("the server has closed a connection")


def create_watch(key: bytes, range_end: bytes = b"", start: int = 0, prev_kv: bool = False, watch_id: int = 0) -> bytes:
    body = wire.bytes_field(1, key) + wire.bytes_field(2, range_end) + wire.int_field(3, start) + wire.int_field(6, prev_kv)
    return wire.bytes_field(1, body + wire.int_field(7, watch_id))


PROGRESS_REQUEST = wire.bytes_field(3, b"")
