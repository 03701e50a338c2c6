"""Clients whose permissions change, and one without a login."""

import queue
import time
from contextlib import suppress

from api import Api, grpc, rpc_pb2 as pb
from calls import DENIED, write
from checkers.permissions import check_attempt
from findings import Wrong
from history import EVERYTHING
from schedule import client
from user_api import UserApi
from watch_stream import Ended, WatchStream
from world import CALL_SECONDS


@client(threads=2, needs=("logins",))
def guest(world, numbers):
    """Writes a key that it may always write, one whose permission changes, and one that it may never write."""
    account, machine = numbers.choice(list(world.accounts.values())), world.some_member(numbers)
    with UserApi(machine.endpoint, account.name, account.password) as api:
        for _ in range(20):
            key = numbers.choice((account.own, account.shared, account.shared, b"never"))
            asked, logins = time.monotonic(), api.logins
            try:
                is_written = bool(write(world, machine, {key: world.value(numbers)}, api=api))
            except grpc.RpcError as error:
                if error.details() != DENIED:
                    world.sleep(0.3)  # many failed logins would lock out all clients of this address
                    raise
                is_written = False
            world.completed["served" if is_written else "denied"] += 1
            world.completed["login-again"] += api.logins > max(1, logins)
            for kind, text in check_attempt(account, key, asked, time.monotonic(), is_written):
                raise Wrong(kind, f"{machine}: {text}")
            if world.is_over.wait(0.08):
                return


def watch_everything(api: Api):
    with WatchStream(api.channel) as stream, suppress(Ended, queue.Empty):
        stream.create(*EVERYTHING, start=1)
        response = stream.next(CALL_SECONDS / 3)
        return None if response.canceled else response


@client(needs=("logins",))
def stranger(world, numbers):
    """Has no login, and must get nothing from any server. It prefers those that have no state yet."""
    running = [machine for machine in world.servers if machine.is_on]
    seconds = CALL_SECONDS / 3
    requests = {
        "a read": lambda api: api.range(EVERYTHING[0], seconds, range_end=EVERYTHING[1], limit=1, serializable=True),
        "a write": lambda api: api.put(b"never", b"stranger", seconds),
        "a watch": watch_everything,
        "the list of members": lambda api: api.cluster.MemberList(pb.MemberListRequest(), seconds),
        "a backup": lambda api: next(api.maintenance.Snapshot(pb.SnapshotRequest(), seconds), None),
    }
    if running:
        machine = numbers.choices(running, [1 if machine.is_settled else 5 for machine in running])[0]
        with Api(machine.endpoint) as api:
            for what, request in requests.items():
                with suppress(grpc.RpcError):
                    if (response := request(api)) is not None:
                        state = "settled" if machine.is_settled else "joining"
                        raise Wrong("leak", f"the {state} member {machine} grants {what} without a login: {str(response)[:200]!r}")
    world.sleep(0.3)
