#!/usr/bin/env python3
"""Sends the same random requests to kvd and to Debian's etcd: all responses, events and hashes must be equal.

Usage: random_test.py [--seeds N] [--first N] [--over grpc|json] [--members N] runs N seeds.
random_test.py --seed N [--trace] repeats one of them.
"""

import argparse
import random
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

from etcd3.etcdrpc import rpc_pb2 as pb  # noqa: E402

import testenv  # noqa: E402
from api import Api  # noqa: E402
from cluster import Cluster  # noqa: E402
from random_recipes import RandomRecipes  # noqa: E402
from random_requests import LEASES, RequestGenerator  # noqa: E402
from random_clients import METHODS, GrpcClient, JsonClient, one_line  # noqa: E402
from random_watches import Difference, ChangeLog, WatchStreamPair  # noqa: E402

KINDS = ("etcd", "kvd")
FRESH_EVERY = 50  # seeds divisible by this begin with new servers, on which nothing was compacted
LARGE_EVERY = 40  # seeds divisible by this have values so large that responses are split
LARGE_VALUE = 120_000
STEPS = 60


def avoid_differences_of_3_7(request) -> None:
    """Changes a request that etcd 3.7 answers differently from older ones and kvd (man/guides/differences-from-etcd.md)."""
    if isinstance(request, pb.RangeRequest) and request.sort_target != pb.RangeRequest.VALUE:
        request.keys_only = False  # 3.7 omits the leases
    elif isinstance(request, pb.PutRequest) and request.ignore_value and not request.ignore_lease:
        request.lease = 0  # if both are missing, 3.7 reports the lease, and not the key
    elif isinstance(request, pb.TxnRequest):
        for op in (*request.success, *request.failure):
            if kind := op.WhichOneof("request"):
                avoid_differences_of_3_7(getattr(op, kind))


