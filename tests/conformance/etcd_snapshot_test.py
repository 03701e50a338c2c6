#!/usr/bin/env python3
"""Snapshots and data directories of etcd become clusters of kvd, and snapshots of kvd become clusters of etcd.

Random requests create the state. After each move, the keys with all their revisions, leases, users and roles are the same.
"""

import json
import random
import shutil
import subprocess
import sys
import tempfile
import threading
import unittest
import urllib.request
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import grpc  # noqa: E402
from etcd3.etcdrpc import rpc_pb2 as pb  # noqa: E402

import testenv  # noqa: E402
from api import Api  # noqa: E402
from cluster import Cluster  # noqa: E402
from ports import free_port  # noqa: E402
from random_clients import METHODS  # noqa: E402
from random_requests import LEASES, RequestGenerator  # noqa: E402
from server import Server, flags_for_users  # noqa: E402
from waiting import wait_until  # noqa: E402

OK, DATA, UNAVAILABLE = 0, 65, 69
EVERYTHING = {"key": b"\0", "range_end": b"\0"}
USERS = (("user", "add", "root:r"), ("user", "grant-role", "root", "root"), ("user", "add", "alice:secret"),
         ("role", "add", "reader"), ("role", "grant-permission", "reader", "readwrite", "a", "c"),
         ("role", "grant-permission", "reader", "read", "b", "--prefix"), ("role", "add", "empty"),
         ("user", "grant-role", "alice", "reader"), ("user", "add", "nobody", "--no-password"))


def run(name: str, *arguments, code: int = OK, **environment) -> str:
    if name == "etcdctl" and arguments[:2] in (("snapshot", "status"), ("snapshot", "restore")) and testenv.etcd_is("3.7"):
        name = "etcdutl"
    program = testenv.tool(name, "etcd-client") if name.startswith("etcd") else testenv.binary(name)
    done = subprocess.run([program, *map(str, arguments)], capture_output=True, check=False, text=True,
                          env=testenv.environment(**environment), timeout=120 * testenv.time_scale())
    if done.returncode != code:
        raise AssertionError(f"{name} {arguments}: exit {done.returncode}, not {code}: {done.stdout}{done.stderr}")
    return done.stdout + done.stderr


def random_requests(endpoint: str, seed: int, count: int, at_end: bool = True) -> None:
    """Sends requests that change keys, leases and the compacted revision; some of them are invalid."""
    generator = RequestGenerator(random.Random(seed))
    makers = [generator.put] * 8 + [generator.txn] * 4 + [generator.delete, generator.grant, generator.compaction]
    with Api(endpoint) as api:
        for _ in range(count):
            generator.now = api.status().header.revision
            request = generator.random.choice(makers)()
            if isinstance(request, pb.CompactionRequest) and (generator.chance(0.7) or not at_end):
                continue
            method = METHODS[type(request)]
            call = api.channel.unary_unary(method.grpc, type(request).SerializeToString, method.response.FromString)
            try:
                call(request, timeout=20 * testenv.time_scale())
            except grpc.RpcError:
                continue
            if isinstance(request, pb.CompactionRequest):
                generator.compacted = request.revision


def state_of(api: Api) -> dict:
    """Returns everything that clients can read."""
    timeout = 20 * testenv.time_scale()
    found = api.range(timeout=timeout, **EVERYTHING)
    hashed = api.maintenance.HashKV(pb.HashKVRequest(), timeout=timeout)
    leases = {}
    for lease in LEASES:
        granted = api.lease.LeaseTimeToLive(pb.LeaseTimeToLiveRequest(ID=lease, keys=True), timeout=timeout)
        leases[lease] = (granted.grantedTTL, sorted(granted.keys))
    users = {name: list(api.auth.UserGet(pb.AuthUserGetRequest(name=name), timeout=timeout).roles)
             for name in api.auth.UserList(pb.AuthUserListRequest(), timeout=timeout).users}
    roles = {name: str(api.auth.RoleGet(pb.AuthRoleGetRequest(role=name), timeout=timeout).perm)
             for name in api.auth.RoleList(pb.AuthRoleListRequest(), timeout=timeout).roles}
    return {"revision": found.header.revision, "keys": [str(kv) for kv in found.kvs], "leases": leases, "users": users,
            "roles": roles, "hash": hashed.hash, "compacted": hashed.compact_revision}


def events_after(endpoint: str, revision: int, until: int) -> list:
    """Returns the changes from `revision` to `until`."""
    events = []
    with Api(endpoint) as api:
        create = pb.WatchRequest(create_request=pb.WatchCreateRequest(start_revision=revision, **EVERYTHING))
        responses = api.channel.stream_stream("/etcdserverpb.Watch/Watch", pb.WatchRequest.SerializeToString,
                                              pb.WatchResponse.FromString)(iter([create]), timeout=30 * testenv.time_scale())
        while not events or events[-1].kv.mod_revision < until:
            events += next(responses).events
        responses.cancel()
    return [str(event) for event in events]


