"""Free ports on loopback, below the range that the kernel assigns automatically."""

import fcntl
import os
import random
import socket
import tempfile
from pathlib import Path

LOWEST, HIGHEST = 20000, 32767
_held = []


def _lock(port: int) -> bool:
    """Reserves the port until this process ends. Returns False if another test has reserved it."""
    directory = Path(tempfile.gettempdir()) / f"kvd-test-ports-{os.environ.get('KVD_TEST_USER', os.getuid())}"
    directory.mkdir(exist_ok=True)
    file = open(directory / str(port), "w", encoding="ascii")
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        file.close()
        return False
    _held.append(file)
    return True


def _is_free(port: int) -> bool:
    """Without SO_REUSEADDR, which a server may lack too: then the closed connections of an earlier server still block the port."""
    with socket.socket() as probe:
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def release_ports() -> None:
    """Gives up all reservations, for a program that starts one cluster after the other."""
    while _held:
        _held.pop().close()


def free_port() -> int:
    """Returns a port that no socket uses, and that no other test on this machine has reserved."""
    for _ in range(1000):
        port = random.randint(LOWEST, HIGHEST)
        # In this order, because the probe would block the port while the test that has reserved it starts a server.
        if _lock(port) and _is_free(port):
            return port
    raise RuntimeError(f"no free port between {LOWEST} and {HIGHEST}")
