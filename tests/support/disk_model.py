"""A model of a disk: serves one file through FUSE, from memory, with the timing of a block device. block_devices.py starts it.

usage: disk_model.py DESCRIPTOR BYTES LATENCY_SECONDS REQUESTS_PER_SECOND BYTES_PER_SECOND

DESCRIPTOR is a mounted /dev/fuse. The program speaks the kernel's protocol itself (see fuse(4)), and ends with its input. Each line of
input is a command, which is echoed once it has taken effect:

  delay SECONDS   each new request takes this much longer
  hang SECONDS    no request completes for this long; 0 ends a hang
  off             cuts the power: all requests fail, and nothing more reaches the medium
  on              restores the power, without a delay or a hang

Requests start one after the other, as fast as the two rates allow, and their latencies overlap. The disk has no volatile cache: a write
reaches the medium when it completes, and a flush costs nothing. Of a write that is under way at a power cut, random blocks arrive.
"""

import errno
import heapq
import mmap
import os
import random
import select
import struct
import sys
import time
from contextlib import suppress
from pathlib import Path
from stat import S_IFREG
from typing import NamedTuple

BLOCK_BYTES = 4096
REQUEST_BYTES_MAX = 1 << 20
QUEUE_DEPTH = 64
PRIORITY = -10  # a real disk does not wait for a CPU

# From linux/fuse.h, version 7.31.
GETATTR, OPEN, READ, WRITE, RELEASE, INIT = 3, 14, 15, 16, 18, 26
WITHOUT_REPLY = (2, 36, 42)  # FORGET, INTERRUPT, BATCH_FORGET
ASYNC_READ, BIG_WRITES, ASYNC_DIO, MAX_PAGES = 1, 1 << 5, 1 << 15, 1 << 22
IN_HEADER, OUT_HEADER = struct.Struct("=4xIQ24x"), struct.Struct("=IiQ")  # opcode, ID; length, error, ID
TRANSFER_IN, WRITE_OUT = struct.Struct("=8xQI20x"), struct.Struct("=I4x")  # offset, size; size
INIT_OUT = struct.pack("=IIIIHHIIH34x", 7, 31, 0, ASYNC_READ | BIG_WRITES | ASYNC_DIO | MAX_PAGES, QUEUE_DEPTH, QUEUE_DEPTH,
                       REQUEST_BYTES_MAX, 1, REQUEST_BYTES_MAX // mmap.PAGESIZE)
ATTR_OUT = struct.Struct("=Q8xQQ44xII20x")  # seconds of validity, inode, size, mode, links
OPEN_OUT = bytes(16)


class Transfer(NamedTuple):
    due: float
    request: int
    offset: int
    size: int
    written: bytes | None  # None for a read


class Disk:
    def __init__(self, fuse: int, size: int, latency: float, requests_per_second: float, bytes_per_second: float):
        self._fuse, self._medium = fuse, mmap.mmap(-1, size, mmap.MAP_PRIVATE)
        self._latency, self._requests_per_second, self._bytes_per_second = latency, requests_per_second, bytes_per_second
        self._fixed_replies = {INIT: INIT_OUT, GETATTR: ATTR_OUT.pack(1 << 30, 1, size, S_IFREG | 0o600, 1), OPEN: OPEN_OUT, RELEASE: b""}
        self._buffer = memoryview(bytearray(REQUEST_BYTES_MAX + BLOCK_BYTES))
        self._under_way: list[Transfer] = []  # a heap; the kernel sends at most QUEUE_DEPTH
        self._next_start = self._hung_until = self._delay = 0.0
        self._has_power = True

    def receive(self) -> None:
        try:
            length = os.readv(self._fuse, [self._buffer])
        except BlockingIOError:  # the request was withdrawn
            return
        opcode, request = IN_HEADER.unpack_from(self._buffer)
        if opcode in (READ, WRITE) and self._has_power:
            offset, size = TRANSFER_IN.unpack_from(self._buffer, IN_HEADER.size)
            written = bytes(self._buffer[length - size:length]) if opcode == WRITE else None
            heapq.heappush(self._under_way, Transfer(self._schedule(size), request, offset, size, written))
        elif opcode in (READ, WRITE):
            self._reply(request, error=errno.EIO)
        elif opcode in self._fixed_replies:
            self._reply(request, self._fixed_replies[opcode])
        elif opcode not in WITHOUT_REPLY:
            self._reply(request, error=errno.ENOSYS)

    def complete(self) -> float | None:
        """Completes the transfers that are due. Returns the seconds until the next one is, if there is one."""
        while self._under_way:
            if (remaining := max(self._under_way[0].due, self._hung_until) - time.monotonic()) > 0:
                return remaining
            _, request, offset, size, written = heapq.heappop(self._under_way)
            if written is None:
                self._reply(request, self._medium[offset:offset + size])
            else:
                self._medium[offset:offset + size] = written
                self._reply(request, WRITE_OUT.pack(size))
        return None

    def obey(self, command: str) -> None:
        match command.split():
            case ["delay", seconds]:
                self._delay = float(seconds)
            case ["hang", seconds]:
                self._hung_until = time.monotonic() + float(seconds)
            case ["off"]:
                self._cut_power()
            case ["on"]:
                self._has_power, self._delay, self._hung_until = True, 0, 0
            case _:
                sys.exit(f"unknown command: {command}")

    def _schedule(self, size: int) -> float:
        """Returns when a request that arrives now completes."""
        start, transfer = max(time.monotonic(), self._next_start), size / self._bytes_per_second
        self._next_start = start + max(transfer, 1 / self._requests_per_second)
        return start + transfer + self._latency + self._delay

    def _cut_power(self) -> None:
        self._has_power = False
        while self._under_way:
            _, request, offset, _, written = heapq.heappop(self._under_way)
            for at in range(0, len(written or b""), BLOCK_BYTES):
                if written and random.getrandbits(1):
                    block = written[at:at + BLOCK_BYTES]
                    self._medium[offset + at:offset + at + len(block)] = block
            self._reply(request, error=errno.EIO)

    def _reply(self, request: int, body: bytes = b"", error: int = 0) -> None:
        with suppress(FileNotFoundError):  # nobody waits for it any more
            os.writev(self._fuse, [OUT_HEADER.pack(OUT_HEADER.size + len(body), -error, request), body])


def main() -> None:
    fuse, size, *speed = sys.argv[1:]
    disk = Disk(int(fuse), int(size), *map(float, speed))
    with suppress(OSError):  # without these, the timing is only less exact
        os.nice(PRIORITY)
        Path("/proc/self/timerslack_ns").write_text("1")
    while True:
        ready, _, _ = select.select([int(fuse), sys.stdin], [], [], disk.complete())
        if sys.stdin not in ready:
            if ready:
                disk.receive()
        elif command := sys.stdin.readline():
            disk.obey(command)
            print(command, end="", flush=True)
        else:
            return


if __name__ == "__main__":
    main()
