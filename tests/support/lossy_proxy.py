"""A TCP proxy on loopback that loses responses: all requests reach the server, but some responses do not reach the client."""

import random
import socket
import threading

from ports import free_port


class LossyProxy:
    """Use it as a context manager. At random, it closes the connection instead of passing on data from the server."""

    def __init__(self, target_port: int, loss: float, seed: int, port: int = 0):
        self.port, self.target_port = port or free_port(), target_port
        self.loss, self.random = loss, random.Random(seed)
        self.lost = 0
        self._lock = threading.Lock()  # guards random, lost and _open
        self._open = set()
        self._listener = socket.create_server(("127.0.0.1", self.port))

    @property
    def endpoint(self) -> str:
        return f"127.0.0.1:{self.port}"

    def __enter__(self) -> "LossyProxy":
        threading.Thread(target=self._accept, daemon=True).start()
        return self

    def __exit__(self, kind, error, trace) -> None:
        self._listener.close()
        self._close_all()

    def redirect(self, target_port: int) -> None:
        """Closes all connections, and leads new ones to another server, as a load balancer does."""
        self.target_port = target_port
        self._close_all()

    def _close_all(self) -> None:
        with self._lock:
            left = list(self._open)
        for connection in left:
            self._close(connection)

    def _accept(self) -> None:
        while True:
            try:
                client, _ = self._listener.accept()
            except OSError:  # closed
                return
            try:
                server = socket.create_connection(("127.0.0.1", self.target_port), timeout=5)
            except OSError:
                client.close()
                continue
            server.settimeout(None)
            connection = (client, server)
            with self._lock:
                self._open.add(connection)
            threading.Thread(target=self._forward, args=(connection, client, server, False), daemon=True).start()
            threading.Thread(target=self._forward, args=(connection, server, client, True), daemon=True).start()

    def _forward(self, connection: tuple, source: socket.socket, to: socket.socket, lossy: bool) -> None:
        try:
            while piece := source.recv(65536):
                if lossy and self._must_drop():
                    break
                to.sendall(piece)
        except OSError:
            pass
        self._close(connection)

    def _must_drop(self) -> bool:
        with self._lock:
            loses = self.random.random() < self.loss
            self.lost += loses
        return loses

    def _close(self, connection: tuple) -> None:
        with self._lock:
            self._open.discard(connection)
        for one in connection:
            try:
                one.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass
            one.close()