class Client:
    """Writes numbers and watches them, at any server of a list, until the end of the `with` block."""

    def __init__(self, servers: list):
        self.endpoints = [server.endpoint for server in servers]
        self.stopped = threading.Event()
        self.written = {}  # number: revision
        self.watched = []  # (revision, number)
        self.threads = [threading.Thread(target=work) for work in (self.write, self.watch)]

    def __enter__(self) -> "Client":
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_) -> None:
        self.stopped.set()
        for thread in self.threads:
            thread.join()

    def each_endpoint(self):
        while not self.stopped.is_set():
            self.stopped.wait(0.02)
            for endpoint in self.endpoints:
                with Api(endpoint) as api:
                    yield api

    def write(self) -> None:
        number = 0
        for api in self.each_endpoint():
            try:
                while not self.stopped.is_set():
                    self.written[number] = api.put(b"number", b"%d" % number, timeout=1.0).header.revision
                    number += 1
            except grpc.RpcError:
                number += 1  # it may have been written

    def watch(self) -> None:
        revision = 2
        for api in self.each_endpoint():
            create = pb.WatchRequest(create_request=pb.WatchCreateRequest(start_revision=revision, key=b"number"))
            watch = api.channel.stream_stream("/etcdserverpb.Watch/Watch", pb.WatchRequest.SerializeToString,
                                              pb.WatchResponse.FromString)
            try:
                for response in watch(iter([create]), timeout=2.0):
                    for event in response.events:
                        self.watched.append((event.kv.mod_revision, int(event.kv.value)))
                        revision = event.kv.mod_revision + 1
                    if self.stopped.is_set():
                        break
            except grpc.RpcError:
                continue

    def wait_for_writes(self, count: int) -> None:
        """Waits until so many more numbers were written and watched."""
        until = len(self.written) + count
        wait_until(lambda: len(self.written) >= until and self.watched and self.watched[-1][1] >= max(self.written) - 1,
                   lambda: f"{len(self.written)} written, {len(self.watched)} watched", 60)


