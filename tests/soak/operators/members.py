"""Changes of members, one at a time. A command may fail and still take effect, so each is repeated until the list shows it."""

import signal
import time
from contextlib import contextmanager, nullcontext, suppress

from calls import write
from findings import Wrong
from machine import copy
from schedule import operation
from world import Skipped

MAX_MEMBERS = 5


@contextmanager
def changing(world):
    world.turn(lambda: world.changing_members.acquire(blocking=False))
    try:
        yield
    finally:
        world.changing_members.release()


def is_settled(machine) -> bool:
    return machine.is_settled


def id_of(world, machine) -> str:
    return world.until(lambda: world.entries_of(machine), f"{machine} is listed")[0].id


def settle(world, machine, kind: str = "stuck", instead_of: str = "") -> None:
    """Waits until the member is the only one with its address, votes, and serves."""

    def is_ready() -> bool:
        entries = world.entries_of(machine)
        return [(one.name, one.is_learner, one.id == instead_of) for one in entries] == [(machine.name, False, False)]

    world.until(lambda: is_ready() and world.revision_at(machine), f"{machine} votes and serves", kind)
    machine.votes = machine.is_settled = True


def register(world, machine, *command) -> None:
    world.until(lambda: world.entries_of(machine) or world.kvctl("member", *command, machine.name, "--peer-urls", machine.peer_url),
                f"{machine} is added", pause=0.5)
    world.admit(machine)


def switch_off(world, numbers, machine) -> None:
    """The member has just been reported as gone, so the cluster must not need it."""
    world.retire(machine)
    world.until(lambda: write(world, world.some_member(numbers), {b"removed": world.value(numbers)}),
                f"a write succeeds without the removed member {machine}", "removed-member-needed")
    if machine.peer_url in (entry.peer_url for entry in world.until(world.listed, "the members are listed")):
        raise Wrong("members", f"{machine} is listed after its removal")


@operation(every=30)
def add_member(world, numbers):
    with changing(world):
        if len(world.members) >= MAX_MEMBERS:
            raise Skipped("there are enough members")
        machine, options = world.spare(), numbers.choice(((), ("--promote",), ("--learner",)))
        register(world, machine, "add", *options)
        if "--learner" in options:
            member = id_of(world, machine)
            world.until(lambda: not world.entries_of(machine)[0].is_learner or world.kvctl("member", "promote", member),
                        f"{machine} is promoted", pause=0.5)
        settle(world, machine)


@operation(every=35)
def remove_member(world, numbers):
    """Removes a running member, or one that has failed, and switches it off at once."""
    has_failed = numbers.random() < 0.3 and world.voters() >= 3
    with world.risk() if has_failed else nullcontext(), changing(world), world.claim(numbers, where=is_settled) as (machine,):
        with world.lock:
            if world.voters() < (3 if has_failed else 4 if world.is_at_risk else 2):
                raise Skipped("the member is needed")
            machine.votes = machine.is_settled = False
        member = id_of(world, machine)
        with machine.lock:
            machine.is_on = False  # it ends by itself
        if has_failed:
            machine.stop()
        world.until(lambda: not world.entries_of(machine) and world.kvctl("wait", "member", member, "gone") is not None
                    or world.kvctl("member", "remove", member), f"{machine} is removed", pause=0.5)
        switch_off(world, numbers, machine)


@operation(every=45)
def replace_member(world, numbers):
    with changing(world), world.claim(numbers, where=is_settled) as (old,):
        member, new = id_of(world, old), world.spare()
        with old.lock:
            old.is_settled = old.is_on = False  # it ends by itself
        register(world, new, "replace", member)
        world.until(lambda: world.kvctl("wait", "member", member, "gone") is not None, f"{old} is replaced by {new}", pause=0.5)
        with world.lock:
            old.votes, new.votes = False, True
        switch_off(world, numbers, old)
        settle(world, new)


@operation(every=45)
def change_address(world, numbers):
    """Moves a member with its data to another machine. The operator registers the address, or the member announces it."""
    with changing(world), world.claim(numbers, where=is_settled) as (old,):
        member, new = id_of(world, old), world.spare(like=old)
        old.is_settled = False
        if numbers.random() < 0.5:
            with suppress(Skipped):
                world.kvctl("member", "update", member, "--peer-urls", new.peer_url)
        old.stop(signal.SIGTERM)
        world.until(lambda: not old.is_running(), f"{old} stops")
        old.switch_off()
        new.replace_data(old.data_dir)
        with world.lock:
            new.votes, old.votes = True, False
            world.members = [*(machine for machine in world.members if machine is not old), new]
            world.start(new)
        settle(world, new, "displaced")
        world.retire(old)


@operation(every=50)
def swap_addresses(world, numbers):
    """The disks of two or three members come back in each other's machines."""
    with changing(world), world.claim(numbers, numbers.randint(2, 3), is_settled) as machines, world.scratch() as directory:
        if len(machines) < 2:
            raise Skipped("there are too few members")
        for machine in machines:
            machine.is_settled = False
            machine.switch_off()
            copy(machine.data_dir, directory / machine.name)
        world.crashes.append(time.monotonic())
        owners = [(machine.name, machine.joins) for machine in machines]
        for machine, owner in zip(machines, owners[1:] + owners[:1], strict=True):
            machine.name, machine.joins = owner
            machine.replace_data(directory / machine.name)
        for machine in machines:
            world.start(machine)
        for machine in machines:
            settle(world, machine, "displaced")


@operation(every=20)
def move_leader(world, numbers):
    leader = world.leader()
    if not leader or not (others := [one for one in world.listed() if one.peer_url != leader.peer_url and not one.is_learner]):
        raise Skipped("there is no leader, or no other voter")
    world.kvctl("move-leader", numbers.choice(others).id, at=leader)
