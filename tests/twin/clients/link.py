"""A TCP proxy that stands for a slow network."""

import socket
import threading
from contextlib import suppress

from ports import free_port

BUFFER_BYTES = 65536


def forward(source, sink, pace) -> None:
    with suppress(OSError):
        while data := source.recv(BUFFER_BYTES // 2):
            sink.sendall(data)
            pace(len(data))
    with suppress(OSError):
        sink.shutdown(socket.SHUT_RDWR)


def small_socket() -> socket.socket:
    result = socket.socket()
    result.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    result.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2 * BUFFER_BYTES)
    result.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return result


def open_link(port: int, pace) -> int:
    """Returns a port that leads to `port` until the process ends. `pace(size)` is called after each transfer."""
    listener = small_socket()
    listener.bind(("127.0.0.1", free_port()))
    listener.listen()

    def accept():
        while True:
            client, server = listener.accept()[0], small_socket()
            server.connect_ex(("127.0.0.1", port))  # after a failure, forward() disconnects the client
            for ends in ((client, server), (server, client)):
                threading.Thread(target=forward, args=(*ends, pace), daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()
    return listener.getsockname()[1]
