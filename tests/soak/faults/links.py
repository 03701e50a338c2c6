"""Slow, cut and lossy links between the members. Clients still reach all of them."""

from network import Loss
from schedule import operation
from world import IMPAIRED, Skipped

SMALL_PACKET_BYTES = 1200


def directions(world, numbers, machine) -> list:
    both = [world.network.outgoing[machine], world.network.incoming[machine]]
    return numbers.choice((both, both, both[:1], both[1:]))


def victim(world, numbers):
    machine = numbers.random() < 0.5 and world.leader() or world.some_member(numbers)
    world.note(f"hits {machine}")
    return machine


def lose(world, numbers, machine, others: tuple, above_bytes: int = -1) -> None:
    both = [Loss((machine,), others, above_bytes), Loss(others, (machine,), above_bytes)]
    with world.network.losing(*numbers.choice((both, both, both[:1], both[1:]))), world.trouble([machine], IMPAIRED):
        world.linger(numbers.uniform(2, 9))


@operation(every=30)
def slow_link(world, numbers):
    ways = directions(world, numbers, victim(world, numbers))
    for way in ways:
        way.bytes_per_second, way.delay = numbers.choice((0, 500_000, 2_000_000)), numbers.choice((0.01, 0.03, 0.15))
    world.linger(numbers.uniform(3, 12))
    for way in ways:
        way.bytes_per_second = way.delay = 0


@operation(every=30)
def cut_link(world, numbers):
    machine = victim(world, numbers)
    ways = directions(world, numbers, machine)
    for way in ways:
        way.is_cut = True
    with world.trouble([machine], "is cut off"):
        world.linger(numbers.uniform(0.5, 9))
    for way in ways:
        way.is_cut = False


@operation(every=25)
def break_connections(world, numbers):
    """The present connections of a member are reset, or stay open and forward nothing any more."""
    numbers.choice((world.network.reset, world.network.silence))(victim(world, numbers))


@operation(every=40)
def broken_link(world, numbers):
    """Two members do not reach each other, in one direction or in both. Each still reaches all others."""
    one = victim(world, numbers)
    if not (others := [machine for machine in world.members if machine is not one]):
        raise Skipped("there is no other member")
    other = numbers.choice(others)
    world.note(f"breaks its link to {other}")
    lose(world, numbers, one, (other,))


@operation(every=40)
def drop_large_packets(world, numbers):
    """As with a wrong MTU on the path, heartbeats pass, and a connection stalls at its first large message."""
    lose(world, numbers, victim(world, numbers), tuple(world.servers), SMALL_PACKET_BYTES)
