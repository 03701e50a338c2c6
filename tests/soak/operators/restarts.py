"""Restarts, and upgrades with rollback."""

import signal
from contextlib import suppress

from findings import Wrong
from machine import MemberHost
from operators.members import changing
from schedule import operation
from world import Skipped


def stop(world, machine) -> None:
    machine.stop(signal.SIGTERM)
    world.until(lambda: not machine.is_running(), f"{machine} stops", pause=0.02)
    if machine.exit_status() not in (0, -signal.SIGTERM) and not is_waiting_to_join(machine) and not machine.has_run_out_of_space():
        raise Wrong("ended", f"{machine} was asked to stop, and ended with {machine.exit_status()}:\n{machine.log_tail(3)}")


def is_waiting_to_join(machine) -> bool:
    """A member without data ends if no other one responds, and systemd starts it again."""
    return machine.exit_status() == 69 and not machine.is_settled


@operation(every=25)
def restart(world, numbers):
    with world.claim(numbers) as (machine,):
        stop(world, machine)
        with world.trouble([machine], "is down"):
            world.linger(numbers.choice((0, 0, 3)))
        world.start(machine)


def command_version(machine) -> int:
    try:
        return machine.metric("kvd_command_version")
    except Exception as error:  # it is down, or has no such metric yet
        raise Skipped(str(error)) from None


def raised_version(world, machine) -> int:
    """A new cluster begins with version 1, and soon raises it to that of its members."""
    return world.until(lambda: (version := command_version(machine)) > 1 and version, f"{machine} has a command version")


def install(world, numbers, program: str, version: int) -> None:
    """Restarts one member after the other with this build."""
    world.program = program

    def is_done() -> bool:
        return all(machine.program == program for machine in world.members)

    while not is_done():
        # The last member with the other build may be removed while this waits for it.
        with world.claim(numbers, where=lambda machine: machine.program != program or is_done()) as (machine,):
            stop(world, machine)
            machine.program = program
            world.start(machine)
        world.until(lambda one=machine: one not in world.members or world.revision_at(one), f"{machine} serves with another build")
        with suppress(Skipped):
            if (used := command_version(machine)) > version:
                raise Wrong("upgrade", f"{machine} uses commands of version {used}, although the upgrade is not confirmed")
        world.linger(numbers.uniform(0, 2))


def version_of_new_cluster(world) -> int:
    with world.scratch() as directory:
        machine = MemberHost(directory / "new")
        try:
            machine.start()
            return raised_version(world, machine)
        finally:
            machine.close()


@operation(every=0, needs=("old-build",))
def upgrade(world, numbers):
    """Upgrades all members, rolls them back, upgrades them again, and confirms that."""
    version, newest = world.first_command_version, version_of_new_cluster(world)
    for program in ("", world.old_program, ""):
        install(world, numbers, program, version)

    def is_confirmed() -> bool:
        with suppress(Skipped):
            world.kvctl("downgrade", "cancel")
        return all(command_version(machine) == newest for machine in world.members)

    with changing(world):
        install(world, numbers, "", version)  # a member that was joining meanwhile
        world.until(is_confirmed, f"all members use commands of version {newest}", pause=0.5)
