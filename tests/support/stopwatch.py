"""Time limits that do not count the time for which the test's own process has stalled.

A stopped or starved process cannot tell when the server responded, so a test must not hold that time against the server. Use these
functions for upper limits. Lower limits, and comparisons with a server's timers such as a TTL, need time.monotonic().
"""

import contextlib
import functools
import os
import threading
import time
from collections.abc import Callable, Iterator

TICK_SECONDS = 0.05
LONGEST_GAP_SECONDS = 0.1  # a longer gap between two readings is a stall, and counts as this long
HARMFUL_STALL_SECONDS = 0.5  # for repeated_after_stall()


class RunningClock:
    """Advances only while this process runs. A thread proves that it does, by reading the clock at every tick."""

    def __init__(self):
        self.reset()
        os.register_at_fork(after_in_child=self.reset)

    def reset(self) -> None:
        self._lock = threading.Lock()
        self._read_at, self._stalled = None, 0.0

    def now(self) -> float:
        """Returns a time in seconds. As with time.monotonic(), only differences have a meaning."""
        with self._lock:
            real = time.monotonic()
            if self._read_at is None:
                threading.Thread(target=self._tick, name="stopwatch", daemon=True).start()
            else:
                self._stalled += max(0.0, real - self._read_at - LONGEST_GAP_SECONDS)
            self._read_at = real
            return real - self._stalled

    def _tick(self) -> None:
        while True:
            time.sleep(TICK_SECONDS)
            self.now()


now = RunningClock().now


@contextlib.contextmanager
def within(seconds: float, what: str = "it") -> Iterator[None]:
    """Fails if the block takes `seconds` or longer. It does not interrupt the block."""
    began = now()
    yield
    if (took := now() - began) >= seconds:
        raise AssertionError(f"{what} took {took:.2f} s, but the limit is {seconds:g} s")


def attempts(seconds: float, pause: float = 0.02) -> Iterator[bool]:
    """Drives a loop that waits. Yields before each attempt whether it is the last one, which begins after `seconds`."""
    deadline = now() + seconds
    yield False
    is_last = False
    while not is_last:
        time.sleep(pause)
        yield (is_last := now() >= deadline)


def repeated_after_stall(test: Callable) -> Callable:
    """Decorates a test that must act before a short timer of the server ends, such as the TTL of a lease. If it fails while this process
    stalls, the server may have been right, so the test runs again, three times at most. Any other failure stands."""

    @functools.wraps(test)
    def repeated(*arguments):
        for _ in range(2):
            stalled_before = time.monotonic() - now()
            try:
                return test(*arguments)
            except AssertionError as failure:
                stalled = time.monotonic() - now() - stalled_before
                if stalled < HARMFUL_STALL_SECONDS:
                    raise
                print(f"{test.__name__} runs again, because its process has stalled for {stalled:.1f} s: {failure}", flush=True)
        return test(*arguments)

    return repeated
