"""Runs a program with a delay before each fsync and fdatasync.

usage: slow_syncs.py SECONDS PROGRAM [ARGUMENT...]

The program replaces this process. A seccomp filter holds its syncs until a child process lets them continue: see seccomp_unotify(2).
strace would also slow down the other system calls, and LD_PRELOAD has no effect on a Go program.
"""

import ctypes
import fcntl
import os
import platform
import select
import struct
import sys
import time
from collections import deque
from contextlib import suppress
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

from pidfd import pidfd_open

SYSTEM_CALLS = {"x86_64": (317, 74, 75), "aarch64": (277, 82, 83)}  # seccomp, fsync, fdatasync
PR_SET_NO_NEW_PRIVS = 38
BPF_LOAD, BPF_JUMP_IF_EQUAL, BPF_RETURN = 0x20, 0x15, 0x06
# From linux/seccomp.h.
SET_MODE_FILTER, FLAG_NEW_LISTENER, FLAG_CONTINUE = 1, 8, 1
RET_ALLOW, RET_USER_NOTIF = 0x7FFF0000, 0x7FC00000
NOTIF_RECV, NOTIF_SEND, NOTIF_BYTES = 0xC0502100, 0xC0182101, 80


def hold_syncs() -> int:
    """Installs the filter in this process. Returns the descriptor that reports its syncs."""
    seccomp, fsync, fdatasync = SYSTEM_CALLS[platform.machine()]
    steps = ((BPF_LOAD, 0, 0, 0), (BPF_JUMP_IF_EQUAL, 2, 0, fsync), (BPF_JUMP_IF_EQUAL, 1, 0, fdatasync),
             (BPF_RETURN, 0, 0, RET_ALLOW), (BPF_RETURN, 0, 0, RET_USER_NOTIF))
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    libc = ctypes.CDLL(None, use_errno=True)
    libc.prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
    listener = libc.syscall(seccomp, SET_MODE_FILTER, FLAG_NEW_LISTENER, struct.pack("HP", len(steps), ctypes.addressof(code)))
    if listener < 0:
        sys.exit(f"could not install a seccomp filter: {os.strerror(ctypes.get_errno())}")
    return listener


def release_syncs(listener: int, process: int, seconds: float) -> None:
    """Returns when the process, given as a pidfd, has ended. The delays of different threads overlap."""
    held: deque[tuple[float, int]] = deque()
    while True:
        ready, _, _ = select.select([listener, process], [], [], max(0, held[0][0] - time.monotonic()) if held else None)
        if process in ready:
            return
        with suppress(FileNotFoundError):  # a signal has interrupted the sync
            if ready:
                (call,) = struct.unpack_from("Q", fcntl.ioctl(listener, NOTIF_RECV, bytes(NOTIF_BYTES)))
                held.append((time.monotonic() + seconds, call))
            else:
                fcntl.ioctl(listener, NOTIF_SEND, struct.pack("QqiI", held.popleft()[1], 0, 0, FLAG_CONTINUE))


def main() -> None:
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    seconds, listener, process = float(sys.argv[1]), hold_syncs(), pidfd_open(os.getpid())
    if os.fork():
        os.execvp(sys.argv[2], sys.argv[2:])
    release_syncs(listener, process, seconds)


if __name__ == "__main__":
    main()
