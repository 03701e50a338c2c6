#!/usr/bin/env python3
"""A member with a slow disk loses nothing in a crash, although it may have answered revisions that its files do not have yet.

Three members run under load, each on ext4 on the model of a block device. In each round, the disk of one becomes slow. At a random
moment, that member is killed, stopped, or loses its power, alone or with the others. It then starts with this build or with the last
release. 16 rounds have each combination once. The test needs root, FUSE and loop devices.
"""

import argparse
import itertools
import json
import os
import random
import re
import signal
import subprocess
import sys
import time
import zlib
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import mounts
import testenv
from api import Api, grpc, rpc_pb2
from block_devices import ClusterOnDisks
from clients import Clients, Write
from server import Server
from waiting import wait_until

KILL, POWER_CUT, POWER_CUT_OF_ALL, STOP = FAULTS = ("kill", "power cut", "power cut of all", "orderly stop")
DELAYS = (0.05, 0.2, 0.2, 0.4)  # seconds for each request to the slow disk
DELAYS_AT_START, SLOW_START_SECONDS = (0, 0.01), 1  # a slow start gives the clients more time to find a stale state
VALUE_BYTES = (200, 4000, 16000)  # the largest make the database flush and compact tables
SECONDS_TO_FAULT = (0.5, 4)
CRASHING_SECONDS, STOPPING_SECONDS = 0.5, 3  # the full load goes on for this long after the fault begins
PATIENCE_SECONDS = 60
REPAIR = re.compile(r"^.* event=(repair-|state-diverged).*$", re.MULTILINE)


class Round(NamedTuple):
    fault: str
    role: str  # of the slow member
    starts_release: bool
    delay: float
    delay_at_start: float
    value_bytes: int
    seconds: float
    compaction_share: float  # of these seconds, after which the history of the earlier rounds is compacted

    def __str__(self) -> str:
        return (f"{self.role} with {1000 * self.delay:.0f} ms more, values of {self.value_bytes:,} bytes, "
                f"{self.fault} after {self.seconds:.1f} s, start with {'the release' if self.starts_release else 'this build'}")


def rounds(numbers: random.Random) -> Iterator[Round]:
    """Any four rounds in a row have all faults."""
    variants = list(itertools.product(("follower", "leader"), (False, True)))
    while True:
        for variant_of_each_fault in zip(*(numbers.sample(variants, len(variants)) for _ in FAULTS), strict=True):
            for fault, variant in zip(FAULTS, variant_of_each_fault, strict=True):
                yield Round(fault, *variant, *map(numbers.choice, (DELAYS, DELAYS_AT_START, VALUE_BYTES)),
                            numbers.uniform(*SECONDS_TO_FAULT), numbers.random())


def run_tool(program: Path | str, *words: object):
    command = [str(word) for word in (program, *words, "-w", "json")]
    done = subprocess.run(command, capture_output=True, text=True, env=testenv.environment(), timeout=PATIENCE_SECONDS, check=False)
    assert done.returncode == 0, f"{' '.join(command)} has ended with {done.returncode}:\n{done.stdout[-2000:]}{done.stderr}"
    return json.loads(done.stdout)


def revisions_in_files(server: Server) -> tuple[int, int]:
    """Returns the revision up to which the files know that entries are committed, and the one that all entries of the log reach."""
    state = run_tool(testenv.binary("kvsnap"), "info", server.data_dir)
    later = run_tool(testenv.binary("kvwal"), "dump", server.data_dir, "--values=none", "--from", state["index"] + 1)
    return state["revision"], state["revision"] + sum(entry.get("op") == "put" for entry in later)


def member_id(server: Server) -> int:
    with Api(server.endpoint) as api:
        return api.status(PATIENCE_SECONDS).header.member_id


def hash_of(server: Server) -> tuple[int, int, int] | None:
    with Api(server.endpoint) as api, suppress(grpc.RpcError):
        found = api.maintenance.HashKV(rpc_pb2.HashKVRequest(), timeout=PATIENCE_SECONDS)
        return found.header.revision, found.compact_revision, found.hash
    return None


