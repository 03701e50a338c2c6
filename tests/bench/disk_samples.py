"""What the clients of the table `disks` have observed, and the figures that follow from it."""

import math
from collections import Counter
from collections.abc import Iterable
from typing import NamedTuple

from results import header, number, row

KINDS = ("put", "get", "event")
PERCENTILES = {"p50": 0.5, "p90": 0.9, "p99": 0.99, "max": 1.0}
FAILED, MEMORY = "failed calls", "peak memory"
UNITS = {f"{kind}, {name}": "ms" for kind in KINDS for name in PERCENTILES} | {FAILED: "", MEMORY: "MiB"}
MINUTE = 60


class Sample(NamedTuple):
    """A call, or an event, which begins with its put. A failure counts with the time that it took."""

    kind: str
    place: str  # the member that answered, if it is known
    began: float  # seconds since 1970
    seconds: float
    error: str = ""


def latencies(samples: Iterable[Sample], kind: str) -> dict[str, float]:
    """Returns the percentiles in milliseconds, by the nearest rank. They are 0 if there is no sample."""
    taken = sorted(one.seconds for one in samples if one.kind == kind) or [0]
    return {name: 1000 * taken[math.ceil(share * len(taken)) - 1] for name, share in PERCENTILES.items()}


def figures(samples: list[Sample]) -> dict[str, float]:
    """An event that never arrived counts as a failed call."""
    found = {f"{kind}, {name}": value for kind in KINDS for name, value in latencies(samples, kind).items()}
    return found | {FAILED: sum(bool(one.error) for one in samples)}


def joined(values: Iterable[float]) -> str:
    return "; ".join(map(number, values))


def details(samples: list[Sample]) -> list[str]:
    """Returns a line for each place, and one for each error."""
    lines = []
    for place in sorted({one.place for one in samples} - {""}):
        there = [one for one in samples if one.place == place]
        lines.append(f"at {place}: " + ", ".join(
            f"{sum(one.kind == kind for one in there):,} {kind}s ({joined(latencies(there, kind).values())})" for kind in KINDS))
    errors = Counter(f"{one.kind} {one.place}".strip() + f": {one.error}" for one in samples if one.error)
    return lines + [f"{count:,} x {error}" for error, count in errors.most_common()]


def by_minute(samples: list[Sample], began: float, seconds: float, memory: list[tuple[float, float]]) -> list[str]:
    """Returns a table in Markdown. `memory` has times and MiB. What comes after the last minute belongs to it."""
    minutes = math.ceil(seconds / MINUTE)

    def minute_of(time: float) -> int:
        return min(int((time - began) / MINUTE), minutes - 1)

    lines = header("minute", *(f"{kind}s, ms: p90; p99; max" for kind in KINDS), FAILED, f"{MEMORY}, MiB").splitlines()
    for minute in range(minutes):
        found = figures([one for one in samples if minute_of(one.began) == minute])
        peak = max((mib for time, mib in memory if minute_of(time) == minute), default=0)
        lines.append(row(minute + 1, *(joined(found[f"{kind}, {name}"] for name in ("p90", "p99", "max")) for kind in KINDS),
                         found[FAILED], number(peak)))
    return lines
