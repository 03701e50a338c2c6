"""What the operator does while the applications run. Each procedure takes a Side; the outcome of each step is judged like a call."""

import shutil
import socket
import time
from contextlib import ExitStack, contextmanager, suppress

from clients.base import CallError, Target
from clients.json_clients import HttpClient
from outcomes import SILENCE, Failed
from server import ServerFailed
from side import PATIENCE_SECONDS, in_background

MB = 1_000_000
NOTICE_SECONDS = 6  # for the periodic work of the members, and a round of the applications
REQUIRED = "kvd_disk_required_bytes"
BULK = {f"bulk/{i % 4}/{i}": MB for i in range(120)}


def procedure(name: str):
    return globals()[name.replace("-", "_")]


def nothing(_side):
    pass


def restart(side):
    def stop():
        try:
            side.member.terminate(30)
        except ServerFailed:
            side.member.kill()
            raise Failed(SILENCE, "the member ignores SIGTERM") from None

    with side.outage("restart"):
        side.step("stop", stop)
        side.member.start()


def crash(side):
    with side.outage("restart"):
        side.member.kill()
        side.member.start()


def election(side):
    leader = side.leader()
    with side.outage("election"):
        leader.kill()
        side.step("write without the old leader", side.accepts_writes)
        leader.start()


def leader_transfer(side):
    leader = side.leader()
    successor = next(member for member in side.members if member is not leader)
    with side.outage("election"):
        side.step("move the leader", lambda: side.call("Maintenance/MoveLeader", leader, targetID=side.id_of(successor)))


def compaction(side):
    side.step("compact", side.compact)


def defrag(side):
    side.step("load", side.write, {f"bulk/{i}": MB for i in range(10)})
    side.step("delete", side.delete, "bulk/")
    side.step("compact", side.compact)
    for member in side.members:
        side.step(f"defragment {member.name}", side.call, "Maintenance/Defragment", member)


def permission_revoked(side):
    for prefix in ("data/", "events/"):
        side.step(f"revoke {prefix}", side.forbid, prefix)


def other_permissions(side):
    """Changes the applications' role, but not their access to the keys that they use."""
    side.step("grant", side.permit, "other/")
    time.sleep(NOTICE_SECONDS)
    side.step("revoke", side.forbid, "other/")


def too_little_space(side) -> int:
    """Returns a free space of 5 MB less than kvd requires for writes. etcd's side waits for the same number."""
    if side.kind == "kvd":
        for _ in range(5):  # kvd may first make room by itself, or lower its demand
            free = side.member.metric(REQUIRED) - 5 * MB
            side.set_free_space(free)
            time.sleep(NOTICE_SECONDS)
            if shutil.disk_usage(side.member.directory).free < side.member.metric(REQUIRED):
                break
        side.disk_threshold.set_result(free)
    return side.disk_threshold.result(5 * PATIENCE_SECONDS)


@contextmanager
def low_disk(side, free_bytes: int):
    side.set_free_space(free_bytes)
    time.sleep(NOTICE_SECONDS)
    yield
    time.sleep(NOTICE_SECONDS)
    side.step("members serve on a low disk", side.all_serve)
    side.set_free_space(2000 * MB)
    side.step("write when there is space again", side.accepts_writes)


def low_disk_delete(side):
    side.step("load", side.write, {f"jobs/{i:0500}": 500 for i in range(20_000)}, 125)
    with low_disk(side, 40 * MB):
        side.step("delete", side.delete, "jobs/")


def low_disk_restart(side):
    with low_disk(side, 40 * MB):
        restart(side)


def low_disk_reclaim(side):
    """The disk lacks a little, and the operator deletes much more than that."""
    side.step("load", side.write, BULK)
    with low_disk(side, too_little_space(side)):
        side.step("delete", side.delete, "bulk/0/")
        side.step("compact", side.compact)
        if side.has_backup:  # which keeps the deleted data on both servers, until it is complete
            time.sleep(NOTICE_SECONDS)
            side.finishing.set()
        side.step("write into the freed space", side.accepts_writes)


def low_disk_defrag(side):
    """The disk has just enough space for writes, and some arrive during a defrag."""
    side.step("load", side.write, BULK)
    with low_disk(side, too_little_space(side) + 25 * MB):
        side.step("delete", side.delete, "bulk/0/")
        side.step("compact", side.compact)
        writer = in_background(side.step, "write during the defrag", side.write, {f"more/{i}": 100_000 for i in range(50)})
        side.step("defragment", side.call, "Maintenance/Defragment")
        writer.result()


def few_descriptors(side):
    """Other clients keep connections open that take half of the member's descriptors, and for a while three quarters."""
    target, quarter = Target(side.member.client_port), side.situation.descriptors // 4
    first = HttpClient(Target(target.port, user=side.root)).using(deadline=PATIENCE_SECONDS)
    side.step("log in", first.login)
    clients = [HttpClient(target).using(deadline=PATIENCE_SECONDS, headers=first.headers) for _ in range(3 * quarter)]
    late, early = clients[:quarter], clients[quarter:]

    def ask(crowd):
        for number, client in enumerate(crowd):
            try:
                client.get("data/small/0")
            except CallError as error:
                if crowd is early or not side.note_refusal(error, time.monotonic()):
                    raise CallError(f"client {number + 1} of {len(crowd)}: {error}") from None

    side.step("many clients connect", ask, early)
    side.step("load", side.write, {f"bulk/{i}": MB for i in range(20)})
    side.step("many clients read again", ask, early)
    with side.crowded():
        side.step("more clients connect", ask, late)
        side.step("connected clients read at the limit", ask, early)
        time.sleep(NOTICE_SECONDS)
        for client in late:
            client.close()


def no_descriptors(side):
    """For a while, a program leaks more connections than the member has descriptors."""
    with side.crowded(), ExitStack() as leaked:
        for _ in range(side.situation.descriptors + 50):
            with suppress(ConnectionError, TimeoutError):
                leaked.enter_context(socket.create_connection(("127.0.0.1", side.port), timeout=0.1))
        time.sleep(NOTICE_SECONDS)