class SeedRun:
    """Runs one seed against both servers."""

    def __init__(self, seed: int, over: str, servers: dict, trace: bool):
        self.random, self.trace, self.titles = random.Random(seed), trace, []
        self.requests = RequestGenerator(self.random, LARGE_VALUE if seed % LARGE_EVERY == 0 else 40)
        self.apis = {kind: Api(server.endpoint) for kind, server in servers.items()}
        self.grpc = {kind: GrpcClient(server) for kind, server in servers.items()}
        self.sides = self.grpc if over == "grpc" else {
            kind: JsonClient(server, ("/v3",) if kind == "etcd" else ("/v3", "/v3beta", "/v3alpha"), random.Random(seed))
            for kind, server in servers.items()
        }
        self.channels = {kind: api.channel for kind, api in self.apis.items()}
        self.recipes = RandomRecipes(self.grpc, self.random)
        self.streams = []
        self.earlier_compactions = set()

    def run(self, is_fresh: bool) -> None:
        try:
            self._begin(is_fresh)
            for _ in range(STEPS):
                self._step()
            self._end()
        finally:
            for one in (*self.streams, *([self.log] if hasattr(self, "log") else []), *self.sides.values(),
                        *self.grpc.values()):
                one.close()
            for api in self.apis.values():
                api.channel.close()

    def _begin(self, is_fresh: bool) -> None:
        # Every seed begins with no keys and a compacted history, whatever ran before, so that it can be repeated alone.
        if not is_fresh:
            for _ in range(5):  # so that requests for earlier revisions do not depend on the seeds before
                self._send_to_both(pb.PutRequest(key=b"a"))
            self._send_to_both(pb.DeleteRangeRequest(key=b"\0", range_end=b"\0"))
            self._send_to_both(pb.PutRequest(key=b"a"))
            self._send_to_both(pb.CompactionRequest(revision=self.requests.now, physical=True))
            self._send_to_both(pb.DeleteRangeRequest(key=b"a"))
        self.requests.base = self.requests.now
        self.requests.compacted = -1 if is_fresh else self.requests.now - 1
        self.log = ChangeLog(self.channels, max(1, self.requests.compacted))
        self.streams = [WatchStreamPair(self.channels, self.log) for _ in range(2)]

    def _record_step(self, title: str) -> None:
        self.titles.append(title)
        if self.trace:
            print(f"{len(self.titles):4} {title}", flush=True)

    def _send_to_both(self, request):
        """Sends a request to both servers. Returns the response, or raises Difference if they differ."""
        title = f"{type(request).__name__} {one_line(request)}"
        self._record_step(title[:2000])
        if testenv.etcd_is("3.7"):
            avoid_differences_of_3_7(request)
        sides = self.sides if METHODS[type(request)].gateway else self.grpc
        begun = {kind: side.begin(request) for kind, side in sides.items()}
        return self._compare(title, {kind: side.finish(begun[kind]) for kind, side in sides.items()})

    def _compare(self, title: str, seen: dict):
        texts = {kind: one.text for kind, one in seen.items()}
        if texts["etcd"] != texts["kvd"]:
            raise Difference(f"{title}:\n  etcd {texts['etcd']}\n  kvd  {texts['kvd']}")
        if self.trace:
            print(f"       {texts['kvd'][:500]}", flush=True)
        self.requests.now = max(self.requests.now, seen["etcd"].revision)
        return seen["kvd"].message

    def _step(self) -> None:
        requests, kind = self.requests, self.random.random()
        if kind < 0.22:
            self._send_to_both(requests.range())
        elif kind < 0.42:
            self._send_to_both(requests.put())
        elif kind < 0.5:
            if not self.recipes.waiting:  # it could delete the keys of requests that wait
                self._send_to_both(requests.delete())
        elif kind < 0.66:
            if not self.recipes.waiting:
                self._send_to_both(requests.txn())
        elif kind < 0.69:
            self._compact()
        elif kind < 0.79:
            self._lease()
        elif kind < 0.81:
            self._hash()
        elif kind < 0.94:
            self._watch()
        else:
            self._record_step(self.recipes.step(self.random.choice(LEASES)))
            self._catch_up()
        self.recipes.settle()
        if self.recipes.waiting:
            self._catch_up()

    def _catch_up(self) -> None:
        """Reads the current revision, because locks and elections write keys, too."""
        self._send_to_both(pb.RangeRequest(key=b"~", range_end=b"\x7f", sort_order=1, sort_target=2))

    def _hash(self) -> None:
        request = self.requests.hash()
        # Since 3.5, etcd remembers the hashes of its last compactions. kvd answers that their revisions are compacted.
        if testenv.etcd_is("3.4") or request.revision <= 0 or request.revision not in self.earlier_compactions:
            self._send_to_both(request)

    def _lease(self) -> None:
        kind, lease = self.random.random(), self.requests.any_lease()
        if kind < 0.4:
            self._send_to_both(self.requests.grant())
        elif kind < 0.6:
            self._send_to_both(pb.LeaseRevokeRequest(ID=lease))
        elif kind < 0.75:
            self._send_to_both(pb.LeaseTimeToLiveRequest(ID=lease, keys=self.random.random() < 0.7))
        elif kind < 0.85:
            self._send_to_both(pb.LeaseLeasesRequest())
        else:
            self._record_step(f"keep-alive {lease}")
            seen = {side: self.sides[side].keep_alive(lease) for side in KINDS}
            if seen["etcd"] != seen["kvd"]:
                raise Difference(f"keep-alive {lease}:\n  etcd {seen['etcd']}\n  kvd  {seen['kvd']}")

    def _watch(self) -> None:
        streams, kind = self.random.choice(self.streams), self.random.random()
        if kind < 0.7:
            self._record_step(streams.create(self.requests))
        elif kind < 0.85:
            self._check()
            self._record_step(streams.cancel(self.random))
        else:
            streams.ask_progress()

    def _compact(self) -> None:
        # The compaction would end watches that etcd has not caught up yet, also those that it uses for waiting locks.
        if self.recipes.waiting:
            return
        self._check()
        request = self.requests.compaction()
        request.revision = min(request.revision, *(streams.lowest_pending_start() for streams in self.streams))
        # These versions of etcd would lose the key, and crash when it is read.
        if testenv.etcd_is("3.5.16", "3.7.4", "3.7.5") and self.log.recreates_a_key(request.revision):
            return
        if self._send_to_both(request) is not None:
            self.earlier_compactions.add(self.requests.compacted)
            self.requests.compacted = max(self.requests.compacted, request.revision)

    def _check(self) -> None:
        self._record_step("all watches have received their events")
        self.log.follow(self.requests.now, self.requests.compacted)
        for streams in self.streams:
            streams.check(self.requests.compacted)

    def _end(self) -> None:
        for lease in LEASES:
            self._send_to_both(pb.LeaseRevokeRequest(ID=lease))
            self.recipes.settle()
        if self.recipes.waiting:
            raise Difference(f"{self.recipes.waiting[0].title} still waits, and nobody is before it")
        self._catch_up()
        self._send_to_both(pb.RangeRequest(key=b"\0", range_end=b"\0"))
        self._send_to_both(pb.HashKVRequest())
        self._check()