class Moves(unittest.TestCase):
    def setUp(self):
        self.directory = Path(tempfile.mkdtemp(prefix="kvd-etcd-"))
        self.addCleanup(shutil.rmtree, self.directory, True)
        self.file = self.directory / "snapshot.db"
        self.etcd = self.server("etcd", "old")

    def server(self, kind: str, name: str) -> Server:
        server = Server(kind=kind, name=name, directory=self.directory / name, client_port=free_port(),
                        peer_port=free_port(), flags=flags_for_users(kind))
        self.addCleanup(server.kill)
        return server

    def restore(self, tool: str, source, server: Server, *more) -> None:
        """Creates the data directory of a server. Both tools have the same options."""
        url = f"http://127.0.0.1:{server.peer_port}"
        command = ("kvsnap", "restore", source, "--bump-revision", "0") if tool == "kvsnap" else (
            "etcdctl", "snapshot", "restore", source)
        run(*command, "--data-dir", server.data_dir, "--name", server.name, "--initial-cluster", f"{server.name}={url}",
            "--initial-cluster-token", server.token, "--initial-advertise-peer-urls", url, *more)

    def save(self, server: Server, *more) -> None:
        run("etcdctl", "--endpoints", server.endpoint, *more, "snapshot", "save", self.file)

    def start(self, server: Server) -> Server:
        return server.start().wait_healthy(30)

    def add_users(self, server: Server, *more) -> None:
        for arguments in (*USERS, *more):
            run("etcdctl", "--endpoints", server.endpoint, *arguments)

    def state(self, server: Server) -> dict:
        with Api(server.endpoint) as api:
            return state_of(api)

    def test_random_states_move_from_etcd_to_kvd_and_back(self):
        for seed in range(1, 5):
            with self.subTest(seed=seed):
                first = self.start(self.server("etcd", f"first{seed}"))
                random_requests(first.endpoint, seed, 300)
                self.add_users(first)
                before = self.state(first)
                self.save(first)
                history = events_after(first.endpoint, max(before["compacted"] + 1, 2), before["revision"])
                first.kill()

                second = self.server("kvd", f"second{seed}")
                self.restore("kvsnap", self.file, second)
                self.start(second)
                self.assertEqual(self.state(second), before)
                self.assertEqual(events_after(second.endpoint, max(before["compacted"] + 1, 2), before["revision"]), history)
                random_requests(second.endpoint, seed + 100, 300)
                after = self.state(second)
                self.assertGreater(after["revision"], before["revision"])
                self.file.unlink()
                self.save(second)
                second.kill()

                run("etcdctl", "snapshot", "status", self.file)
                third = self.server("etcd", f"third{seed}")
                self.restore("etcdctl", self.file, third)
                self.start(third)
                self.assertEqual(self.state(third), after)
                random_requests(third.endpoint, seed + 200, 100)
                third.kill()

    def test_a_cluster_moves_while_clients_use_it(self):
        """With a snapshot, as man/guides/moving-from-etcd.md describes for other machines."""
        with Cluster("etcd", 3) as cluster:
            first = cluster.servers[0]
            new = Server(kind="kvd", name="a", directory=self.directory / "a", client_port=first.client_port,
                         peer_port=first.peer_port)
            self.addCleanup(new.kill)
            with Client(cluster.servers) as client:
                client.wait_for_writes(100)
                request = urllib.request.Request(f"http://{first.endpoint}/v3/maintenance/alarm",
                                                 b'{"action":"ACTIVATE","alarm":"CORRUPT"}')
                with urllib.request.urlopen(request, timeout=20 * testenv.time_scale()) as response:
                    self.assertIn(b"CORRUPT", response.read())
                self.save(first)
                for server in cluster.servers:
                    server.terminate()
                self.restore("kvsnap", self.file, new)
                self.start(new)
                client.wait_for_writes(100)
        self.assertEqual([revision for revision, _ in client.watched], list(range(2, len(client.watched) + 2)),
                         "each revision once, in order")
        watched = {number: revision for revision, number in client.watched}
        written = {number: revision for number, revision in client.written.items() if number <= max(watched)}
        self.assertEqual({number: watched.get(number) for number in written}, written, "no write is lost")

    def test_the_data_directory_of_a_stopped_etcd(self):
        self.start(self.etcd)
        random_requests(self.etcd.endpoint, 7, 200)
        self.add_users(self.etcd)
        before = self.state(self.etcd)
        run("kvsnap", "info", self.etcd.data_dir, code=UNAVAILABLE)
        self.etcd.terminate()
        files = {path: path.read_bytes() for path in self.etcd.data_dir.rglob("*") if path.is_file()}
        new = self.server("kvd", "new")
        self.restore("kvsnap", self.etcd.data_dir, new)
        self.assertEqual({path: path.read_bytes() for path in files}, files, "nothing was changed")
        self.start(new)
        self.assertEqual(self.state(new), before)

    def test_a_database_that_is_behind_its_log_is_refused(self):
        self.etcd.flags = ("--backend-batch-interval=1h",)  # how long after a put etcd writes its database
        self.start(self.etcd)
        random_requests(self.etcd.endpoint, 8, 50)
        for number in range(200):
            with Api(self.etcd.endpoint) as api:
                api.put(b"last", b"%d" % number)
        self.etcd.kill()
        self.assertFalse(b"last" in (self.etcd.data_dir / "member/snap/db").read_bytes(), "the database is behind")
        said = run("kvsnap", "info", self.etcd.data_dir, code=DATA)
        self.assertIn("etcdctl snapshot save", said)
        database, restored = self.etcd.data_dir / "member/snap/db", self.directory / "restored"
        self.assertIn("its database may lack", run("kvsnap", "restore", database, "--data-dir", restored, code=DATA))
        copy = shutil.copy(database, self.directory / "copy.db")
        self.assertIn("--skip-hash-check", run("kvsnap", "restore", copy, "--data-dir", restored, code=DATA))
        run("kvsnap", "restore", copy, "--data-dir", restored, "--skip-hash-check")
        self.start(self.etcd)
        self.save(self.etcd)  # makes etcd write its database, however it ends
        self.etcd.terminate()
        self.assertEqual(run("kvsnap", "get", self.etcd.data_dir, "last", "--print-value-only"), "199\n")

    def test_a_wrong_checksum_is_accepted_only_on_request(self):
        self.start(self.etcd)
        with Api(self.etcd.endpoint) as api:
            api.put(b"key", b"to-be-damaged")
        self.save(self.etcd)
        intact = self.file.read_bytes()
        damaged, bare, restored = (self.directory / name for name in ("damaged.db", "bare.db", "restored"))
        damaged.write_bytes(intact.replace(b"to-be-damaged", b"To-be-damaged"))
        self.assertIn("--skip-hash-check", run("kvsnap", "restore", damaged, "--data-dir", restored, code=DATA))
        run("kvctl", "snapshot", "status", damaged, code=DATA)
        run("kvsnap", "restore", damaged, "--data-dir", restored, "--skip-hash-check")
        self.assertEqual(run("kvsnap", "get", restored, "key", "--print-value-only"), "To-be-damaged\n")
        for content in (intact[:-1], intact[:-31], intact + b"\n", intact[:-33], intact[:len(intact) // 2]):
            damaged.write_bytes(content)
            self.assertIn("is truncated", run("kvsnap", "verify", damaged, code=DATA))
            self.assertIn("is truncated", run("kvsnap", "restore", damaged, "--data-dir", self.directory / "other", code=DATA))
            run("kvctl", "snapshot", "status", damaged, code=DATA)
        bare.write_bytes(intact[:-32])
        run("kvctl", "snapshot", "status", bare)
        bare.write_bytes(intact[:2 * 4096 + 512])
        run("kvctl", "snapshot", "status", bare, code=DATA)

    def test_authentication_stays_enabled(self):
        self.start(self.etcd)
        with Api(self.etcd.endpoint) as api:
            api.put(b"a", b"1")
            api.put(b"z", b"1")
        self.add_users(self.etcd, ("auth", "enable"))
        self.save(self.etcd, "--user", "root:r")
        for tool, kind in (("kvsnap", "kvd"), ("etcdctl", "etcd")):
            server = self.server(kind, f"new-{kind}")
            self.restore(tool, self.file, server)
            self.start(server)
            environment = {"ETCDCTL_ENDPOINTS": server.endpoint}
            self.assertIn("a\n1", run("etcdctl", "--user", "alice:secret", "get", "a", **environment))
            self.assertIn("permission denied", run("etcdctl", "--user", "alice:secret", "get", "z", code=1, **environment))
            self.assertIn("user name is empty", run("etcdctl", "get", "a", code=1, **environment))
            self.file.unlink()
            self.save(server, "--user", "root:r")

    def test_a_snapshot_is_consistent_while_clients_write(self):
        server = self.start(self.server("kvd", "busy"))
        with Api(server.endpoint) as api:
            for number in range(2000):
                api.put(b"%04d" % number, b"x" * 1000)
            # Each pair has the same value in a consistent state.
            calls = []
            stream = api.maintenance.Snapshot(pb.SnapshotRequest(), timeout=60 * testenv.time_scale())
            with open(self.file, "wb") as file:
                for number, message in enumerate(stream):
                    file.write(message.blob)
                    pair = [pb.RequestOp(request_put=pb.PutRequest(key=key, value=b"%d" % number)) for key in (b"l", b"r")]
                    calls.append(api.kv.Txn(pb.TxnRequest(success=pair), timeout=20 * testenv.time_scale()))
        self.assertGreater(len(calls), 50)
        self.assertEqual(message.remaining_bytes, 0)
        run("etcdctl", "snapshot", "status", self.file)
        keys = [json.loads(line) for line in run("kvsnap", "dump", self.file, "-w", "jsonl").splitlines()]
        self.assertIn(len(keys), (2000, 2002))
        self.assertEqual(len({key["value"] for key in keys if key["key"] in "lr"}), len(keys) // 2002)

    def test_kvctl_and_kvsnap_write_both_formats(self):
        servers = [self.start(self.etcd), self.start(self.server("kvd", "new"))]
        etcdctl = self.directory / "etcdctl"
        etcdctl.symlink_to(testenv.binary("kvctl"))
        as_etcdctl = [etcdctl, "snapshot", "save", self.file]
        for server in servers:
            random_requests(server.endpoint, 10, 100)
            environment = {"KVCTL_ENDPOINTS": server.endpoint}
            for arguments in ((), ("--format", "etcd")):
                if server.kind == "kvd" and not arguments:
                    subprocess.run(as_etcdctl, check=True, capture_output=True, env=testenv.environment(**environment))
                else:
                    run("kvctl", "snapshot", "save", self.file, *arguments, **environment)
                status = json.loads(run("etcdctl", "snapshot", "status", self.file, "-w", "json").splitlines()[0])  # 3.5 adds a warning
                ours = json.loads(run("kvctl", "snapshot", "status", self.file, "-w", "json"))
                self.assertEqual((ours["hash"], ours["revision"]), (status["hash"], status["revision"]))
        converted, again = self.directory / "converted.snap", self.directory / "again.db"
        run("kvsnap", "convert", self.file, converted)
        run("kvsnap", "convert", converted, again, "--format", "etcd")
        self.assertEqual(again.read_bytes(), self.file.read_bytes())
        self.assertEqual(*(run("kvsnap", "dump", file, "-w", "jsonl") for file in (converted, self.file)))

    def test_damaged_snapshots_are_refused(self):
        self.start(self.etcd)
        random_requests(self.etcd.endpoint, 9, 300)
        self.save(self.etcd)
        self.assertIn(": OK", run("kvsnap", "verify", self.file))
        whole = self.file.read_bytes()
        damaged = self.directory / "damaged.db"
        for number in range(12):
            at = len(whole) * number // 12
            damaged.write_bytes(whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1 :])
            run("kvsnap", "verify", damaged, code=DATA)
            damaged.write_bytes(whole[:at])
            run("kvsnap", "verify", damaged, code=DATA)


if __name__ == "__main__":
    unittest.main()
