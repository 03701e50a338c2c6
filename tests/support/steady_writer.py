"""Light load for tests in which no write may fail."""

import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import testenv
from waiting import wait_until


def kvctl(*words: str) -> subprocess.CompletedProcess:
    scale = testenv.time_scale()
    return subprocess.run([testenv.binary("kvctl"), f"--timeout={30 * scale:.0f}s", *words], stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, check=False, env=testenv.environment(), timeout=120 * scale)


class SteadyWriter:
    """Calls `write(number)` on a thread while the block runs, and raises its first exception."""

    def __init__(self, write):
        self.write, self.count = write, 0
        self._ends = threading.Event()
        self._pool = ThreadPoolExecutor(1)

    def __enter__(self) -> SteadyWriter:
        self._running = self._pool.submit(self._run)
        return self

    def __exit__(self, *_) -> None:
        self._ends.set()
        self._pool.shutdown()
        self._running.result()

    def _run(self) -> None:
        while not self._ends.wait(0.05):
            self.write(self.count)
            self.count += 1

    def await_writes(self, count: int = 3) -> None:
        wanted = self.count + count
        wait_until(lambda: self.count >= wanted or self._running.done() and self._running.result(), "writes go on", 60)
