"""Clients that make many expensive reads at once."""

import time
from contextlib import ExitStack

from api import rpc_pb2 as pb
from calls import token_of
from checkers.lists import SORT_FIELDS, check_sorted
from clients.connections import large_span, unread
from clients.slow import read_side_by_side
from findings import Wrong
from history import Call, below, row_of
from readers import RANGE, replay
from schedule import operation

LISTS, WATCHES = 8, 4


def read_sorted(world, numbers) -> bool:
    """Each must show one revision, whatever is written or compacted while the member scans and sorts."""
    machine, lists = world.some_member(numbers), []
    metadata = token_of(machine)
    with ExitStack() as stack:
        for _ in range(LISTS):
            target, order = numbers.choice(list(SORT_FIELDS)), numbers.choice(("ASCEND", "DESCEND"))
            limit = numbers.choice((0, 1, 20, 100))
            past = max(1, min(world.acknowledged, max(world.maybe_compacted(), world.acknowledged - numbers.randrange(200))))
            span = below(b"bulk/") if limit else large_span(world, numbers)
            call = Call(time.monotonic(), reads=span, at=numbers.choice((0, 0, past)), member=machine.name)
            request = pb.RangeRequest(key=span[0], range_end=span[1], revision=call.at, sort_target=target, sort_order=order, limit=limit)
            lists.append((call, (target, order, limit), unread(stack, machine, RANGE, request.SerializeToString(), metadata)))
        for call, sorting, responses in lists:
            response = pb.RangeResponse.FromString(next(responses))
            call.revision, call.done = response.header.revision, time.monotonic()
            world.record.calls.append(call)
            world.catch_up(call.revision)
            rows, state = [(kv.key, row_of(kv)) for kv in response.kvs], world.history.state(call.reads, call.at or call.revision)
            for kind, text in check_sorted(rows, response.count, response.more, state, *sorting):
                raise Wrong(kind, f"{call} with the target, order and limit {sorting}: {text}")
    return True


@operation(every=12)
def sorted_lists(world, numbers):
    world.until(lambda: read_sorted(world, numbers), "a member serves sorted lists", pause=1)


@operation(every=15)
def replay_history(world, numbers):
    read_side_by_side(world, numbers, WATCHES * (replay,))
