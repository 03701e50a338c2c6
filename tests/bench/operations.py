#!/usr/bin/env python3
"""Takes three members with many real pods through a replacement, a killed leader, a backup and a restore.

Meanwhile, clients of etcd's Go library update pods at a fixed rate and keep 100 short leases alive, over mutual TLS. Each step prints a
row of a Markdown table. The run fails if a pod, an acknowledged write or a lease is lost, or if the hashes of the members and of the
restored copy differ. Logs and data then stay in TMPDIR, which needs about 1.2 GB for each GB of pods.
"""

import argparse
import json
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import growth
import objects
import real_pods
import testenv
from api import Api, rpc_pb2
from cluster import Cluster
from results import header, number, row
from server import Server, ServerFailed

COLUMNS = ("time, s", "peak memory of a member, MiB", "of the tool", "longest pause of writes, ms", "failed writes", "leases lost")
LOSSES = ("lost_writes", "lost_leases", "missing_objects", "missing_leased_keys")
COMPACTION_SECONDS = 10
POLL_SECONDS = 0.1


class Run:
    """The steps. `clients` is the process of clients/objects/survivor.go, and `patience` the seconds for each step."""

    def __init__(self, cluster: Cluster, clients: subprocess.Popen, patience: float):
        self.cluster, self.clients, self.patience = cluster, clients, patience
        self.voters = list(cluster.servers)
        self.totals: Counter = Counter()
        self.tool_mib = 0.0
        self.compacted, self.next_compaction = 0, 0.0
        self.report()

    def report(self) -> Counter:
        """Gives the clients the endpoints of the voters, and returns what they have noticed since the last call."""
        print(objects.tls_endpoints(self.voters), file=self.clients.stdin, flush=True)
        noticed = Counter(json.loads(self.clients.stdout.readline()))
        self.totals.update(noticed)
        return noticed

    @contextmanager
    def step(self, name: str) -> Iterator[None]:
        for server in self.cluster.running():
            objects.reset_peak(server)
        self.tool_mib, began = 0, time.monotonic()
        yield
        seconds, noticed = time.monotonic() - began, self.report()
        print(row(name, number(seconds), number(objects.peak_mib(self.cluster.running())), number(self.tool_mib) if self.tool_mib else "",
                  number(1000 * noticed["pause"]), noticed["failed"], noticed["lost_leases"]), flush=True)

    def wait(self, server: Server, is_ready: Callable[[], bool]) -> None:
        deadline = time.monotonic() + self.patience
        while not is_ready():
            if not server.is_running() or time.monotonic() > deadline:
                raise ServerFailed(f"{server.name} is not ready; exit status: {server.exit_status()}")
            time.sleep(POLL_SECONDS)

    def run_tool(self, name: str, *words: str | Path) -> None:
        """Samples the peak memory, because that of wait4() would include this process's."""
        deadline = time.monotonic() + self.patience
        with subprocess.Popen([testenv.binary(name), *words], stdout=subprocess.DEVNULL, env=testenv.environment()) as tool:
            while tool.poll() is None:
                with suppress(IndexError):  # it has just ended
                    self.tool_mib = int(Path(f"/proc/{tool.pid}/status").read_text().split("VmHWM:")[1].split()[0]) / 1024
                if time.monotonic() > deadline:
                    tool.kill()
                time.sleep(POLL_SECONDS)
        if tool.returncode:
            raise subprocess.CalledProcessError(tool.returncode, tool.args)

    def compact_if_due(self) -> None:
        if time.monotonic() >= self.next_compaction and (revision := growth.revision_of(self.voters[0]) - 1) > self.compacted:
            growth.kvctl(self.voters[0], "compaction", str(revision))
            self.compacted, self.next_compaction = revision, time.monotonic() + COMPACTION_SECONDS

    def add(self, name: str, *command: str) -> None:
        """Returns when the new member votes and serves."""
        new = growth.new_member(self.cluster, name)
        growth.kvctl(self.voters[0], "member", *command, name, "--peer-urls", growth.peer_url(new))
        self.cluster.servers.append(new.start())

        def votes() -> bool:
            self.compact_if_due()
            return new.is_healthy() and not new.metric("etcd_server_is_learner")

        self.wait(new, votes)
        growth.kvctl(new, "put", "newest-member", name)  # follows the end of the membership change in the log
        self.voters.append(new)

    def replace_follower(self, name: str) -> None:
        lost = self.cluster.follower()
        growth.destroy(lost)
        self.voters.remove(lost)
        self.add(name, "replace", lost.name)

    def kill_leader(self) -> None:
        """Restarts it at once, and returns when it has caught up."""
        killed = self.cluster.leader()
        revision = growth.revision_of(killed)
        killed.kill()
        self.wait(killed.start(), lambda: killed.is_healthy() and growth.revision_of(killed) > revision)

    def restore(self, backup: Path) -> Server:
        """Returns the only member of a new cluster, once it is healthy."""
        copy = growth.new_member(self.cluster, "restored")
        copy.initial_cluster = f"{copy.name}={growth.peer_url(copy)}"
        self.run_tool("kvsnap", "restore", backup, "--data-dir", copy.data_dir, "--name", copy.name, "--bump-revision=0",
                      "--initial-cluster", copy.initial_cluster, "--initial-advertise-peer-urls", growth.peer_url(copy))
        self.cluster.servers.append(copy.start())
        self.wait(copy, copy.is_healthy)
        return copy

    def hash_of(self, server: Server, revision: int) -> tuple[int, int]:
        with Api(server.endpoint) as api:
            api.range(b"any", timeout=self.patience)  # waits until it has the revision
            found = api.maintenance.HashKV(rpc_pb2.HashKVRequest(revision=revision), timeout=self.patience)
        return found.hash, found.compact_revision

    def all_steps(self) -> bool:
        """Returns whether nothing was lost. The backup comes last, so that one hash of each member checks all steps."""
        with self.step("add a second member"):
            self.add("n2", "add", "--promote")
        with self.step("add a third member"):
            self.add("n3", "add", "--promote")
        with self.step("replace a member that has lost its disk"):
            self.replace_follower("n4")
        with self.step("`kill -9` of the leader, until it has caught up"):
            self.kill_leader()
        backup = self.cluster.directory / "backup"
        with self.step("backup"), Api(self.cluster.leader().endpoint) as api:
            revision = api.range(b"any", timeout=self.patience).header.revision
            self.run_tool("kvctl", "--endpoints", api.endpoint, "snapshot", "save", backup)
        with self.step("restore, until the copy is healthy"):
            servers = [*self.voters, self.restore(backup)]
        with self.step("hash the three members and the copy"), ThreadPoolExecutor() as pool:
            hashes = dict(pool.map(lambda server: (server.name, self.hash_of(server, revision)), servers))
        agree = len(set(hashes.values())) == 1
        print(f"\nThe hashes {'agree' if agree else f'DIFFER at revision {revision}: {hashes}'}. A member has up to "
              f"{number(max(map(growth.megabytes_on_disk, self.voters)))} MB on disk, and the backup "
              f"{number(backup.stat().st_size / 1e6)} MB.", flush=True)
        self.totals.update(json.loads(self.clients.communicate(timeout=self.patience)[0]))
        print(f"Acknowledged updates: {self.totals['updates']:,};",
              "; ".join(f"{name.replace('_', ' ')}: {self.totals[name]}" for name in LOSSES) + ".")
        return agree and not any(self.totals[name] for name in LOSSES)


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--gigabytes", type=float, default=30, help="of the uncompressed pods (default: %(default)s)")
    parser.add_argument("--rate", type=int, default=100, help="updates per second (default: %(default)s)")
    parser.add_argument("--ttl", type=int, default=5, help="of the leases, in seconds (default: %(default)s)")
    parser.add_argument("--size", type=int, metavar="BYTES", help="generate values of this size, instead of pods, which need Kubernetes")
    options = parser.parse_args(arguments)
    load = {"size": options.size} if options.size else {"samples": real_pods.samples()}
    load["objects"] = int(options.gigabytes * 1e9 / (options.size or real_pods.mean_size()))
    with objects.cluster_of("kvd", 1, options) as cluster:
        print(header(f"{options.gigabytes:g} GB, {load['objects']:,} {'objects' if options.size else 'pods'}", *COLUMNS), flush=True)
        filled = objects.fill(cluster, batch=64, **load)
        print(row("fill one member", number(filled["seconds"]), number(objects.peak_mib(cluster.servers)), "", "", "", ""), flush=True)
        command = objects.command_line(cluster, "survive", rate=options.rate, ttl=options.ttl, **load)
        with (cluster.directory / "clients.log").open("w") as log, subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True) as clients:
            try:
                if not Run(cluster, clients, 120 + 20 * options.gigabytes).all_steps():
                    sys.exit("data or leases were lost")
            finally:
                clients.kill()
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
