"""Makes the disk of a running server slow. strace must be allowed to attach to other processes."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

import testenv
from server import Server


@contextmanager
def delayed_syncs(server: Server, seconds: float) -> Iterator[None]:
    """Each sync of the server waits for this long, or until the context ends."""
    assert server.process
    command = [testenv.tool("strace", "strace"), "-f", "-o", os.devnull, "-p", str(server.process.pid),
               "--trace=fsync,fdatasync", f"--inject=fsync,fdatasync:delay_enter={1000 * seconds:.0f}ms"]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as strace:
        try:
            assert strace.stderr
            if "attached" not in (line := strace.stderr.readline()):
                raise testenv.MissingTool(f"strace cannot delay the syncs: {line}")
            yield
        finally:
            strace.kill()
