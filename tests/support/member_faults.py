"""Faults that leave a member reachable for its clients. Each is a context manager that takes the network and the member."""

import asyncio
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Any

from cluster import Cluster
from peer_network import Direction, PeerNetwork
from server import Server
from sync_delay import delayed_syncs

SMALL_PACKET_BYTES = 1400


class Links(PeerNetwork):
    """Can also impair single links. `limits[sender, receiver]` is the size of the largest packet that passes.

    As with TCP, a connection that has lost a packet delivers nothing more in this direction until that packet gets through.
    """

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.limits: dict[tuple[Server, Server], int] = {}
        for server, port in self.listen_ports.items():
            if server.tls:
                server.flags = (*server.flags, f"--listen-peer-urls=https://127.0.0.1:{port}")

    def others(self, member: Server) -> list[Server]:
        return [one for one in self._servers if one is not member]

    @contextmanager
    def limited(self, member: Server, peers: list[Server], size: int) -> Iterator[None]:
        links = [link for peer in peers for link in ((member, peer), (peer, member))]
        self.limits.update(dict.fromkeys(links, size))
        try:
            yield
        finally:
            for link in links:
                self.limits.pop(link, None)

    async def _write(self, connection: Any, pieces: Any, target: Any, sender: Server, receiver: Server) -> None:
        limits = self.limits

        class PassingPieces:
            @staticmethod
            async def get() -> tuple[float, bytes]:
                due, piece = await pieces.get()
                while len(piece) > limits.get((sender, receiver), len(piece)):
                    await asyncio.sleep(0.1)
                return due, piece

        await super()._write(connection, PassingPieces, target, sender, receiver)


@contextmanager
def cut_off(network: Links, member: Server) -> Iterator[None]:
    network.impair(member, is_cut=True)
    yield
    network.heal(member)


@contextmanager
def cannot_send(network: Links, member: Server) -> Iterator[None]:
    network.outgoing[member] = Direction(is_cut=True)
    yield
    network.heal(member)


@contextmanager
def cannot_receive(network: Links, member: Server) -> Iterator[None]:
    network.incoming[member] = Direction(is_cut=True)
    yield
    network.heal(member)


@contextmanager
def loses_large_packets(network: Links, member: Server) -> Iterator[None]:
    with network.limited(member, network.others(member), SMALL_PACKET_BYTES):
        yield


@contextmanager
def frozen(_network: Links, member: Server) -> Iterator[None]:
    member.pause()
    yield
    member.resume()


def hung_disk(_network: Links, member: Server) -> AbstractContextManager[None]:
    return delayed_syncs(member, 600)