class Clusters:
    """One etcd, and a kvd cluster with this number of members.

    With several members, the requests go to a follower. Some seeds begin with new clusters.
    """

    def __init__(self, members: int):
        self.clusters, self.members = [], members

    def __enter__(self) -> "Clusters":
        return self

    def __exit__(self, *error) -> None:
        for cluster in self.clusters:
            cluster.__exit__(*error)
        self.clusters = []

    def begin(self) -> dict:
        self.__exit__(None, None, None)
        for kind, size in zip(KINDS, (1, self.members)):
            self.clusters.append(Cluster(kind, size, (f"--max-request-bytes={2 * LARGE_VALUE}",)))
            self.clusters[-1].start()
        etcd, kvd = self.clusters
        return {"etcd": etcd.servers[0], "kvd": kvd.servers[0] if self.members == 1 else kvd.follower()}


def run_seed(seed: int, options, servers: dict, is_fresh: bool) -> bool:
    one = SeedRun(seed, options.over, servers, options.trace)
    try:
        one.run(is_fresh)
        return True
    except Exception as error:  # any exception means that the seed has failed
        last = "\n".join(f"  {number:3} {title[:300]}" for number, title in list(enumerate(one.titles, 1))[-12:])
        print(f"seed {seed} over {options.over}: {type(error).__name__}: {error}\nthe last steps:\n{last}", flush=True)
        for server in servers.values():
            if not server.is_running():
                print(f"{server.kind} has ended:\n{server.log_tail()}", flush=True)
        if not isinstance(error, Difference):
            import traceback

            traceback.print_exc()
    return False


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--seeds", type=int, default=60, help="how many")
    parser.add_argument("--first", type=int, default=1, help="the first one")
    parser.add_argument("--seed", type=int, help="only this one")
    parser.add_argument("--members", type=int, default=1, help="of kvd")
    parser.add_argument("--over", choices=("grpc", "json"), default="grpc")
    parser.add_argument("--trace", action="store_true", help="print every step")
    options = parser.parse_args()
    seeds = [options.seed] if options.seed is not None else range(options.first, options.first + options.seeds)
    began, failed = time.monotonic(), []
    with Clusters(options.members) as clusters:
        servers, is_clean = clusters.begin(), True
        for seed in seeds:
            is_fresh = seed % FRESH_EVERY == 0
            if is_fresh and not is_clean:
                servers = clusters.begin()
            is_clean = False
            if not run_seed(seed, options, servers, is_fresh):
                failed.append(seed)
                servers, is_clean = clusters.begin(), True
    print(f"{len(seeds)} seeds over {options.over}, {len(failed)} failed {failed}; {time.monotonic() - began:.1f} s")
    if failed:
        print(f"again: {Path(__file__).name} --over {options.over} --trace --seed {failed[0]}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
