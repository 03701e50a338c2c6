"""What all clients have in common.

Each has get, put, delete, grant, renew and lock, and the streams watch and snapshot; those of gRPC also range_stream. A stream begins
when it is called, and is read only as far as its iterator is.
"""

import copy
import zlib
from dataclasses import dataclass
from typing import NamedTuple


class CallError(Exception):
    """An error that the client library has returned to the application."""


class Refused(CallError):
    """The server has closed a new connection without a response."""

    def __str__(self) -> str:
        return f"new connection refused: {self.args[0]}"


class Row(NamedTuple):
    key: str
    size: int
    checksum: int
    revision: int


def row(key: bytes, value: bytes, revision: int) -> Row:
    return Row(key.decode(), len(value), zlib.crc32(value), revision)


def end_of(prefix: str) -> bytes:
    return (prefix[:-1] + chr(ord(prefix[-1]) + 1)).encode()


@dataclass(frozen=True)
class Target:
    port: int
    ca: str = ""  # the file of the CA, for TLS
    user: str = ""  # also the password
    ping_seconds: int = 0


class Client:
    deadline = None  # of each call, in seconds

    def pace(self, size: int) -> None:
        """Is called for each part of a body or a stream, and blocks for as long as the application is busy with it."""

    def using(self, **attributes) -> Client:
        """Returns a client with another `deadline` or `pace` that shares the connection and the login of this one."""
        other = copy.copy(self)
        vars(other).update(attributes)
        return other

    def paced(self, messages):
        self.pace(0)
        for message in messages:
            yield message
            self.pace(len(message) if isinstance(message, bytes) else sum(one.size for one in message))
