"""A WebSocket client (RFC 6455) that shows single frames, and reads its socket only on request."""

import base64
import hashlib
import http.client
import json
import os
import select
import socket

CONTINUATION, TEXT, BINARY, CLOSE, PING, PONG = 0, 1, 2, 8, 9, 10
NO_CODE, NO_CLOSE_FRAME = 1005, 1006


def masked_frame(opcode: int, payload: bytes, is_final: bool = True) -> bytes:
    size, mask = len(payload), os.urandom(4)
    if size < 126:
        length = bytes([0x80 | size])
    else:
        length = b"\xfe" + size.to_bytes(2) if size < 65536 else b"\xff" + size.to_bytes(8)
    masked = int.from_bytes(payload) ^ int.from_bytes((mask * (size // 4 + 1))[:size])
    return bytes([is_final << 7 | opcode]) + length + mask + masked.to_bytes(size)


class Closed(ConnectionError):
    """The server has closed the WebSocket."""

    def __init__(self, code: int) -> None:
        super().__init__(f"the WebSocket is closed with the code {code}")
        self.code = code


class WebSocket:
    """Makes the handshake on a connected socket. `status` and `headers` are those of the response.

    `early` is sent together with the request.
    """

    def __init__(self, connection: socket.socket, path: str, headers: dict[str, str], method: str = "GET", early: bytes = b"") -> None:
        self.socket, self._reader = connection, connection.makefile("rb")
        self.pongs: list[bytes] = []
        self._fragments: list[bytes] = []
        key = base64.b64encode(os.urandom(16)).decode()
        host, port = connection.getpeername()
        fields = {"Host": f"{host}:{port}", "Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13",
                  "Sec-WebSocket-Key": key, **headers}
        lines = [f"{method} {path} HTTP/1.1", *(f"{name}: {value}" for name, value in fields.items()), "", ""]
        connection.sendall("\r\n".join(lines).encode() + early)
        self.status = int(self._read(len("HTTP/1.1 101"))[-3:])
        self._reader.readline()
        self.headers = http.client.parse_headers(self._reader)
        if self.status == http.client.SWITCHING_PROTOCOLS:
            digest = hashlib.sha1(f"{key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11".encode()).digest()
            assert self.headers["Sec-WebSocket-Accept"] == base64.b64encode(digest).decode(), self.headers

    def close(self) -> None:
        """Closes the socket, without a Close frame."""
        self._reader.close()
        self.socket.close()

    def send_frame(self, opcode: int, payload: bytes, is_final: bool = True) -> None:
        self.socket.sendall(masked_frame(opcode, payload, is_final))

    def send(self, request: dict) -> None:
        self.send_frame(TEXT, json.dumps(request).encode())

    def _read(self, size: int) -> bytes:
        data = self._reader.read(size)
        if len(data) < size:
            raise Closed(NO_CLOSE_FRAME)
        return data

    def has_input(self, seconds: float) -> bool:
        """Waits until a frame has begun to arrive, or the connection is closed. Not for TLS."""
        timeout = self.socket.gettimeout()
        self.socket.setblocking(False)
        buffered = self._reader.peek(1)
        self.socket.settimeout(timeout)
        return bool(buffered or select.select([self.socket], [], [], seconds)[0])

    def step(self) -> bytes | None:
        """Reads one frame. Returns the message that it completes, if any."""
        first, size = self._read(2)
        if size >= 126:
            size = int.from_bytes(self._read(2 if size == 126 else 8))
        opcode, payload = first & 0x7F, self._read(size)
        if opcode == CLOSE:
            raise Closed(int.from_bytes(payload[:2]) if payload else NO_CODE)
        if opcode == PONG:
            self.pongs.append(payload)
            return None
        assert opcode == (CONTINUATION if self._fragments else TEXT), f"a frame begins with {first:#x}"
        self._fragments.append(payload)
        if not first & 0x80:
            return None
        message, self._fragments = b"".join(self._fragments), []
        return message

    def receive(self) -> dict:
        while (message := self.step()) is None:
            pass
        return json.loads(message)

    def close_code(self) -> int:
        """Expects that the server sends no further message and closes the connection."""
        try:
            message = self.receive()
        except Closed as closed:
            assert self._reader.read(1) == b"", "bytes follow the Close frame"
            return closed.code
        raise AssertionError(f"the WebSocket has a further message: {message}")
