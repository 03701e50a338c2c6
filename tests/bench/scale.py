"""The table `scale` of `tools/dev bench`: whether an operation costs more with ten times as many keys, versions or leases.

Each figure is the processor time of one member for one call, or for one of the keys, versions or leases that a call concerns.
"""

from collections.abc import Callable, Iterator

import objects
import wire
from api import Api, identity, rpc_pb2 as pb
from cluster import Cluster
from fairness import wait_until_idle
from load import Figure, cpu_seconds
from raw_grpc import WATCH, Client, create_watch
from server import Server

CALLS = 10_000  # of each small request
AT_ONCE = 1000  # calls, or puts of a transaction
SECONDS = 600  # the limit of each operation
VALUE = b"v" * 100
PREFIX, PREFIX_END = b"k/", b"k0"
LEASE = 1


def key_of(number: int) -> bytes:
    return PREFIX + b"%014d" % number


def put(key: bytes, lease: int = 0, prev_kv: bool = False) -> bytes:
    return pb.PutRequest(key=key, value=VALUE, lease=lease, prev_kv=prev_kv).SerializeToString()


def grant(lease: int) -> bytes:
    return wire.int_field(1, 3600) + wire.int_field(2, lease)


class User:
    """Makes calls without a login, or as a user who has permissions for PREFIX only."""

    def __init__(self, server: Server, api: Api):
        self.server, self.api, self.metadata = server, api, ()

    def enable_authentication(self) -> None:
        auth = self.api.auth
        for name in ("root", "user"):
            auth.UserAdd(pb.AuthUserAddRequest(name=name, password=name))
            auth.RoleAdd(pb.AuthRoleAddRequest(name=name))
            auth.UserGrantRole(pb.AuthUserGrantRoleRequest(user=name, role=name))
        permission = {"permType": "READWRITE", "key": PREFIX, "range_end": PREFIX_END}
        auth.RoleGrantPermission(pb.AuthRoleGrantPermissionRequest(name="user", perm=permission))
        auth.AuthEnable(pb.AuthEnableRequest())
        self.metadata = (("token", auth.Authenticate(pb.AuthenticateRequest(name="user", password="user")).token),)

    def call(self, method: str, request: bytes) -> bytes:
        return self.api.raw(f"/etcdserverpb.{method}", request, SECONDS, self.metadata)

    def call_all(self, method: str, requests: list) -> None:
        responses = []
        client = Client(self.server.client_port, lambda *_: responses.append(None))
        for first in range(0, len(requests), AT_ONCE):
            batch = requests[first : first + AT_ONCE]
            client.call_many(f"/etcdserverpb.{method}", batch, **dict(self.metadata))
            while len(client.ended_streams) < first + len(batch):
                assert client.read(), "the server has closed the connection"
        client.close()
        assert len(responses) == len(requests), f"calls of {method} have failed"

    def renew(self, leases: list) -> None:
        responses = []
        client = Client(self.server.client_port, lambda *_: responses.append(None))
        client.call("/etcdserverpb.Lease/LeaseKeepAlive", *(wire.int_field(1, lease) for lease in leases), **dict(self.metadata))
        while not client.ended_streams:
            assert client.read(), "the server has closed the connection"
        client.close()
        assert len(responses) == len(leases), "renewals have failed"

    def watch(self, start: int = 0) -> Iterator[bytes]:
        call = self.api.channel.stream_stream(WATCH, identity, identity)
        responses = call(iter([create_watch(PREFIX, PREFIX_END, start, prev_kv=True)]), SECONDS, self.metadata)
        next(responses)
        return responses

    def put_keys(self, count: int, lease: int = 0) -> None:
        for first in range(0, count, AT_ONCE):
            puts = (wire.bytes_field(2, wire.bytes_field(2, put(key_of(number), lease))) for number in range(first, first + AT_ONCE))
            self.call("KV/Txn", b"".join(puts))

    def cost(self, name: str, count: int, work: Callable[[], object]) -> tuple:
        wait_until_idle(self.server)
        before = cpu_seconds([self.server])
        work()
        wait_until_idle(self.server)
        return name, 1e6 * (cpu_seconds([self.server]) - before) / count, "us"

    def cost_of_calls(self, name: str, method: str, requests: list) -> tuple:
        return self.cost(name, len(requests), lambda: self.call_all(method, requests))

    def cost_of_start(self, count: int) -> tuple:
        self.server.kill()
        objects.seconds_to_start(self.server)
        return "start after a crash", 1e6 * cpu_seconds([self.server]) / count, "us"

    def costs_of_deletion(self, name: str, count: int, method: str, request: bytes, is_watched: bool) -> Iterator[tuple]:
        events = self.watch() if is_watched else iter([b""])
        before = objects.reset_peak(self.server)
        yield self.cost(name, count, lambda: (self.call(method, request), next(events)))
        yield f"{name}: memory", (objects.peak_mib([self.server]) - before) * (1 << 20) / count, "B"


