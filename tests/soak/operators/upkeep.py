"""Compaction, defrag, hashes and doctor."""

import glob
import time
from contextlib import suppress

from api import grpc, rpc_pb2 as pb
from calls import COMPACTED, write
from checkers.reports import check_doctor, check_hashes
from findings import Wrong
from history import only
from schedule import operation
from world import CALL_SECONDS, IMPAIRED, Skipped

NOTICE_SECONDS = 5  # kvd(8): a link counts as down after three seconds


def compact_to(world, revision: int, *options) -> None:
    world.catch_up(revision)
    world.compacted = max(world.compacted, revision)
    world.kvctl("compaction", *options, revision)


@operation(every=12)
def compact(world, numbers):
    newest = world.history.revision
    if newest <= world.compacted:
        raise Skipped("nothing has been written")
    revision = numbers.choice((newest, numbers.randint(max(2, world.compacted + 1), newest)))
    compact_to(world, revision, *numbers.choice(((), ("--physical",))))
    machine = world.some_member(numbers)
    try:
        machine.api.range(b"none", CALL_SECONDS, revision=revision - 1)
    except grpc.RpcError as error:
        if error.details() != COMPACTED:
            raise
    else:
        raise Wrong("not-compacted", f"{machine} serves revision {revision - 1} after a compaction at {revision}")


@operation(every=8)
def defrag(world, numbers):
    """Deletes a secret, compacts, and defragments each member. The secret must then be gone from the files of its state."""
    secret = numbers.randbytes(24).hex()
    write(world, world.some_member(numbers), {b"secret": secret.encode()})
    write(world, world.some_member(numbers), deletes=only(b"secret"))
    compact_to(world, write(world, world.some_member(numbers), {b"secret": world.value(numbers)}).revision)
    for machine in (one for one in world.members if one.is_on):
        with suppress(grpc.RpcError, Skipped):
            disks = machine.disks
            world.revision_at(machine)  # it has applied the compaction
            states = tuple(glob.glob(f"{machine.states_dir}/*"))
            if "Finished" not in world.kvctl("defrag", at=machine):
                continue  # it has said why something remains
            found = world.run(["grep", "-rlsF", secret, machine.states_dir], on=machine).stdout.split()
            # Files that have arrived since then are the leader's, which may not be defragmented yet.
            found = [path for path in found if path.startswith(states)]
            if found and disks == machine.disks:
                raise Wrong("not-erased", f"defrag has succeeded at {machine}, but a deleted value is in {found}")


def compare_hashes(world, revision: int, seconds: float) -> dict:
    hashes = {}
    for machine in world.members:
        try:
            world.revision_at(machine)  # it has applied the revision
            response = machine.api.maintenance.HashKV(pb.HashKVRequest(revision=revision), timeout=seconds)
            hashes[machine.name] = (response.compact_revision, response.hash)
        except grpc.RpcError as error:
            world.note(f"gets no hash from {machine}: {error.details()}")
    # At the compacted revision itself, a member may return the hash that it has computed before the compaction.
    for kind, text in check_hashes(revision, {name: pair for name, pair in hashes.items() if pair[0] < revision}):
        raise Wrong(kind, text)
    return hashes


@operation(every=10)
def hashes(world, numbers):
    if len(compare_hashes(world, world.history.revision, CALL_SECONDS)) < min(2, len(world.members)):
        raise Skipped("too few members have answered")


@operation(every=4)
def doctor(world, numbers):
    before, members, began = set(world.troubles), world.members, time.monotonic()
    done = world.run(world.kvctl_command("doctor"))

    def described(trouble) -> str:
        """Until the leader has noticed a pause, doctor cannot tell it from a firewall, and only warns."""
        return "has just been paused" if trouble.what == "is paused" and began - trouble.since < NOTICE_SECONDS else trouble.what

    lasting = [(one.machine.name, described(one)) for one in before & world.troubles if one.what != IMPAIRED
               if one.machine.is_settled and (one.what != "is cut off" or len(members) > 1 and began - one.since > NOTICE_SECONDS)]
    for kind, text in check_doctor(done.returncode, done.stdout, lasting if members is world.members else []):
        raise Wrong(kind, text)
