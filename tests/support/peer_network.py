"""TCP proxies between the members of a cluster, on loopback, that can impair the links of one member. Works for kvd and etcd."""

import asyncio
import os
import socket
import struct
import threading
import time
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from ports import free_port

PACKET_BYTES = 4096  # on a slow link, connections take turns in pieces of this size
BUFFERED_PIECES = 64  # for each direction of a connection


@dataclass
class Direction:
    """What happens to the bytes that a member sends, or to those that it receives."""

    bytes_per_second: float = 0  # 0: no limit
    delay: float = 0  # seconds
    is_cut: bool = False
    free_at: float = 0  # when the bytes that are on the link have passed it


@dataclass(eq=False)
class Connection:
    members: tuple  # the one that opened it, and the other
    writers: tuple
    is_silent: bool = False
    tasks: list = field(default_factory=list)

    def reset(self) -> None:
        for writer in self.writers:
            with suppress(OSError):  # closed already
                writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            writer.transport.abort()


def has_socket(server, name: str) -> bool:
    with suppress(OSError):  # the process has ended
        for descriptor in Path(f"/proc/{server.process.pid}/fd").iterdir():
            with suppress(OSError):  # closed meanwhile
                if os.readlink(descriptor) == name:
                    return True
    return False


class PeerNetwork:
    """Create it before the cluster starts, and use it as a context manager around that of the cluster.

    `outgoing[server]` and `incoming[server]` may be changed at any time.
    """

    def __init__(self, cluster):
        self._servers = cluster.servers
        self.listen_ports = {server: free_port() for server in self._servers}
        for server, port in self.listen_ports.items():
            server.flags = (*server.flags, f"--listen-peer-urls=http://127.0.0.1:{port}")
        self._connections = set()  # only for the thread of the loop
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._listeners = []
        self.connect_delay = 0  # seconds until a new connection forwards anything
        self.outgoing = {server: Direction() for server in self._servers}
        self.incoming = {server: Direction() for server in self._servers}

    def __enter__(self) -> PeerNetwork:
        self._thread.start()
        for server in self._servers:
            listening = asyncio.start_server(lambda *ends, to=server: self._forward(to, *ends), "127.0.0.1", server.peer_port)
            self._listeners.append(asyncio.run_coroutine_threadsafe(listening, self._loop).result())
        return self

    def __exit__(self, *_) -> None:
        asyncio.run_coroutine_threadsafe(self._close(), self._loop).result()
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def impair(self, server, **both_directions) -> None:
        self.outgoing[server], self.incoming[server] = Direction(**both_directions), Direction(**both_directions)

    def heal(self, server) -> None:
        self.impair(server)

    def silence(self, server) -> None:
        """The present connections of the member stay open, but forward nothing any more. New ones work."""
        self._each_connection(server, lambda connection: setattr(connection, "is_silent", True))

    def reset(self, server) -> None:
        self._each_connection(server, Connection.reset)

    def _each_connection(self, server, action) -> None:
        self._loop.call_soon_threadsafe(lambda: [action(one) for one in self._connections if server in one.members])

    async def _close(self) -> None:
        for listener in self._listeners:
            listener.close()
        for connection in self._connections:
            connection.reset()
            for task in connection.tasks:
                task.cancel()
        await asyncio.gather(*asyncio.all_tasks() - {asyncio.current_task()}, return_exceptions=True)

    def _opener(self, port: int, to):
        """Returns the member that has connected from this port, or None if it has closed the socket."""
        for line in Path("/proc/net/tcp").read_text(encoding="ascii").splitlines()[1:]:
            words = line.split()
            if words[1].endswith(f":{port:04X}") and words[2].endswith(f":{to.peer_port:04X}"):
                return next((one for one in self._servers if one.process and has_socket(one, f"socket:[{words[9]}]")), None)
        return None

    async def _forward(self, to, reader, writer) -> None:
        try:
            # This takes many milliseconds, in which the other connections must not wait.
            opener = await asyncio.to_thread(self._opener, writer.get_extra_info("peername")[1], to)
            if opener is None:
                raise ConnectionResetError
            await asyncio.sleep(self.connect_delay)
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", self.listen_ports[to])
        except (OSError, TypeError):  # TypeError: it has no peer any more
            writer.close()
            return
        connection = Connection((opener, to), (writer, far_writer))
        self._connections.add(connection)
        for source, target, members in ((reader, far_writer, (opener, to)), (far_reader, writer, (to, opener))):
            pieces = asyncio.Queue(BUFFERED_PIECES)
            connection.tasks += [asyncio.create_task(self._read(source, pieces, *members)),
                                 asyncio.create_task(self._write(connection, pieces, target, *members))]
        await asyncio.wait(connection.tasks[1::2], return_when=asyncio.FIRST_COMPLETED)
        for task in connection.tasks:
            task.cancel()
        for one in connection.writers:
            one.close()
        await asyncio.gather(*connection.tasks, return_exceptions=True)
        self._connections.discard(connection)

    async def _read(self, source, pieces, sender, receiver) -> None:
        """Queues what arrives, with the time at which it is due. An empty piece is the end."""
        piece = None
        while piece != b"":
            is_slow = self.outgoing[sender].bytes_per_second or self.incoming[receiver].bytes_per_second
            try:
                piece = await source.read(PACKET_BYTES if is_slow else 65536)
            except OSError:
                piece = b""
            ways = (self.outgoing[sender], self.incoming[receiver])
            for way in ways:
                if way.bytes_per_second:
                    way.free_at = max(way.free_at, time.monotonic()) + len(piece) / way.bytes_per_second
                    await asyncio.sleep(way.free_at - time.monotonic())
            await pieces.put((time.monotonic() + sum(way.delay for way in ways), piece))

    async def _write(self, connection, pieces, target, sender, receiver) -> None:
        while True:
            due, piece = await pieces.get()
            if (delay := due - time.monotonic()) > 0:
                await asyncio.sleep(delay)
            while connection.is_silent or self.outgoing[sender].is_cut or self.incoming[receiver].is_cut:
                await asyncio.sleep(0.1)
            if not piece or target.is_closing():
                return
            target.write(piece)
            try:
                await target.drain()
            except OSError:
                return
