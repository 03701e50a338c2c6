"""The keys that every cluster has, with the sizes of their values. A value follows from its key, and cannot be compressed."""

import functools
import random
import zlib

from outcomes import WRONG, Failed

SMALL = {f"data/small/{i}": 100 for i in range(5)}
# These exceed the buffers of sockets and client libraries, so the server notices a slow reader.
LARGE = {f"data/large/{i:03}": 50_000 for i in range(180)}
ALL = LARGE | {f"data/more/{i:03}": 50_000 for i in range(300)} | SMALL
# What watchers receive before and after the operator's procedure.
EARLY_EVENTS = {f"events/{i:03}": 50_000 for i in range(120)}
LATE_EVENTS = {"events/last": 100}


def value(key: str, size: int) -> bytes:
    return random.Random(key).randbytes(size)


@functools.cache
def checksum(key: str, size: int) -> int:
    return zlib.crc32(value(key, size))


def check(rows: list, expected: dict) -> None:
    if [row[:3] for row in rows] != [(key, size, checksum(key, size)) for key, size in expected.items()]:
        raise Failed(WRONG, f"{len(rows)} keys that are not the expected {len(expected)}")