class Trial:
    def __init__(self, cluster: ClusterOnDisks, release: Path):
        self.cluster, self.release = cluster, release
        self.ids = [member_id(server) for server in cluster.servers]
        self.checked_revision = 1

    def play(self, plan: Round) -> tuple[int, int]:
        """Returns the number of acknowledged writes, and that of the revisions that the slow member had answered, but its files lack."""
        slow = self.cluster.leader(PATIENCE_SECONDS) if plan.role == "leader" else self.cluster.follower()
        victims = self.cluster.servers if plan.fault == POWER_CUT_OF_ALL else [slow]
        with Clients(self.cluster.servers, plan.value_bytes) as clients:
            wait_until(lambda: clients.acknowledged and all(clients.reads.values()), "all members serve", PATIENCE_SECONDS)
            self.cluster.disks[slow].delay(plan.delay)
            self.await_fault(plan, slow)
            clients.slow_down(STOPPING_SECONDS if plan.fault == STOP else CRASHING_SECONDS)
            self.strike(plan.fault, victims)
            self.cluster.disks[slow].delay(0)
            self.check_files(victims)
            committed, logged = revisions_in_files(slow)
            answered = clients.answered[slow]
            assert plan.fault != STOP or committed >= answered, f"{slow.name} has answered revision {answered}, but left only {committed}"
            self.cluster.disks[slow].delay(plan.delay_at_start)
            reads_before = dict(clients.reads)
            self.start(victims, plan.starts_release)
            time.sleep(SLOW_START_SECONDS)
            self.cluster.disks[slow].delay(0)
            self.await_reads(clients, reads_before)
        self.check_members()
        self.check_writes(slow, clients.acknowledged)
        if plan.starts_release:
            self.upgrade(victims)
        return len(clients.acknowledged), max(0, answered - logged)

    def await_fault(self, plan: Round, slow: Server) -> None:
        time.sleep(plan.seconds * plan.compaction_share)
        with Api(slow.endpoint) as api:
            compaction = api.kv.Compact.future(rpc_pb2.CompactionRequest(revision=self.checked_revision))
            time.sleep(plan.seconds * (1 - plan.compaction_share))
            compaction.cancel()

    def strike(self, fault: str, victims: list[Server]) -> None:
        assert self.cluster.running() == self.cluster.servers, "a member has ended by itself"
        if fault == KILL:
            victims[0].kill()
        elif fault == STOP:
            self.stop(victims[0])
        else:
            self.cluster.cut_power(victims)

    @staticmethod
    def stop(server: Server) -> None:
        server.wait_for_log("event=serving")  # during its start, a signal ends it at once
        status = server.terminate(PATIENCE_SECONDS)
        assert status == -signal.SIGTERM, f"{server.name} has ended with {status} after SIGTERM"
        server.wait_for_log("event=stopped")

    def check_files(self, victims: list[Server]) -> None:
        for server, programs, tool in itertools.product(victims, (testenv.bin_dir(), self.release), ("kvwal", "kvsnap")):
            verdict = run_tool(programs / tool, "verify", server.data_dir)
            assert verdict["ok"], f"{programs / tool} refuses the files of {server.name}: {verdict}"

    def start(self, servers: list[Server], is_release: bool) -> None:
        for server in servers:
            server.program = str(self.release / "kvd") if is_release else ""
            server.start()

    def await_reads(self, clients: Clients, before: dict[Server, int]) -> None:
        def serve() -> bool:
            assert self.cluster.running() == self.cluster.servers, "a member has not started"
            return all(clients.reads[server] > before[server] for server in before)

        wait_until(serve, "all members answer a linearizable read that is not stale", PATIENCE_SECONDS)

    def upgrade(self, servers: list[Server]) -> None:
        for server in servers:
            self.stop(server)
            self.start([server], is_release=False)
            server.wait_healthy(PATIENCE_SECONDS)

    def check_members(self) -> None:
        def agree() -> bool:
            hashes[:] = map(hash_of, self.cluster.servers)
            return all(hashes) and len(set(hashes)) == 1

        hashes: list = []
        wait_until(agree, lambda: f"equal revisions, compacted revisions and hashes: {hashes}", PATIENCE_SECONDS)
        for server in self.cluster.servers:
            repair = REPAIR.search(server.log())
            assert not repair, f"{server.name} has needed a repair: {repair[0]}"
        assert [member_id(server) for server in self.cluster.servers] == self.ids, "a member has another ID"

    def check_writes(self, server: Server, writes: list[Write]) -> None:
        """One member is enough, because the hashes are equal."""
        with Api(server.endpoint) as api:
            newest = api.range(b"none", PATIENCE_SECONDS).header.revision
            for write in writes:
                stored = api.range(write.key, revision=min(write.revision, newest), serializable=True).kvs
                found = [Write(one.key, one.mod_revision, zlib.crc32(one.value)) for one in stored]
                assert found == [write], f"the acknowledged {write} is lost: {server.name} has {found}"
        self.checked_revision = newest


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/dev test disks", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=16, help="(default: %(default)s)")
    parser.add_argument("--seed", type=int, default=random.randrange(1_000_000), help="repeats the rounds, but not their exact timing")
    parser.add_argument("--must-be-ahead", action="store_true", help="fail unless the slow member was ahead of its disk in some crash")
    parser.add_argument("--bin", type=Path, metavar="DIR", help="where kvd, kvsnap and kvwal are (default: build/release/bin)")
    parser.add_argument("--release", type=Path, metavar="DIR", default=os.environ.get("KVD_RELEASE_DIR"),
                        help="where those of the last release are (tools/dev builds them)")
    given = parser.parse_args()
    if given.rounds < 1:
        parser.error("--rounds must be at least 1")
    if not given.release or not all((given.release / name).exists() for name in ("kvd", "kvsnap", "kvwal")):
        parser.error("--release must name a directory with kvd, kvsnap and kvwal")
    if given.bin:
        os.environ["KVD_BIN_DIR"] = str(given.bin.resolve())
    mounts.enter_namespace()
    print(f"seed {given.seed}", flush=True)
    played, ahead = Counter(), Counter()
    with ClusterOnDisks("kvd", 3) as cluster:
        trial = Trial(cluster, given.release.resolve())
        for number, plan in enumerate(itertools.islice(rounds(random.Random(given.seed)), given.rounds), 1):
            print(f"round {number}: {plan}", flush=True)
            writes, revisions_ahead = trial.play(plan)
            print(f"  {writes:,} acknowledged writes; {revisions_ahead:,} revisions ahead of its disk", flush=True)
            played[plan.fault] += 1
            ahead[plan.fault] += revisions_ahead > 0
        trial.check_members()
    print(f"all checks have passed; the slow member was ahead of its disk in {ahead.total()} of {played.total()} rounds "
          f"({', '.join(f'{fault}: {ahead[fault]} of {count}' for fault, count in played.items())})")
    if given.must_be_ahead and not ahead.total():
        print("FAILED: --must-be-ahead: the files of the slow member had every revision that it had answered")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
