"""Clients that read slowly, pause, or never read."""

import time
from contextlib import ExitStack, closing

from calls import read
from clients.connections import large_span
from findings import Wrong
from history import EVERYTHING
from raw_grpc import WATCH, create_watch
from readers import INTERRUPTED, RANGE, WINDOWS, RawCall, grpc_list, json_list, range_request, replay, streamed_list, websocket_replay
from schedule import operation
from world import Skipped

READERS = (grpc_list, streamed_list, json_list, replay, websocket_replay)
NEVER_READ = 4  # lists, and as many watches


def serving_member(world, numbers):
    return world.until(lambda: world.revision_at(machine := world.some_member(numbers)) and machine, "a member serves")


def read_side_by_side(world, numbers, kinds: tuple, pause: float = 0, seconds: float = 0) -> None:
    """For `seconds` after the responses have begun, it pauses between two steps. Then it reads the rest at full speed.

    A response that has begun must be completed, unless its member is stopped, leaves, or gets another state.
    """
    machine = serving_member(world, numbers)
    life, interrupted = (machine.starts, machine.installed_snapshots()), []
    has_begun = {kind(world, numbers, machine): False for kind in kinds}

    def step() -> bool:
        for reader in list(has_begun):
            try:
                has_begun[reader] = next(reader)
            except StopIteration:
                del has_begun[reader]
            except INTERRUPTED as error:
                interrupted.append((has_begun.pop(reader), f"{reader.__name__} at {machine}: {error!r}"))
        return not has_begun

    with ExitStack() as stack:
        for reader in has_begun:
            stack.callback(reader.close)
        world.until(lambda: step() or all(has_begun.values()), f"{machine} begins to respond", pause=0)
        ends = time.monotonic() + seconds
        while has_begun and time.monotonic() < ends:
            world.linger(pause)
            step()
        world.until(step, f"{machine} completes its responses", pause=0)
    if interrupted:
        is_cut_off, text = max(interrupted)
        world.revision_at(machine)  # fails if it is about to end
        if is_cut_off and machine.is_on and machine.is_settled and life == (machine.starts, machine.installed_snapshots()):
            raise Wrong("cut-off", text)
        raise Skipped(text)


@operation(every=15)
def slow_readers(world, numbers):
    read_side_by_side(world, numbers, READERS, numbers.choice((0.1, 0.8)), numbers.uniform(3, 25))


@operation(every=15)
def paused_readers(world, numbers):
    seconds = numbers.uniform(3, 25)
    read_side_by_side(world, numbers, READERS, seconds, seconds)


@operation(every=25)
def never_read(world, numbers):
    """The member may end these calls, but must serve others while their clients are there."""
    machine, span = serving_member(world, numbers), large_span(world, numbers)
    requests = (RANGE, range_request(span)), (WATCH, create_watch(*EVERYTHING, start=max(2, world.maybe_compacted()), prev_kv=True))
    with ExitStack() as stack:
        try:
            for method, request in NEVER_READ * requests:
                stack.enter_context(closing(RawCall(machine, numbers.choice(WINDOWS), method, request)))
        except INTERRUPTED as error:
            raise Skipped(repr(error)) from None
        world.linger(numbers.uniform(5, 25))
        world.until(lambda: machine not in world.members or read(world, machine, span, seconds=world.patience),
                    f"{machine} serves a list beside clients that never read")
