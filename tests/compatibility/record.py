#!/usr/bin/python3
"""Records samples of all that the released build in KVD_BIN_DIR stores. Usage: record.py COMMIT"""

import json
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

from api import Api, rpc_pb2
from cluster import Cluster
from content import COMPACTED, content
from interface import run


def store(server):
    def do(lines):
        for line in lines.split("; "):
            run(line, server).check_returncode()

    stored = server.directory / "stored"
    stored.mkdir()
    do("kvctl put a 1; kvctl put gone 1; kvctl put a 2; kvctl incr counter; kvctl snapshot save stored/base")
    do("kvctl user add root:r; kvctl user grant-role root root; kvctl user add alice:secret; kvctl role add reader")
    do(f"kvctl role grant-permission reader read a --prefix; kvctl user grant-role alice reader; kvctl compaction {COMPACTED}")
    server.terminate()  # a part of the data is then in tables
    server.start().wait_healthy()
    with Api(server.endpoint) as api:
        api.lease.LeaseGrant(rpc_pb2.LeaseGrantRequest(ID=7, TTL=86400))
        api.put(b"leased", b"", lease=7)
        api.put(b"\0\xffbinary", bytes(range(256)) * 300)
    do("kvctl del gone; kvctl cas a 2 3; kvctl lease grant 86400; kvctl snapshot save stored/backup.kvd")
    (stored / "content.json").write_text(json.dumps(content(server)))
    (stored / "export").write_text(run("kvctl export", server).stdout)
    do("kvctl snapshot save --format etcd stored/backup.etcd; kvwal archive data --to stored/archive")
    server.kill()
    shutil.copytree(server.data_dir, stored / "killed")
    server.start().wait_healthy().terminate()
    shutil.copytree(server.data_dir, stored / "stopped")
    return stored


def main(commit):
    target = Path(__file__).resolve().parent / "releases" / commit
    with Cluster("kvd", 1, flags=("--data-dir=data",)) as cluster:
        subprocess.run(["tar", "-cJf", target.with_suffix(".tar.xz"), "--numeric-owner", "-C", store(cluster.servers[0]), "."],
                       check=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
