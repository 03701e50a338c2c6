"""The checks after the schedule, when all faults have ended. Clients have stopped, and only leases still expire."""

import re

from calls import read, write
from checkers.record import difference
from faults.processes import verify_directory
from findings import Wrong
from history import EVERYTHING, below
from operators.upkeep import compare_hashes


def all_members_have_the_history(world, numbers) -> None:
    last = world.until(lambda: write(world, world.some_member(numbers), {b"last": world.value(numbers)}), "a write succeeds")
    for machine in world.members:
        call = world.until(lambda machine=machine: read(world, machine, EVERYTHING, seconds=world.patience), f"{machine} serves")
        world.catch_up(max(call.revision, world.acknowledged))
        if text := difference(call.rows, world.history.state(EVERYTHING, call.revision)):
            raise Wrong("misread", f"{machine} at revision {call.revision}: {text}")
    world.until(lambda: len(compare_hashes(world, last.revision, world.patience)) == len(world.members), "all members return a hash")


def the_right_members_vote(world, numbers) -> None:
    expected = sorted((machine.name, machine.peer_url, False) for machine in world.members)
    world.until(lambda: sorted(entry[1:] for entry in world.listed()) == expected, f"the members are {expected}")


def every_member_restarts(world, numbers) -> None:
    for machine in world.members:
        machine.switch_off()
    for machine in world.members:
        if world.has_offline_tools:
            verify_directory(world, machine)
        world.start(machine)


def leases_expire(world, numbers) -> None:
    world.until(lambda: not world.history.state(below(b"lease/"), world.history.revision), "leases that nobody renews expire")


def doctor_finds_no_error(world, numbers) -> None:
    def is_well() -> bool:
        return bool(re.search(r"checked: 0 errors", world.run(world.kvctl_command("doctor")).stdout))

    world.until(is_well, "doctor finds no error in a cluster without faults", pause=1)


FINAL_CHECKS = (the_right_members_vote, all_members_have_the_history, every_member_restarts, all_members_have_the_history, leases_expire,
                doctor_finds_no_error)
