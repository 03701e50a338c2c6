"""Changes of users, roles and permissions."""

import queue
import time
from contextlib import suppress

from api import grpc, rpc_pb2 as pb
from calls import write
from checkers.permissions import Account
from findings import Wrong
from machine import PASSWORD, ROOT
from schedule import operation
from user_api import UserApi
from watch_stream import Ended, WatchStream
from world import CALL_SECONDS, Skipped

ACCOUNTS = 3


def send(world, *requests) -> None:
    for request in requests:
        method = type(request).__name__.removesuffix("Request")
        getattr(world.some_member().api.auth, method if method == "AuthEnable" else method.removeprefix("Auth"))(request, CALL_SECONDS)


def permit(account: Account, key: bytes):
    return pb.AuthRoleGrantPermissionRequest(name=account.name, perm={"permType": "READWRITE", "key": key})


def create_user(name: str, password: str) -> tuple:
    return pb.AuthUserAddRequest(name=name, password=password), pb.AuthUserGrantRoleRequest(user=name, role=name)


def new_account(world) -> Account:
    account = Account(f"u{time.monotonic_ns():x}")
    send(world, pb.AuthRoleAddRequest(name=account.name), permit(account, account.own), *create_user(account.name, account.password))
    return account


def enable_logins(world) -> None:
    def has_effect(request) -> bool:
        try:
            send(world, request)
        except grpc.RpcError as error:
            if "already exists" not in error.details():
                raise
        return True

    for request in (pb.AuthRoleAddRequest(name=ROOT), *create_user(ROOT, PASSWORD), pb.AuthEnableRequest()):
        world.until(lambda request=request: has_effect(request), "authentication is enabled")
    for number in range(ACCOUNTS):
        world.accounts[number] = world.until(lambda: new_account(world), "a user is created")


@operation(every=0.7, needs=("logins",))
def change_user(world, numbers):
    """A change that has failed may take effect at any later time. Nothing is known about that user then, so it gets a successor."""
    number = numbers.randrange(ACCOUNTS)
    account = world.accounts[number]
    name, may = account.name, account.states[-1][1]
    if may is None:
        world.accounts[number] = new_account(world)
        raise Skipped("the last change has failed")
    revoke = pb.AuthRoleRevokePermissionRequest(role=name, key=account.shared.decode())
    toggle = (not may, [revoke if may else permit(account, account.shared)])
    then, requests = numbers.choice((
        toggle, toggle, toggle, toggle,
        (may, [pb.AuthUserChangePasswordRequest(name=name, password=account.password)]),  # the tokens become invalid
        (may, [pb.AuthUserRevokeRoleRequest(name=name, role=name), pb.AuthUserGrantRoleRequest(user=name, role=name)]),
        (may, [pb.AuthUserDeleteRequest(name=name), *create_user(name, account.password)]),
    ))
    account.states.append((time.monotonic(), None))
    send(world, *requests)
    account.states.append((time.monotonic(), then))


@operation(every=10, needs=("logins",))
def revoke_under_watch(world, numbers):
    """A user with an open watch loses its permission, and must not see what is written afterwards."""
    account, machine = new_account(world), world.some_member(numbers)
    with UserApi(machine.endpoint, account.name, account.password) as api, suppress(Ended, queue.Empty):
        api.range(account.own, CALL_SECONDS)
        with WatchStream(api.plain, (("token", api.token),)) as stream:
            stream.create(account.own)
            if stream.next(CALL_SECONDS).canceled:
                raise Skipped("the watch is refused")
            send(world, numbers.choice((pb.AuthRoleRevokePermissionRequest(role=account.name, key=account.own.decode()),
                                        pb.AuthUserRevokeRoleRequest(name=account.name, role=account.name),
                                        pb.AuthUserDeleteRequest(name=account.name))))
            write(world, world.some_member(numbers), {account.own: world.value(numbers)})
            if stream.next(CALL_SECONDS).events:
                raise Wrong("leak", f"{machine} sends an event to {account.name}, who has lost the permission for it")
