"""Runs the same script of steps against etcd and against kvd, and compares the transcripts."""

import sys
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import etcd3_clients  # noqa: E402
import testenv  # noqa: E402
from api import Api  # noqa: E402
from cluster import Cluster  # noqa: E402
from server import flags_for_users  # noqa: E402
from transcript import Transcript, report  # noqa: E402


def replacement_names(cluster: Cluster, asked) -> dict:
    """Returns the ids of this cluster, each with the name that replaces it in a transcript."""
    roles = {cluster.leader(): "LEADER", asked: "ASKED"}
    names = {}
    for server in cluster.servers:
        with Api(server.endpoint) as api:
            header = api.status(timeout=30).header
        names |= dict.fromkeys(decimal_and_hexadecimal(header.cluster_id), "CLUSTER")
        names |= dict.fromkeys(decimal_and_hexadecimal(header.member_id), roles.get(server, "OTHER"))
    return names


def decimal_and_hexadecimal(number: int) -> list:
    """Returns an id in decimal, as python3-etcd3 and JSON print it, and in hexadecimal, as etcdctl prints it."""
    return [str(number), f"{number:x}"]


class Run:
    """Runs `script(transcript, server, cluster)` against a cluster of one kind and size."""

    def __init__(self, kind: str, size: int, script):
        self.kind, self.size, self.script = kind, size, script
        self.transcript = None
        self.failure = None

    def go(self, cluster: Cluster) -> None:
        try:
            # With three members the requests go to a follower, which must respond as the leader would.
            server = cluster.servers[0] if self.size == 1 else cluster.follower()
            self.transcript = Transcript(f"{self.kind} x{self.size}", replacement_names(cluster, server))
            self.script(self.transcript, server, cluster)
        except BaseException as error:  # raised again by the main thread
            self.failure = error
        if "--print" in sys.argv and self.kind == "etcd" and self.transcript:
            for step in self.transcript.steps:
                print(step.title, *(f"  {source}: {text}" for source, text in step.seen), sep="\n")


def compare(size: int, script, allowed: list, flags: tuple, kinds=("etcd", "kvd"), environment: dict | None = None) -> bool:
    """Runs the script against both kinds of server at the same time. Returns whether they agree."""
    began = time.monotonic()
    allowed = [rule for rule in allowed if not rule.etcd or testenv.etcd_is(*rule.etcd)]
    runs = [Run(kind, size, script) for kind in kinds]
    first, second = (Cluster(kind, size, (*flags, *flags_for_users(kind)), environment) for kind in kinds)
    with first, second:
        threads = [threading.Thread(target=run.go, args=(c,)) for run, c in zip(runs, (first, second))]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        etcd3_clients.close_all()
        for run in runs:
            if run.failure:
                raise run.failure
        agree = report(runs[0].transcript, runs[1].transcript, allowed)
    print(f"{size} member(s): {time.monotonic() - began:.1f} s", flush=True)
    return agree


def main(script, allowed: list, flags: tuple = (), environment: dict | None = None) -> int:
    """Compares the servers with one and with three members. Returns the exit code.

    On the command line, `--against etcd` compares etcd with itself, which shows whether the script is deterministic. `--print`
    prints etcd's responses.
    """
    against = sys.argv[sys.argv.index("--against") + 1] if "--against" in sys.argv else "kvd"
    rules = allowed if against == "kvd" else []
    agree = [compare(size, script, rules, flags, ("etcd", against), environment) for size in (1, 3)]
    return 0 if all(agree) else 1
