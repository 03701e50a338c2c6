"""The table `distance` of `tools/dev bench`: requests when the members are apart, and each client is close to its member."""

import queue
import statistics
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager

from api import Api, rpc_pb2, rpc_pb2_grpc
from capacity import delay_syncs
from cluster import Cluster
from load import VALUE_BYTES, Figure, repeated
from neighbours import FLAGS
from peer_network import PeerNetwork

# In seconds: the round trip between two members, and what is added to each sync.
CASES = {"100 ms apart": (0.1, 0), "2 ms apart, syncs of 2 ms": (0.002, 0.002)}
KEY, VALUE = b"key", b"x" * VALUE_BYTES
PUTS_PER_PAUSE = 6  # so that some are always on their way


def open_stream(stack: ExitStack, method: Callable, first: object) -> tuple[queue.SimpleQueue, Iterator]:
    """Returns the requests and the responses of a stream, after the response to its first request."""
    requests = queue.SimpleQueue()
    requests.put(first)
    responses = method(iter(requests.get, None))
    stack.callback(requests.put, None)
    stack.callback(responses.cancel)
    next(responses)
    return requests, responses


def renewal(stack: ExitStack, api: Api) -> Callable[[], object]:
    request = rpc_pb2.LeaseKeepAliveRequest(ID=api.lease.LeaseGrant(rpc_pb2.LeaseGrantRequest(TTL=600)).ID)
    requests, responses = open_stream(stack, api.lease.LeaseKeepAlive, request)
    return lambda: (requests.put(request), next(responses))


def event(stack: ExitStack, key: bytes, writer: Api, watcher: Api) -> Callable[[], object]:
    """From the start of a put until the watcher has its event."""
    create = rpc_pb2.WatchRequest(create_request=rpc_pb2.WatchCreateRequest(key=key))
    _, events = open_stream(stack, rpc_pb2_grpc.WatchStub(watcher.channel).Watch, create)
    puts = []  # a call is cancelled when its future is dropped
    return lambda: (puts.append(writer.kv.Put.future(rpc_pb2.PutRequest(key=key, value=VALUE))), next(events))


def actions(stack: ExitStack, leader: Api, follower: Api, other: Api) -> dict[str, Callable[[], object]]:
    found = {}
    for place, api in (("the leader", leader), ("a follower", follower)):
        found |= {f"put at {place}": lambda api=api: api.put(KEY, VALUE), f"get at {place}": lambda api=api: api.range(KEY),
                  f"renewal at {place}": renewal(stack, api)}
    return found | {"event at a follower, put at the leader": event(stack, b"first", leader, follower),
                    "event at a follower, put at the other": event(stack, b"second", other, follower)}


def median_seconds(action: Callable[[], object], pause: float, seconds: float) -> float:
    """The pause lets the messages of the previous request arrive."""
    taken, end = [], time.monotonic() + seconds
    while len(taken) < 3 or time.monotonic() < end:
        time.sleep(pause)
        began = time.monotonic()
        action()
        taken.append(time.monotonic() - began)
    return statistics.median(taken)


@contextmanager
def writing(api: Api, interval: float) -> Iterator[None]:
    """Starts a put at each interval, without waiting for the previous ones."""
    puts = []

    def write() -> None:
        time.sleep(interval)
        puts.append(api.kv.Put.future(rpc_pb2.PutRequest(key=KEY, value=VALUE)))

    with repeated(write):
        yield
    for put in puts:
        put.result()


def measure(kind: str, program: str, seconds: float, cases: Iterable[str]) -> Iterator[Figure]:
    for case in cases:
        round_trip, sync = CASES[case]
        cluster = Cluster(kind, 3, flags=FLAGS, program=program)
        if sync:
            delay_syncs(cluster, sync)
        with PeerNetwork(cluster) as network, cluster, ExitStack() as stack:
            leader = cluster.leader()
            for server in cluster.servers:
                network.outgoing[server].delay = round_trip / 2
            apis = [stack.enter_context(Api(one.endpoint)) for one in sorted(cluster.servers, key=lambda one: one is not leader)]
            pause = 1.2 * round_trip + 4 * sync
            times = {name: median_seconds(action, pause, seconds / 3) for name, action in actions(stack, *apis).items()}
            for place, writer in zip(("the leader", "the same", "the other"), apis, strict=True):
                with writing(writer, pause / PUTS_PER_PAUSE):
                    times[f"renewal at a follower, puts at {place}"] = median_seconds(renewal(stack, apis[1]), pause, seconds)
            for name, taken in times.items():
                # The proxies and the syncs take a large share of a short round trip.
                yield Figure(f"{case}: {name}", *((1000 * taken, "ms") if sync else (taken / round_trip, "round trips")))
            if cluster.leader() is not leader:
                raise AssertionError("the leader has changed during the measurement")
