"""HTTP/2 frames over plain sockets, also invalid ones. raw_grpc.py has a client that follows the protocol."""

import socket
import struct

import stopwatch

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, PRIORITY, RST_STREAM, SETTINGS, PUSH_PROMISE, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = range(10)
END_STREAM, END_HEADERS, ACK, PADDED = 0x1, 0x4, 0x1, 0x8


def frame(kind: int, flags: int, stream: int, body: bytes = b"", length: int | None = None) -> bytes:
    """Returns a frame. `length` replaces the true length of the body."""
    size = len(body) if length is None else length
    return struct.pack(">I", size)[1:] + struct.pack(">BBI", kind, flags, stream) + body


def take_frames(data: bytearray) -> list:
    """Removes the complete frames from the beginning of `data`. Returns them as (kind, flags, stream, body)."""
    at, frames = 0, []
    while len(data) - at >= 9:
        end = at + 9 + int.from_bytes(data[at : at + 3], "big")
        if len(data) < end:
            break
        frames.append((*struct.unpack(">BBI", data[at + 3 : at + 9]), bytes(data[at + 9 : end])))
        at = end
    del data[:at]
    return frames


def field(name: str, value: str) -> bytes:
    """Encodes a header field in the simplest form of HPACK: literal, never indexed, without Huffman coding."""
    def text(word: str) -> bytes:
        raw = word.encode()
        if len(raw) < 127:
            return bytes([len(raw)]) + raw
        rest, out = len(raw) - 127, bytearray([127])
        while rest > 127:
            out.append(rest & 127 | 128)
            rest >>= 7
        return bytes(out) + bytes([rest]) + raw

    return b"\x10" + text(name) + text(value)


def request_head(path: str = "/etcdserverpb.KV/Range", **replaced: str) -> bytes:
    """Returns the header block of a gRPC request.

    `replaced` changes fields by name, with _ for -. None removes a field.
    """
    fields = {":method": "POST", ":scheme": "http", ":path": path, ":authority": "localhost",
              "content-type": "application/grpc", "te": "trailers"}
    for name, value in replaced.items():
        fields[name.replace("_", "-")] = value
    return b"".join(field(name, value) for name, value in fields.items() if value is not None)


class Connection:
    """A connection that has sent the HTTP/2 preface, unless `hello` is false."""

    def __init__(self, port: int, hello: bool = True):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=10)
        self.unread = bytearray()
        if hello:
            self.send(PREFACE + frame(SETTINGS, 0, 0))

    def __enter__(self) -> "Connection":
        return self

    def __exit__(self, *_) -> None:
        self.socket.close()

    def send(self, data: bytes) -> bool:
        """Returns false if the server has closed the connection, which it may do at any time."""
        try:
            self.socket.sendall(data)
            return True
        except OSError:
            return False

    def goaway_codes(self) -> set:
        """Reads all that has arrived. Returns the error codes of the GOAWAY frames."""
        patience = self.socket.gettimeout()
        self.socket.setblocking(False)
        try:
            while more := self.socket.recv(1 << 20):
                self.unread += more
        except OSError:
            pass
        self.socket.settimeout(patience)
        return {int.from_bytes(body[4:8], "big") for kind, _, _, body in take_frames(self.unread) if kind == GOAWAY}

    def closed_within(self, seconds: float) -> bool:
        """Reads until the server closes the connection. Returns false if it does not."""
        deadline = stopwatch.now() + seconds
        self.socket.settimeout(0.2)
        while stopwatch.now() < deadline:
            try:
                if not self.socket.recv(65536):
                    return True
            except TimeoutError:
                continue
            except OSError:
                return True
        return False

    def frames_within(self, seconds: float) -> list:
        """Returns the frames that came until the server closed the connection or the time was over (see take_frames)."""
        deadline, data = stopwatch.now() + seconds, bytearray()
        self.socket.settimeout(0.2)
        while stopwatch.now() < deadline:
            try:
                more = self.socket.recv(65536)
            except TimeoutError:
                continue
            except OSError:
                break
            if not more:
                break
            data += more
        return take_frames(data)