def spread(count: int) -> range:
    return range(0, count, max(1, count // CALLS))


def keys(user: User, count: int) -> Iterator[tuple]:
    """All keys have the same lease, so that its permissions are those of all keys."""
    user.call("Lease/LeaseGrant", grant(LEASE))
    user.put_keys(count, LEASE)
    yield user.cost_of_calls("put", "KV/Put", [put(key_of(number), LEASE) for number in spread(count)])
    yield user.cost("renewal", CALLS, lambda: user.renew([LEASE] * CALLS))
    yield from user.costs_of_deletion("revocation", count, "Lease/LeaseRevoke", wire.int_field(1, LEASE), is_watched=False)
    user.put_keys(count)
    delete = pb.DeleteRangeRequest(key=PREFIX, range_end=PREFIX_END, prev_kv=True).SerializeToString()
    yield from user.costs_of_deletion("watched delete", count, "KV/DeleteRange", delete, is_watched=True)
    yield user.cost_of_start(count)


def versions(user: User, count: int) -> Iterator[tuple]:
    key = key_of(0)
    user.call_all("KV/Put", [put(key)] * count)
    reads = [pb.RangeRequest(key=key, revision=2 + number).SerializeToString() for number in spread(count)]
    yield user.cost_of_calls("read of an old one", "KV/Range", reads)

    def replay() -> None:
        responses, events = user.watch(start=2), 0
        while events < count:
            events += sum(field == 11 for field, _ in wire.decode(next(responses)))

    yield user.cost("replay by a watch", count, replay)
    yield user.cost_of_calls("put", "KV/Put", [put(key, prev_kv=True)] * CALLS)
    yield user.cost_of_start(count)


def leases(user: User, count: int) -> Iterator[tuple]:
    user.call_all("Lease/LeaseGrant", [grant(1 + number) for number in range(count)])
    some = [1 + number for number in spread(count)]
    yield user.cost_of_calls("put", "KV/Put", [put(key_of(lease), lease) for lease in some])
    yield user.cost("renewal", len(some), lambda: user.renew(some))
    yield user.cost_of_calls("revocation", "Lease/LeaseRevoke", [wire.int_field(1, lease) for lease in some])
    yield user.cost_of_calls("grant", "Lease/LeaseGrant", [grant(lease) for lease in some])
    yield user.cost_of_start(count)


def measure(kind: str, settings) -> Iterator[Figure]:
    # The time limit of requests follows from the election timeout.
    flags = (f"--max-txn-ops={AT_ONCE}", f"--auth-token-ttl={SECONDS}", "--election-timeout=30000")
    for subject in (keys, versions, leases):
        for has_logins in (False, True):
            for count in (settings.keys // 10, settings.keys):
                with Cluster(kind, 1, flags, program=settings.etcd if kind == "etcd" else "") as cluster, Api(cluster.endpoints) as api:
                    user = User(cluster.servers[0], api)
                    if has_logins:
                        user.enable_authentication()
                    for name, value, unit in subject(user, count):
                        yield Figure(f"{subject.__name__}{', login' * has_logins}: {name}", value, unit, count)
