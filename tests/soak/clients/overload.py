"""Phases in which one member, if possible a follower, gets more writes at once than it can propose."""

import re
from concurrent.futures import ThreadPoolExecutor

from api import grpc
from calls import read, write
from findings import Wrong
from history import COLD, only
from schedule import operation
from world import Skipped

WRITES, VALUE_BYTES = 48, 900_000
TIMED_OUT = "etcdserver: request timed out"  # the longer messages name a change of the leader or a lost quorum
# After these, Raft may have lost a write, or the member may not know what has become of it.
DISRUPTIONS = re.compile(r"event=(?:serving|peer-disconnected|leader-changed|leader-lost|term-changed|snapshot-installed)\b")


@operation(every=60)
def overload(world, numbers):
    """Each write is applied or refused. One that times out instead must at least be stored, unless the cluster was disrupted."""
    leader = world.leader()
    machine = numbers.choice([one for one in world.members if one is not leader] or world.members)
    disruptions = len(DISRUPTIONS.findall(machine.log()))
    write(world, machine, {b"large": world.value(numbers)})
    values = {COLD + b"%08x" % numbers.getrandbits(32): world.value(numbers) + numbers.randbytes(VALUE_BYTES) for _ in range(WRITES)}

    def error_of(marker: bytes) -> str:
        try:
            write(world, machine, {b"large": values[marker], marker: marker}, seconds=world.patience)
        except grpc.RpcError as error:
            return error.details()
        return ""

    with ThreadPoolExecutor(WRITES) as threads:
        errors = dict(zip(values, threads.map(error_of, values), strict=True))
    # This follows all earlier large writes on their way to the leader.
    write(world, machine, {b"large": world.value(numbers) + numbers.randbytes(VALUE_BYTES)}, seconds=world.patience)
    write(world, machine, deletes=only(b"large"))
    dropped = [marker for marker, error in errors.items() if error == TIMED_OUT and not read(world, machine, only(marker)).rows]
    if len(DISRUPTIONS.findall(machine.log())) != disruptions:
        raise Skipped("the cluster was disrupted")
    if dropped:
        raise Wrong("dropped", f"{machine} has neither applied nor refused {len(dropped)} of {WRITES} writes")
