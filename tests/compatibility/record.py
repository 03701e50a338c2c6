#!/usr/bin/env python3
"""Records samples of all that the released build in KVD_BIN_DIR stores. Usage: unshare --net record.py COMMIT"""

import json
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import loopback
from api import Api, rpc_pb2
from cluster import Cluster
from content import COMPACTED, content, members, run
from nodes import Nodes
from ports import free_port

RELEASES = Path(__file__).resolve().parent / "releases"


def do(lines, server):
    for line in lines.split("; "):
        run(line, server).check_returncode()


def write_first_part(server):
    do("kvctl put a 1; kvctl put gone 1; kvctl put a 2; kvctl incr counter; kvctl snapshot save base", server)
    do("kvctl user add root:r; kvctl user grant-role root root; kvctl user add alice:secret; kvctl role add reader", server)
    do(f"kvctl role grant-permission reader read a --prefix; kvctl user grant-role alice reader; kvctl compaction {COMPACTED}", server)
    server.terminate()  # a part of the data is then in tables
    server.start().wait_healthy()


def write_second_part(server):
    with Api(server.endpoint) as api:
        api.lease.LeaseGrant(rpc_pb2.LeaseGrantRequest(ID=7, TTL=86400))
        api.put(b"leased", b"", lease=7)
        api.put(b"\0\xffbinary", bytes(range(256)) * 300)
    do("kvctl del gone; kvctl cas a 2 3; kvctl lease grant 86400", server)


def pack(name, directory, *paths):
    subprocess.run(["tar", "-cJf", RELEASES / f"{name}.tar.xz", "--numeric-owner", "-C", directory, *paths], check=True)


def record_member(commit):
    with Cluster("kvd", 1, flags=("--data-dir=data",)) as cluster:
        server = cluster.servers[0]
        write_first_part(server)
        write_second_part(server)
        do("kvctl snapshot save backup.kvd; kvctl snapshot save --format etcd backup.etcd; kvwal archive data --to archive", server)
        (server.directory / "content.json").write_text(json.dumps(content(server)))
        (server.directory / "export").write_text(run("kvctl export", server).stdout)
        server.kill()
        shutil.copytree(server.data_dir, server.directory / "killed")
        server.start().wait_healthy().terminate()
        shutil.copytree(server.data_dir, server.directory / "stopped")
        pack(commit, server.directory, "base", "backup.kvd", "backup.etcd", "archive", "content.json", "export", "killed", "stopped")


def cluster_on_fixed_ports():
    cluster = Cluster("kvd", 3)
    for number, server in enumerate(cluster.servers, 1):
        server.client_port, server.peer_port = 2379 + 100 * number, 2380 + 100 * number
        server.initial_cluster = "n1=http://127.0.0.1:2480,n2=http://127.0.0.1:2580,n3=http://127.0.0.1:2680"
    return cluster


def record_cluster(commit):
    """The third member is stopped first and lacks the last writes, and the second is killed."""
    with cluster_on_fixed_ports() as cluster:
        first, second, third = cluster.servers
        write_first_part(first)
        third.terminate()
        first.wait_healthy()
        write_second_part(first)
        (cluster.directory / "content.json").write_text(json.dumps([content(first), members(first)]))
        second.kill()
        first.terminate()
        pack(f"{commit}-cluster", cluster.directory, "content.json", "n1/data", "n2/data", "n3/data")


def record_nodes(commit):
    """Node 4 replaces node 3 of a program on raft::Node, and then all are killed."""
    with tempfile.TemporaryDirectory() as directory, Nodes(Path(directory), 3) as nodes:
        nodes.start(1, 2, 3)
        for text in ("a", "ab", "abc"):
            nodes.expect(1, f"put {text[-1]}", text)
        nodes.ports.append(str(free_port()))
        nodes.expect(1, f"add 4:{nodes.ports[3]}")
        nodes.start(4)
        nodes.expect(1, "voters -", "4")
        nodes.expect(1, "remove 3")
        nodes.expect(1, "voters -", "3")
        nodes.stop(3)
        for text in ("abcd", "abcde", "abcdef"):
            nodes.expect(4, f"put {text[-1]}", text)
        for node in (1, 2, 4):
            nodes.expect(node, "get -", "abcdef")
        nodes.stop(1, 2, 4)
        pack(f"{commit}-nodes", directory, "1", "2", "4")


if __name__ == "__main__":
    loopback.bring_up()
    record_member(sys.argv[1])
    record_cluster(sys.argv[1])
    record_nodes(sys.argv[1])
