"""The links between the members, with faults that hit one pair of them, or only large packets."""

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from peer_network import PeerNetwork


class Loss(NamedTuple):
    """Packets from any of the senders to any of the receivers are lost if they have more than so many bytes."""

    senders: tuple
    receivers: tuple
    above_bytes: int = -1


class HeldPieces:
    """The queue of one direction of a connection. As in TCP, a lost piece holds up all later ones until the loss ends."""

    def __init__(self, pieces: asyncio.Queue, is_lost: Callable[[bytes], bool]):
        self._pieces, self._is_lost = pieces, is_lost

    async def get(self) -> tuple:
        due, piece = await self._pieces.get()
        while self._is_lost(piece):
            await asyncio.sleep(0.1)
        return due, piece


class LossyNetwork(PeerNetwork):
    def __init__(self, cluster):
        super().__init__(cluster)
        self._losses = []

    @contextmanager
    def losing(self, *losses: Loss) -> Iterator[None]:
        self._losses.extend(losses)
        try:
            yield
        finally:
            for loss in losses:
                self._losses.remove(loss)

    async def _write(self, connection, pieces, target, sender, receiver) -> None:
        def is_lost(piece: bytes) -> bool:
            return any(sender in one.senders and receiver in one.receivers and len(piece) > one.above_bytes for one in tuple(self._losses))

        await super()._write(connection, HeldPieces(pieces, is_lost), target, sender, receiver)
