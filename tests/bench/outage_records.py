"""What the clients of the table `outages` have observed, and the figures that follow from it. All times are seconds since the epoch."""

from collections import Counter
from dataclasses import dataclass

COMMAND = "command"  # begins the names of the records of kvctl and etcdctl
FAILED, SLOW, LOST, STALE, SLOWEST = "failed calls", "slow calls", "lost", "stale watch", "slowest command"
NO_LEADER, BACK, ELECTIONS = "told no leader", "serves again", "elections"
LATE = "failed calls after the fault was noticed"  # has a target, but no column
COLUMNS = {FAILED: "", SLOW: "", LOST: "", STALE: "s", SLOWEST: "s", BACK: "s", ELECTIONS: ""}
QUORUM_COLUMNS = {FAILED: "", LOST: "", NO_LEADER: "", BACK: "s", ELECTIONS: ""}
SLOW_SECONDS = 1


@dataclass(frozen=True)
class Record:
    """One observation, which was made at the time `ended`. The kinds are:

    call   A call or a command has ended. It has failed if there is an `error`.
    watch  A watch was started.
    event  A watch has received the value of a put that began at `began`.
    held   A lease or a lock was acquired.
    lost   A lease or a lock was lost, a plain watch of the Go client has ended, or the scheduler has exited.
    ended  A watch that requires a leader has ended, and is started again.
    """

    kind: str
    name: str
    began: float
    ended: float
    error: str = ""


@dataclass(frozen=True)
class Timeline:
    fault: float
    settled: float  # calls that begin from here on should succeed
    healed: float
    served: float  # every member has answered a linearizable read
    ended: float  # the clients have started their last calls


def staleness(events: list[Record], times: Timeline) -> float:
    """Returns the greatest age that the newest value of one watch has reached since the fault. The watch had an event before it."""
    newest, longest = 0.0, 0.0
    for event in sorted(events, key=lambda one: one.ended):
        if event.ended > times.ended:
            break
        if event.ended > times.fault:
            longest = max(longest, event.ended - newest)
        newest = max(newest, event.began)
    return max(longest, times.ended - newest)


def by_name(records: list[Record], kind: str) -> dict[str, list[Record]]:
    found: dict[str, list[Record]] = {}
    for record in records:
        if record.kind == kind:
            found.setdefault(record.name, []).append(record)
    return dict(sorted(found.items()))


def figures(records: list[Record], times: Timeline, elections: int) -> dict[str, float]:
    """Returns a value for LATE, and for each of COLUMNS and QUORUM_COLUMNS. A call counts even if it began before the fault."""
    calls = [one for one in records if one.kind == "call" and one.ended >= times.fault]
    commands = [call for call in calls if call.name.startswith(COMMAND) and call.began < times.healed]
    return {FAILED: sum(bool(call.error) for call in calls),
            LATE: sum(bool(call.error) for call in calls if call.began >= times.settled),
            SLOW: sum(call.ended - call.began > SLOW_SECONDS for call in calls),
            LOST: len(by_name(records, "lost")),
            NO_LEADER: len(by_name(records, "ended")),
            STALE: max(staleness(events, times) for events in by_name(records, "event").values()),
            SLOWEST: max((call.ended - call.began for call in commands), default=0),
            BACK: times.served - times.healed,
            ELECTIONS: elections}


def details(records: list[Record], times: Timeline) -> list[str]:
    """Returns a line for each client, with times in seconds since the fault."""
    lines = []
    for name, calls in by_name([one for one in records if one.ended >= times.fault], "call").items():
        failed = [call for call in calls if call.error]
        line = f"{name}: {len(calls)} calls, the slowest in {max(call.ended - call.began for call in calls):.2f} s"
        if failed:
            last, error = max(call.began for call in failed), Counter(call.error for call in failed).most_common(1)[0][0]
            line += f"; {len(failed)} failed, of which the last began at {last - times.fault:.1f} s: {error}"
        lines.append(line)
    lines += [f"{name}: {kind} at {first.ended - times.fault:.1f} s {first.error}"
              for kind in ("lost", "ended") for name, (first, *_) in by_name(records, kind).items()]
    return [*lines, "stale, s: " + ", ".join(f"{name}: {staleness(some, times):.1f}" for name, some in by_name(records, "event").items())]
