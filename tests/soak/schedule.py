"""What a seed chooses: the settings of a run, and the times at which operations begin. Also the registry of clients and operations."""

import importlib
import random
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

# The least and the most bytes of a value: names, settings, about one page of memory, objects of Kubernetes, and anything.
VALUE_BYTES = ((10, 100), (100, 1500), (3950, 4100), (1000, 16000), (20, 60000))
RARE_SECONDS = 20
REVERTING_SHARE = 0.2  # of the seeds
REVISIONS_KEPT = 1000  # by automatic compaction


@dataclass(frozen=True)
class Settings:
    members: int
    has_logins: bool
    value_bytes: tuple  # the least and the most
    keys: int
    megabytes: int  # of history, written before the schedule begins
    compacts_itself: bool
    flags: tuple


@dataclass(frozen=True)
class Activity:
    """A client or an operation. `needs` names what the run must have for it: logins, loops, faketime, strace, old-build, peer-tls."""

    name: str
    function: Callable
    needs: tuple
    every: float = 0  # operations: the usual number of seconds between two of them; 0 for once in each run
    threads: int = 1  # clients
    reverts: bool = False  # operations: a member forgets what it has confirmed, so that Raft may lose writes


@dataclass(frozen=True, order=True)
class Step:
    at: float  # seconds
    name: str


CLIENTS, OPERATIONS = {}, {}


def _register(table: dict, needs: tuple, **more):
    def register(function):
        name = function.__name__.replace("_", "-")
        table[name] = Activity(name, function, needs, **more)
        return function

    return register


def client(threads: int = 1, needs: tuple = ()):
    """Registers `function(world, random)`, which each of the threads calls again and again."""
    return _register(CLIENTS, needs, threads=threads)


def operation(every: float, needs: tuple = (), reverts: bool = False):
    """Registers `function(world, random)`, which the schedule calls in a thread of its own."""
    return _register(OPERATIONS, needs, every=every, reverts=reverts)


def load_activities() -> None:
    for folder in ("clients", "operators", "faults"):
        for path in sorted((Path(__file__).parent / folder).glob("*.py")):
            importlib.import_module(f"{folder}.{path.stem}")


def choose_settings(seed: int) -> Settings:
    choose = random.Random(f"{seed} settings").choice
    count, kept = choose(((100, 10), (1000, 200), (100000, 5000)))
    compacts_itself = choose((False, False, True))
    flags = (f"--snapshot-count={count}", f"--snapshot-catchup-entries={kept}", f"--election-timeout={choose((500, 1000))}",
             f"--pre-vote={choose(('true', 'true', 'false'))}", f"--lease-reads={choose(('false', 'false', 'true'))}",
             "--auto-compaction-mode=revision", f"--auto-compaction-retention={REVISIONS_KEPT if compacts_itself else 0}")
    return Settings(members=choose((1, 2, 3, 3, 3, 3, 4, 5)), has_logins=choose((True, True, True, False)), value_bytes=choose(VALUE_BYTES),
                    keys=choose((100, 1000, 3000)), megabytes=choose((1, 10, 60, 100)), compacts_itself=compacts_itself, flags=flags)


def choose_steps(seed: int, operations: list, seconds: float, omits: bool = True) -> list:
    """Each operation has random numbers of its own, so its times stay the same when others are added or left out.

    With `omits`, a seed has only some of the rare operations: all of them together would never leave the cluster at work.
    Only a few seeds have those that revert a member, so that nothing excuses a lost write in the others.
    """
    steps, share = [], random.Random(f"{seed} share").choice((0.2, 0.4, 0.7)) if omits else 1
    for one in operations:
        numbers = random.Random(f"{seed} {one.name}")
        is_chosen, pause = numbers.random() < share, one.every * numbers.choice((0.5, 1, 1, 2))
        if one.reverts and omits:
            is_chosen = random.Random(f"{seed} reverts").random() < REVERTING_SHARE
        if not one.every:
            steps.append(Step(0, one.name))
        elif is_chosen or one.every < RARE_SECONDS:
            at = numbers.uniform(0, min(pause, 0.8 * seconds))
            while at < seconds:
                steps.append(Step(round(at, 1), one.name))
                at += numbers.expovariate(1 / pause)
    return sorted(steps)
