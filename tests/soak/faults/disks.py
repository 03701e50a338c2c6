"""Lost disks, volumes that are mounted late, and old copies and clones of a data directory."""

import glob
import time

from history import Reversion
from machine import copy
from operators.members import changing, id_of, is_settled, settle
from operators.restarts import stop
from schedule import operation

COPY_WAIT_SECONDS = 10  # a small state is sent as rows, so no file may ever arrive


@operation(every=35)
def lose_disk(world, numbers):
    """The member starts with an empty directory, and the leader replaces it."""
    with world.risk():
        with world.claim(numbers, where=is_settled) as (machine,):
            member = id_of(world, machine)
            machine.is_settled = False
            world.crashes.append(time.monotonic())
            machine.replace_data()
            world.linger(numbers.uniform(0, 2))
            world.start(machine)
        settle(world, machine, instead_of=member)


@operation(every=60)
def interrupt_copy(world, numbers):
    """A member that has lost its disk is killed while it receives the leader's table files."""
    with world.risk():
        with world.claim(numbers, where=is_settled) as (machine,):
            member = id_of(world, machine)
            machine.is_settled = False
            world.crashes.append(time.monotonic())
            machine.replace_data()
            world.start(machine)
            deadline = time.monotonic() + COPY_WAIT_SECONDS
            while time.monotonic() < deadline and not world.is_over.wait(0.005):
                if glob.glob("partial-*", root_dir=machine.states_dir):
                    world.completed["copy-interrupted"] += 1
                    world.crashes.append(time.monotonic())
                    machine.stop()
                    world.start(machine)
                    break
        settle(world, machine, instead_of=member)


@operation(every=50)
def late_volume(world, numbers):
    """The member starts without its volume, which is back before, during or after its replacement."""
    with world.risk(), changing(world), world.scratch() as directory:
        with world.claim(numbers, where=is_settled) as (machine,):
            machine.is_settled = False
            world.crashes.append(time.monotonic())
            machine.switch_off()
            copy(machine.data_dir, directory / "volume")
            machine.replace_data()
            world.start(machine)
            world.linger(numbers.uniform(0, 4))
            machine.replace_data(directory / "volume")
            world.start(machine)
        settle(world, machine)


def take_copy(world, machine, target) -> Reversion:
    """The result belongs in the record once the copy runs."""
    reversion = Reversion(time.monotonic(), world.acknowledged, tuple(len(one.log()) for one in world.servers))
    machine.copy_data(target)
    return reversion


@operation(every=40, reverts=True)
def old_copy(world, numbers):
    """A member is put back to what it was some seconds before."""
    with world.risk(), world.scratch() as directory:
        with world.claim(numbers, where=is_settled) as (machine,):
            machine.is_settled = False
            reversion = take_copy(world, machine, directory / "copy")
        world.linger(numbers.uniform(1, 8))
        if not world.is_over.is_set():
            with world.claim(numbers, where=lambda one: one is machine, insists=True):
                machine.replace_data(directory / "copy")
                reversion.ended = time.monotonic()
                world.record.reversions.append(reversion)
                world.start(machine)
        settle(world, machine)


@operation(every=50, reverts=True)
def clone(world, numbers):
    """A copy of a member runs for a while at other addresses, beside the member or while that is stopped."""
    with world.risk(), world.scratch() as directory:
        with world.claim(numbers, where=is_settled) as (machine,):
            twin, is_stopped = world.spare(like=machine), numbers.random() < 0.3
            machine.is_settled = False
            reversion = take_copy(world, machine, directory / "copy")
            if is_stopped:
                stop(world, machine)
            twin.replace_data(directory / "copy")
            world.record.reversions.append(reversion)
            world.start(twin)
            twin.is_on = False  # it may be refused
            world.linger(numbers.uniform(2, 8))
            twin.switch_off()
            reversion.ended = time.monotonic()
            if is_stopped:
                world.start(machine)
        settle(world, machine, "displaced")
        world.retire(twin)
