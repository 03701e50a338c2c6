"""A log and a state that do not belong together, or are damaged."""

import os
import shutil
import time

from findings import Wrong
from machine import copy
from operators.members import changing, settle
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


@operation(every=40)
def damage(world, numbers):
    """A file of a stopped member goes bad. It is started as often as it finds no majority, and may be killed during its repair."""
    with world.risk(), changing(world):
        with world.claim(numbers, where=lambda one: one.is_settled and not (one.home / "repairs").exists()) as (machine,):
            world.crashes.append(time.monotonic())
            machine.switch_off()
            kind = numbers.random()
            if kind < 0.8:
                for path in machine.states_dir.glob("*/MANIFEST-*") if kind < 0.6 else machine.log_dir.glob("MANIFEST-*"):
                    path.write_bytes(b"\xff" * 8 + path.read_bytes()[8:])
            else:
                for path in machine.log_dir.glob("segment-*/*.log"):  # all, as the newest may not be part of the log yet
                    os.truncate(path, len(path.read_bytes().rstrip(b"\0")) // 2)
            machine.is_settled = False
            kills = [time.monotonic() + numbers.uniform(0, 3)] * (numbers.random() < 0.5)

            def is_repaired() -> bool:
                if kills and time.monotonic() > kills[0]:
                    kills.clear()
                    world.crashes.append(time.monotonic())
                    machine.stop()
                if not machine.is_running():
                    with machine.lock:
                        world.start(machine)
                        machine.is_on = False  # it may end by itself
                record = machine.home / "repairs"
                return record.exists() and " complete" in record.read_text()

            world.until(is_repaired, f"{machine} repairs itself", "damage")
            machine.is_on = True
        settle(world, machine)
