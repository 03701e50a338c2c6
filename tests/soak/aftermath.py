"""After a finding in a run with an old copy or a clone: which writes has the cluster kept, and has a member reported a loss?"""

import time
from contextlib import suppress

import stopwatch
from api import grpc
from calls import read
from checkers.losses import can_be_forgotten, lost_writes
from findings import LOSS_REPORT, LOSS_STOP
from history import EVERYTHING, Reversion


def examine(world) -> None:
    """Ends all faults of an aborted run, reads what is left, and gives the members time to notice a loss."""
    for machine in world.servers:
        world.network.heal(machine)
        if machine not in world.members:
            machine.switch_off()
        elif not machine.is_running():
            world.start(machine)
    record, ends = world.record, stopwatch.now() + world.patience
    for reversion in record.reversions:
        reversion.ended = min(reversion.ended, time.monotonic())
    while not record.survivors and stopwatch.now() < ends:
        with suppress(grpc.RpcError):
            record.survivors = read(world, world.some_member(), EVERYTHING, seconds=world.patience / 4)
        time.sleep(0.2)
    cause = cause_of_fork(world)
    while cause and is_silent(world, cause) and stopwatch.now() < ends:
        time.sleep(0.5)


def logs_since(world, reversion: Reversion) -> str:
    return "".join(machine.log()[size:] for machine, size in zip(world.servers, reversion.log_sizes, strict=True))


def cause_of_fork(world) -> Reversion | None:
    """Returns the reversion that has made the cluster lose entries, if it is proven that no other writes are lost."""
    record = world.record
    if not record.survivors:
        return None
    lost = lost_writes(record)
    if not all(can_be_forgotten(record, write) for write in lost):
        return None
    if lost:
        return next(one for one in record.reversions if any(write.asked < one.ended for write in lost))
    last = record.reversions[-1]  # the entries may have been others than writes of keys
    return last if LOSS_STOP in logs_since(world, last) else None


def is_silent(world, cause: Reversion) -> bool:
    """Whether no member reports the loss, although no crash or snapshot since the copy can have removed the evidence."""
    logs = logs_since(world, cause)
    return not (LOSS_REPORT.search(logs) or "event=snapshot-installed" in logs or any(at > cause.copied for at in world.crashes))
