"""Waits for a condition."""

import stopwatch
import testenv


def wait_until(condition, what="what was waited for", seconds: float = 30.0) -> None:
    """Waits until `condition()` is true. Fails after `seconds`. `what` is a text for this case, or a function that returns it."""
    if not any(condition() for _ in stopwatch.attempts(seconds * testenv.time_scale())):
        raise AssertionError(f"not within {seconds:g} s: {what() if callable(what) else what}")
