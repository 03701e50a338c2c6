"""A log and a state that do not belong together."""

import shutil

from findings import Wrong
from machine import copy
from operators.restarts import stop
from schedule import operation
from world import Skipped

DATA_EXIT = 65


def has_served(machine, since: int) -> bool:
    return "event=serving" in machine.log()[since:]


def must_refuse(world, twin) -> None:
    since = len(twin.log())
    with twin.lock:
        world.start(twin)
        twin.is_on = False
    world.until(lambda: not twin.is_running() or has_served(twin, since), f"{twin} ends or serves")
    if twin.exit_status() != DATA_EXIT or "outdated copy" not in twin.log()[since:]:
        raise Wrong("outdated-log", f"{twin} has not refused a log that has missed a start:\n{twin.log_tail(3)}")


@operation(every=45)
def outdated_log(world, numbers):
    """A copy of a member gets a log that has missed a start. It refuses that, whatever has happened to the member meanwhile."""
    with world.scratch() as directory:
        with world.claim(numbers, where=lambda one: one.is_settled and not one.program) as (machine,):
            stop(world, machine)
            copy(machine.log_dir, directory / "log")
            disks, since, log = machine.disks, len(machine.log()), machine.log_dir.relative_to(machine.data_dir)
            world.start(machine)
        world.linger(numbers.uniform(1, 8))
        with world.claim(numbers, where=lambda one: one is machine):
            if machine.disks != disks or machine.program or not has_served(machine, since):
                raise Skipped("the member has other data or another build now, or has not completed its start")
            machine.copy_data(directory / "data")
        shutil.rmtree(directory / "data" / log)
        (directory / "log").rename(directory / "data" / log)
        twin = world.spare(like=machine)
        twin.replace_data(directory / "data")
        must_refuse(world, twin)
        world.retire(twin)
