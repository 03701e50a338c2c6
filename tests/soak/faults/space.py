"""Low and full disks: another program takes the space for a while. All other operations may hit the members meanwhile."""

import time
from contextlib import contextmanager

from calls import write
from schedule import operation
from world import Skipped

LOW_MEGABYTES = (40, 40, 70, 150)
COPIES = 3  # of a value: in the Raft log, in the log of the state, and in its tables


def victims(world, numbers) -> list:
    members = world.members
    return numbers.sample(members, min(len(members), numbers.choice((1, 1, 2, 5, 5))))


@contextmanager
def filled(world, numbers, machines: list, free: int):
    """Yields the machines whose disks it has filled. Afterwards, each of them must accept writes without an operator's help."""
    ballasts = {machine: ballast for machine in machines if (ballast := machine.fill_disk(free))}
    if not ballasts:
        raise Skipped("the disks are filled already")
    world.note(f"leaves {free >> 20} MiB to {', '.join(map(str, ballasts))}")
    try:
        yield ballasts
    finally:
        for machine, ballast in ballasts.items():
            with machine.lock:
                ballast.remove()
        world.note("has freed the space")
    for machine in ballasts:
        world.until(lambda one=machine: one not in world.members or write(world, one, {b"space": world.value(numbers)}),
                    f"{machine} accepts writes now that it has space")


@operation(every=25, needs=("loops",))
def low_disk(world, numbers):
    """No member may stop. It must store what the others commit, so it gets the space for that, but for no work that could wait."""
    machines, free, before = victims(world, numbers), numbers.choice(LOW_MEGABYTES) << 20, world.written_bytes
    for machine in machines:
        world.until(lambda one=machine: one not in world.members or world.revision_at(one), f"{machine} has the earlier writes")
    with filled(world, numbers, machines, free) as ballasts:
        ends = time.monotonic() + numbers.uniform(3, 10)
        while time.monotonic() < ends and not world.is_over.wait(0.02):
            for machine, ballast in ballasts.items():
                if machine.lock.acquire(blocking=False):  # otherwise its server is not at work
                    try:
                        ballast.give_way(COPIES * (world.written_bytes - before))
                    finally:
                        machine.lock.release()


@operation(every=35, needs=("loops",))
def full_disk(world, numbers):
    """A member may stop if it says why. The run then starts it again and again, as systemd does."""
    with filled(world, numbers, victims(world, numbers), 0):
        world.linger(numbers.uniform(2, 7))
