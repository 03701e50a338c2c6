#!/usr/bin/env python3
"""Backups under load, kvsnap, clusters that are restored from backups, and snapshots that members send each other."""

import contextlib
import hashlib
import json
import os
import pty
import random
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import grpc  # noqa: E402
import stopwatch  # noqa: E402
import testenv  # noqa: E402
from api import Api, rpc_pb2  # noqa: E402
from cluster import Cluster  # noqa: E402
from ports import free_port  # noqa: E402
from server import Server  # noqa: E402
from waiting import wait_until  # noqa: E402

OK, NO, USAGE, DATA, NO_INPUT, UNAVAILABLE, CANT_CREATE, NO_PERMISSION, LIMIT = 0, 1, 64, 65, 66, 69, 73, 77, 79
BUMP = 1_000_000_000


def run(name: str, *arguments, code: int = OK, stdin: bytes = b"", **environment) -> bytes:
    done = subprocess.run(
        [testenv.binary(name), *map(str, arguments)], input=stdin, capture_output=True, check=False,
        env=testenv.environment(**environment), timeout=120 * testenv.time_scale(),
    )
    if done.returncode != code:
        raise AssertionError(f"{name} {arguments}: exit {done.returncode}, not {code}: {done.stderr.decode()}")
    return done.stdout


def fill(server: Server, count: int = 500, prefix: str = "key") -> None:
    lines = b"".join(b'{"key":"%s/%04d","value":"value %d %s"}\n' % (prefix.encode(), n, n, b"x" * (n % 300))
                     for n in range(count))
    run("kvctl", "import", "-q", stdin=lines, KVCTL_ENDPOINTS=server.endpoint)


class WriteLoad:
    """Writes keys during a `with` block."""

    def __init__(self, endpoint: str):
        self.endpoint = endpoint
        self.stopped = threading.Event()
        self.error: Exception | None = None
        self.writes = 0
        self.thread = threading.Thread(target=self.run)

    def run(self) -> None:
        try:
            with Api(self.endpoint) as api:
                while not self.stopped.is_set():
                    api.put(b"load/%d" % (self.writes % 50), b"%d" % self.writes)
                    self.writes += 1
        except Exception as error:  # raised again at the end of the `with` block
            self.error = error

    def __enter__(self) -> "WriteLoad":
        self.thread.start()
        return self

    def __exit__(self, *_) -> None:
        self.stopped.set()
        self.thread.join()
        if self.error:
            raise self.error


class Snapshots(unittest.TestCase):
    size = 1
    flags = ()

    def setUp(self):
        self.directory = Path(tempfile.mkdtemp(prefix="kvd-snapshot-"))
        self.addCleanup(shutil.rmtree, self.directory, True)
        self.cluster = Cluster("kvd", self.size, flags=self.flags)
        self.cluster.__enter__()
        self.addCleanup(self.close)
        self.server = self.cluster.servers[0]
        self.file = self.directory / "backup.snap"

    def close(self):
        failed = any(error for _, error in getattr(self._outcome, "errors", []))
        self.cluster.__exit__(AssertionError if failed else None, None, None)

    def save(self, *more) -> bytes:
        return run("kvctl", "snapshot", "save", self.file, *more, KVCTL_ENDPOINTS=self.server.endpoint)

    def dump(self, where) -> list:
        return [json.loads(line) for line in run("kvsnap", "dump", where, "-w", "jsonl").splitlines()]

    def keys_of(self, endpoint: str, **more) -> dict:
        with Api(endpoint) as api:
            found = api.range(b"\0", range_end=b"\0", timeout=20, **more)
            return {kv.key: (kv.value, kv.create_revision, kv.mod_revision, kv.version) for kv in found.kvs}


class Backup(Snapshots):
    def test_the_saved_file_is_complete(self):
        fill(self.server)
        said = self.save().decode()
        self.assertEqual(said, f"Snapshot saved at {self.file}\nServer version 3.7.0\n")
        self.assertFalse(self.file.with_name("backup.snap.part").exists())
        self.assertEqual(self.file.stat().st_mode & 0o777, 0o600)
        self.assertIn(": OK", run("kvsnap", "verify", self.file).decode())
        live = self.keys_of(self.server.endpoint)
        self.assertEqual({d["key"].encode(): d["mod_revision"] for d in self.dump(self.file)},
                         {key: mod for key, (_, _, mod, _) in live.items()})

    def test_only_the_owner_can_read_a_backup_whatever_was_there_before(self):
        converted = self.directory / "backup.db"
        self.addCleanup(os.umask, os.umask(0))
        for path in (self.file, self.file.with_name("backup.snap.part"), converted, converted.with_name("backup.db.part")):
            path.write_bytes(b"kvd-snap")
            path.chmod(0o644)
        self.save()
        run("kvsnap", "convert", "--format", "etcd", self.file, converted)
        self.assertEqual([path.stat().st_mode & 0o777 for path in (self.file, converted)], [0o600, 0o600])

    def test_status_is_machine_readable(self):
        fill(self.server, 10)
        self.save()
        status = json.loads(run("kvctl", "snapshot", "status", self.file, "-w", "json"))
        self.assertEqual((status["totalKey"], status["totalSize"]), (10, self.file.stat().st_size))
        info = json.loads(run("kvsnap", "info", self.file, "-w", "jsonl"))
        self.assertEqual((info["revision"], info["keys"]), (status["revision"], 10))
        self.assertEqual(len(info["voters"]), 1)
        self.assertEqual([m["name"] for m in info["members"]], ["n1"])

    def test_snapshots_can_be_piped(self):
        fill(self.server, 50)
        for output in ("-", "/dev/stdout"):
            pipe = subprocess.run(
                f"{testenv.binary('kvctl')} snapshot save {output} | tee {self.file} | {testenv.binary('kvsnap')} verify -",
                shell=True, capture_output=True, check=True,
                env=testenv.environment(KVCTL_ENDPOINTS=self.server.endpoint))
            self.assertIn(b"standard input: OK", pipe.stdout)
        self.assertEqual(len(run("kvsnap", "ls", "-", stdin=self.file.read_bytes()).splitlines()), 50)

    def test_etcdctl_can_save_a_snapshot(self):
        fill(self.server, 50)
        subprocess.run(
            [testenv.tool("etcdctl", "etcd-client"), "--endpoints", self.server.endpoint, "snapshot", "save",
             str(self.file)], check=True, capture_output=True, env=testenv.environment())
        data = self.file.read_bytes()
        self.assertEqual(len(data) % 512, 32)
        self.assertEqual(hashlib.sha256(data[:-32]).digest(), data[-32:])
        self.assertIn(": OK", run("kvsnap", "verify", self.file).decode())

    def test_the_stream_has_messages_of_the_same_size_as_etcds(self):
        fill(self.server)
        with Api(self.server.endpoint) as api:
            messages = list(api.maintenance.Snapshot(rpc_pb2.SnapshotRequest(), timeout=20))
        self.assertLessEqual(max(len(m.blob) for m in messages), 32768)
        self.assertEqual((len(messages[-1].blob), messages[-1].remaining_bytes), (32, 0))
        self.assertFalse(any(m.HasField("header") for m in messages))

    def test_a_damaged_file_is_refused_and_the_position_named(self):
        fill(self.server, 50)
        self.save()
        data = bytearray(self.file.read_bytes())
        data[len(data) // 2] ^= 1
        self.file.write_bytes(data)
        for command in (("kvsnap", "verify"), ("kvsnap", "info"), ("kvsnap", "dump"), ("kvctl", "snapshot", "status")):
            done = subprocess.run([testenv.binary(command[0]), *command[1:], str(self.file)], capture_output=True,
                                  env=testenv.environment(), check=False)
            self.assertEqual(done.returncode, DATA, command)
            self.assertRegex(done.stderr.decode(), r"byte \d+", command)
        run("kvsnap", "restore", self.file, "--data-dir", self.directory / "new", code=DATA)
        self.assertEqual(sorted(p.name for p in self.directory.iterdir()), ["backup.snap"], "nothing is left")

    def test_a_backup_can_be_compared_with_the_cluster(self):
        fill(self.server, 50)
        self.save()
        live = {"KVCTL_ENDPOINTS": self.server.endpoint}
        url, data = f"http://{self.server.endpoint}", self.server.data_dir
        answer = json.loads(run("kvctl", "endpoint", "hashkv", "-w", "json", **live))[0]["HashKV"]
        for snapshot in (self.file, data):
            self.assertEqual(json.loads(run("kvsnap", "hash", snapshot, "-w", "json"))["hash"], answer["hash"])
            run("kvsnap", "diff", snapshot, url)
        for flags in ((), ("--depth", "1", "-w", "table")):
            self.assertEqual(run("kvsnap", "du", self.file, *flags), run("kvctl", "du", *flags, **live))
        run("kvctl", "put", "key/0001", "changed", **live)
        run("kvctl", "put", "key/0002x", "new", **live)
        run("kvctl", "del", "key/0003", **live)
        for snapshot in (url, data):
            self.assertEqual(run("kvsnap", "diff", self.file, snapshot, code=NO), b"~ key/0001\n+ key/0002x\n- key/0003\n")
        revision = json.loads(run("kvsnap", "info", self.file, "-w", "json"))["revision"]
        run("kvsnap", "diff", self.file, data, "--rev", revision)
        run("kvsnap", "ls", self.file, "--rev", revision + 1, code=LIMIT)
        run("kvsnap", "ls", f"http://127.0.0.1:{free_port()}", code=UNAVAILABLE, KVCTL_DIAL_TIMEOUT="200ms")

    def test_a_damaged_backup_can_be_salvaged_and_restored(self):
        fill(self.server, 50)
        self.save()
        damaged, salvaged = self.directory / "damaged.snap", self.directory / "salvaged.snap"
        damaged.write_bytes(self.file.read_bytes()[:-40])
        run("kvsnap", "verify", damaged, code=DATA)
        self.assertIn(b"no key, lease, user or role is missing", run("kvsnap", "salvage", damaged, salvaged))
        run("kvsnap", "salvage", damaged, salvaged, code=CANT_CREATE)
        run("kvsnap", "diff", self.file, salvaged)
        run("kvsnap", "restore", salvaged, "--data-dir", self.directory / "new")
        run("kvsnap", "diff", self.file, self.directory / "new")

    def test_only_a_snapshot_or_what_is_left_of_one_is_replaced(self):
        self.save()
        target, of_etcd = self.directory / "target", self.directory / "of-etcd"
        run("kvsnap", "convert", "--format=etcd", self.file, of_etcd)
        remains = [b""]
        for whole in (self.file.read_bytes(), of_etcd.read_bytes()):
            remains += [whole, whole[:100], bytes(64) + whole[64:], b"x" + whole[1:-32]]
        for command in (("kvctl", "snapshot", "save", "--endpoints", self.server.endpoint), ("kvsnap", "convert", self.file)):
            for content in (b"precious\n", b"x", b"x" * 544, b"\x1f\x8b" + bytes(5000)):
                target.write_bytes(content)
                run(*command, target, code=CANT_CREATE)
                self.assertEqual(target.read_bytes(), content)
            for content in remains:
                target.write_bytes(content)
                run(*command, target)
                run("kvsnap", "verify", target)

    def test_a_save_that_fails_leaves_the_old_file(self):
        self.file.write_bytes(b"precious")
        run("kvctl", "snapshot", "save", self.file, code=UNAVAILABLE,
            KVCTL_ENDPOINTS=f"127.0.0.1:{free_port()}", KVCTL_DIAL_TIMEOUT="200ms")
        self.assertEqual(self.file.read_bytes(), b"precious")
        self.assertEqual([p.name for p in self.directory.iterdir()], ["backup.snap"])

    def test_invalid_arguments_and_files(self):
        run("kvsnap", "verify", "/no/such/file", code=NO_INPUT)
        run("kvsnap", "fly", "x", code=USAGE)
        run("kvsnap", "get", "x", code=USAGE)
        self.file.write_bytes(b"SQLite format 3, and much more of it than a header")
        run("kvsnap", "info", self.file, code=DATA)

    def test_progress_is_drawn_on_a_terminal_only(self):
        self.save()
        ours, theirs = pty.openpty()
        done = subprocess.run([testenv.binary("kvsnap"), "verify", str(self.file)], stderr=theirs,
                              stdout=subprocess.PIPE, env=testenv.environment(), check=True)
        os.close(theirs)
        os.close(ours)
        self.assertIn(b": OK", done.stdout)


class DataDirectory(Snapshots):
    def test_kvsnap_reads_its_data_directory(self):
        fill(self.server, 30)
        run("kvctl", "put", "cfg/x", "found", KVCTL_ENDPOINTS=self.server.endpoint)
        data = str(self.server.data_dir)
        self.assertEqual(run("kvsnap", "get", data, "cfg/x", "--print-value-only"), b"found\n", "the member is running")
        self.server.terminate()
        before = {p: p.read_bytes() for p in self.server.data_dir.rglob("*") if p.is_file()}
        self.assertEqual(run("kvsnap", "get", data, "cfg/x", "--print-value-only"), b"found\n")
        run("kvsnap", "get", data, "cfg/y", code=NO)
        self.assertEqual(len(run("kvsnap", "ls", data, "--prefix", "key/", "--limit", "7").splitlines()), 7)
        self.assertEqual(len(self.dump(data)), 31)
        run("kvsnap", "verify", data)
        self.assertEqual({p: p.read_bytes() for p in self.server.data_dir.rglob("*") if p.is_file()}, before)

    def test_a_cluster_can_be_restored_from_its_data_directory(self):
        fill(self.server, 30)
        self.server.terminate()
        run("kvsnap", "restore", self.server.data_dir, "--data-dir", self.directory / "new")
        self.assertEqual(len(self.dump(self.directory / "new")), 30)

    def test_the_log_has_what_the_state_has_lost(self):
        """As in a power failure: the log is flushed to disk, the state is not."""
        run("kvctl", "put", "key/first", "v", KVCTL_ENDPOINTS=self.server.endpoint)
        self.server.terminate()
        state, earlier = self.server.states_dir, self.directory / "earlier"
        shutil.copytree(state, earlier)
        self.server.start().wait_healthy()
        fill(self.server, 50)
        self.server.kill()
        shutil.rmtree(state)
        shutil.copytree(earlier, state)
        before = {p: p.read_bytes() for p in self.server.data_dir.rglob("*") if p.is_file()}
        self.assertEqual(len(self.dump(self.server.data_dir)), 51)
        self.assertIn(b" 51 keys", run("kvsnap", "verify", self.server.data_dir))
        run("kvsnap", "restore", self.server.data_dir, "--data-dir", self.directory / "new")
        self.assertEqual(len(self.dump(self.directory / "new")), 51)
        self.assertEqual({p: p.read_bytes() for p in self.server.data_dir.rglob("*") if p.is_file()}, before)

    def test_one_key_is_what_the_dump_has_with_any_saved_index(self):
        def ctl(*words) -> str:
            return run("kvctl", *words, KVCTL_ENDPOINTS=self.server.endpoint).decode()

        def compare(*more):
            data = self.server.data_dir
            lines = {json.loads(line)["key"]: line + b"\n" for line in run("kvsnap", "dump", data, "-w", "jsonl", *more).splitlines()}
            for key in ("key/0000", "key/0001", "key/0002", "leased"):
                self.assertEqual(run("kvsnap", "get", data, key, "-w", "jsonl", *more, code=OK if key in lines else NO), lines.get(key, b""))

        fill(self.server, 30)
        ctl("put", "leased", "x", "--lease", ctl("lease", "grant", "3600").split()[1])
        self.server.terminate()
        (index,) = self.server.states_dir.glob("*/index")
        compare()
        self.server.start().wait_healthy()
        ctl("put", "key/0000", "changed")
        ctl("del", "key/0001")
        compare()
        self.server.kill()
        compare("--rev", "2")
        run("kvsnap", "get", self.server.data_dir, "leased", "--rev", "1000", code=LIMIT)
        index.write_bytes(index.read_bytes()[:-20])
        compare()

    def test_a_large_backup_is_restored_with_its_index(self):
        with Api(self.server.endpoint) as api:
            for n in range(24):
                api.put(b"large/%d" % (n % 20), os.urandom(500_000), timeout=20 * testenv.time_scale())
        fill(self.server, 100)
        expected = self.keys_of_large(self.server)
        self.save()
        self.server.terminate()
        shutil.rmtree(self.server.data_dir)
        run("kvsnap", "restore", self.file, "--data-dir", self.server.data_dir, "--name", self.server.name,
            "--initial-cluster", self.server.initial_cluster)
        (index,) = self.server.states_dir.glob("*/index")
        run("kvsnap", "verify", self.server.data_dir)
        self.server.start().wait_healthy()
        self.assertTrue(index.exists(), "a start removes an index that does not fit")
        self.assertEqual(self.keys_of_large(self.server), expected)
        run("kvctl", "defrag", KVCTL_ENDPOINTS=self.server.endpoint)  # compares the sizes of the generations with their rows
        self.assertEqual(self.keys_of_large(self.server), expected)

    def keys_of_large(self, server: Server) -> list:
        return [run("kvctl", "get", "--prefix", prefix, KVCTL_ENDPOINTS=server.endpoint) for prefix in ("large/", "key/")]

    def test_a_flipped_bit_anywhere_is_found_and_nothing_is_missing(self):
        fill(self.server, 100)
        self.server.terminate()
        self.server.start().wait_healthy()  # converts the log files to tables
        fill(self.server, 100, "more")
        self.server.kill()
        chance = random.Random(1)
        files = [p for part in (self.server.log_dir, self.server.states_dir) for p in part.rglob("*") if p.is_file()]
        unused = ("LOG", "index", "inodes")  # the server ignores damage in these, and writes them anew
        for path in files:
            data = path.read_bytes()
            used = len(data.rstrip(b"\0"))  # log files are preallocated
            for _ in range(2 if used and path.name not in unused else 0):
                place = chance.randrange(used)
                path.write_bytes(data[:place] + bytes([data[place] ^ 1 << chance.randrange(8)]) + data[place + 1:])
                done = subprocess.run([testenv.binary("kvsnap"), "verify", self.server.data_dir], capture_output=True,
                                      text=True, env=testenv.environment(), check=False)
                self.assertEqual(done.returncode, DATA, f"{path}, byte {place}: {done.stdout}{done.stderr}")
                if path.suffix == ".log" and path.is_relative_to(self.server.states_dir):
                    self.assertIn(path.name, done.stderr)
                    self.assertEqual(len(run("kvsnap", "ls", self.server.data_dir).splitlines()), 200)
            path.write_bytes(data)
        run("kvsnap", "verify", self.server.data_dir)

    def test_the_member_can_write_and_restart_meanwhile(self):
        fill(self.server, 2000)
        with WriteLoad(self.server.endpoint):
            for _ in range(5):
                self.assertIn(b": OK", run("kvsnap", "verify", self.server.data_dir))
                run("kvwal", "verify", self.server.data_dir)
        # The program cannot finish, because nobody reads its output.
        with subprocess.Popen([testenv.binary("kvsnap"), "dump", self.server.data_dir], stdout=subprocess.PIPE,
                              env=testenv.environment()) as reader:
            self.assertTrue(reader.stdout.read(1))
            self.server.terminate()
            self.server.start().wait_healthy()
            self.assertIsNone(reader.poll())
            self.assertIn(b"key/1999", reader.stdout.read())


class UncommittedEntries(Snapshots):
    size = 3

    def test_they_are_left_out_and_reported(self):
        fill(self.server, 20)
        leader = self.cluster.leader()
        for server in self.cluster.servers:
            if server is not leader:
                server.kill()
        with Api(leader.endpoint) as api, self.assertRaises(grpc.RpcError):
            api.put(b"uncommitted", b"v", timeout=0.5 * testenv.time_scale())
        leader.kill()
        done = subprocess.run([testenv.binary("kvsnap"), "ls", leader.data_dir], capture_output=True, text=True,
                              env=testenv.environment(), check=True)
        self.assertEqual(len(done.stdout.splitlines()), 20)
        self.assertRegex(done.stderr, r"the log has \d+ more commands, up to entry \d+, .*kvd recover includes them")
        run("kvsnap", "restore", leader.data_dir, "--data-dir", self.directory / "new", code=DATA)
        run("kvsnap", "salvage", leader.data_dir, self.file)
        run("kvsnap", "get", self.file, "uncommitted")


class Restore(Snapshots):
    size = 3

    def new_members(self, directory: Path) -> list:
        ports = [(free_port(), free_port()) for _ in range(3)]
        members = ",".join(f"r{i}=http://127.0.0.1:{peer}" for i, (_, peer) in enumerate(ports))
        return [Server(kind="kvd", name=f"r{i}", directory=directory / f"r{i}", client_port=client, peer_port=peer,
                       initial_cluster=members, token="restored") for i, (client, peer) in enumerate(ports)]

    def restore(self, server: Server, *more, code: int = OK) -> bytes:
        return run("kvsnap", "restore", self.file, "--data-dir", server.data_dir, "--name", server.name,
                   "--initial-cluster", server.initial_cluster,
                   "--initial-advertise-peer-urls", f"http://127.0.0.1:{server.peer_port}", *more, code=code)

    def test_a_backup_under_load_becomes_a_new_cluster(self):
        fill(self.server)
        with WriteLoad(self.cluster.servers[1].endpoint) as load:
            while load.writes < 100 and not load.error:
                self.stopped = load.stopped.wait(0.01)
            self.save()
        self.assertIn(": OK", run("kvsnap", "verify", self.file).decode())
        expected = {d["key"].encode(): (d["value"].encode(), d["create_revision"], d["mod_revision"], d["version"])
                    for d in self.dump(self.file)}
        self.assertGreaterEqual(len(expected), 550)
        revision = json.loads(run("kvsnap", "info", self.file, "-w", "jsonl"))["revision"]
        for server in self.cluster.servers:
            server.kill()
        servers = self.new_members(self.directory)
        self.addCleanup(lambda: [server.kill() for server in servers])
        for server in servers:
            self.restore(server)
        for server in servers:
            server.start()
        for server in servers:
            server.wait_healthy(30)
            self.assertEqual(self.keys_of(server.endpoint), expected, server.name)
        with Api(servers[0].endpoint) as api:
            put = api.put(b"new", b"1")
            self.assertGreater(put.header.revision, revision + BUMP)
            with self.assertRaisesRegex(Exception, "compacted"):
                api.range(b"new", revision=revision)
            names = [m.name for m in api.cluster.MemberList(rpc_pb2.MemberListRequest(), timeout=10).members]
            self.assertEqual(sorted(names), ["r0", "r1", "r2"])
        self.check_after_restart(servers, {**expected, b"new": (b"1", put.header.revision, put.header.revision, 1)})

    def check_after_restart(self, servers: list, expected: dict) -> None:
        for server in servers:
            self.assertIn(server.terminate(), (0, -15), server.log_tail())
        for server in servers:
            server.start()
        for server in servers:
            server.wait_healthy(30)
        for server in servers:
            self.assertEqual(self.keys_of(server.endpoint), expected, server.name)

    def test_all_members_are_restored_at_once(self):
        fill(self.server, 50)
        self.save()
        expected = self.keys_of(self.server.endpoint)
        members = self.new_members(self.directory)[0].initial_cluster
        restored = self.directory / "restored"
        printed = run("kvsnap", "restore", self.file, "--output-dir", restored, "--initial-cluster", members).decode()
        commands = [line.split() for line in printed.splitlines() if line.startswith("  kvd ")]
        self.assertEqual(len(commands), 3, printed)
        servers = []
        for command in commands:
            port = free_port()
            url = f"http://127.0.0.1:{port}"
            server = Server(kind="kvd", name=command[2], directory=self.directory / command[2], client_port=port, peer_port=0)
            server.command = lambda c=command, u=url: [
                testenv.binary("kvd"), *c[1:], f"--listen-client-urls={u}", f"--advertise-client-urls={u}"]
            self.addCleanup(server.kill)
            servers.append(server.start())
        for server in servers:
            server.wait_healthy(30)
            self.assertEqual(self.keys_of(server.endpoint), expected, server.name)
        run("kvsnap", "restore", self.file, "--output-dir", restored, "--initial-cluster", members, code=CANT_CREATE)

    def test_members_of_the_old_cluster_stay_out(self):
        """Two of three members are restored, with the same names and URLs. The third still has the old data, and starts first."""
        run("kvctl", "put", "k", "good", KVCTL_ENDPOINTS=self.server.endpoint)
        self.save()
        run("kvctl", "put", "k", "bad", KVCTL_ENDPOINTS=self.server.endpoint)
        for server in self.cluster.servers:
            server.terminate()
        *restored, old = self.cluster.servers
        for server in restored:
            shutil.rmtree(server.data_dir)
            self.restore(server)
        old.start()
        for server in restored:
            server.start()
        for server in restored:
            server.wait_healthy(30)
            self.assertEqual(self.keys_of(server.endpoint)[b"k"][0], b"good")
        self.assertFalse(old.is_healthy())
        old.wait_for_log("find out which cluster has the data that you want")

    def test_a_list_without_members_or_with_the_same_urls_twice_is_refused(self):
        self.save()
        restored = self.directory / "restored"
        for members in (",", "a=http://127.0.0.1:2380,b=http://127.0.0.1:2380"):
            run("kvsnap", "restore", self.file, "--output-dir", restored, "--initial-cluster", members, code=USAGE)
        self.assertFalse(restored.exists())

    def restored_members(self, *more) -> list:
        for server in self.cluster.servers:
            server.kill()
        servers = self.new_members(self.directory)
        for server in servers:
            self.addCleanup(server.kill)
            self.restore(server, *more)
        return servers

    def start_together(self, *servers: Server):
        """Returns the header of a linearizable read, which must be the same at all of them."""
        for server in servers:
            server.start()

        headers = []

        def reads(server: Server) -> bool:
            with Api(server.wait_healthy(60).endpoint) as api, contextlib.suppress(grpc.RpcError):  # a late member is a learner at first
                headers.append(api.range(b"k").header)
                return True
            return False

        for server in servers:
            wait_until(lambda one=server: reads(one), "a linearizable read", 60)
        self.assertEqual(len({(one.cluster_id, one.revision) for one in headers}), 1)
        return headers[0]

    def test_each_start_of_a_copy_of_restored_directories_is_another_cluster_with_higher_revisions(self):
        self.save()
        servers = self.restored_members()
        alone = Server(kind="kvd", name="alone", directory=self.directory / "alone", client_port=free_port(), peer_port=free_port())
        alone.initial_cluster = f"alone=http://127.0.0.1:{alone.peer_port}"
        self.addCleanup(alone.kill)
        self.restore(alone)
        for members in (servers, [alone]):
            for server in members:
                shutil.copytree(server.data_dir, server.directory / "copy")
            first = self.start_together(*members)
            with Api(members[0].endpoint) as api:
                seen = api.put(b"k", b"v").header.revision
            for server in members:
                server.kill()
                shutil.rmtree(server.data_dir)
                (server.directory / "copy").rename(server.data_dir)
            second = self.start_together(*members)
            self.assertNotEqual(second.cluster_id, first.cluster_id)
            with Api(members[0].endpoint) as api, self.assertRaisesRegex(Exception, "compacted"):
                api.range(b"k", revision=seen + 1)

    def test_a_member_of_an_earlier_restore_of_the_same_backup_does_not_undo_the_next_one(self):
        self.save()
        *again, old = servers = self.restored_members()
        self.start_together(*servers)
        run("kvctl", "put", "k", "bad", KVCTL_ENDPOINTS=old.endpoint)
        for server in again:  # one machine after the other
            server.kill()
            shutil.rmtree(server.data_dir)
            self.restore(server)
            if server is again[0]:
                server.start().wait_for_log("which is not from this restore")
                server.kill()
        self.start_together(*again)
        self.assertEqual(self.keys_of(again[0].endpoint), {})

    def test_a_majority_is_enough_and_the_last_member_joins_whenever_it_starts(self):
        fill(self.server, 20)
        self.save()
        expected = self.keys_of(self.server.endpoint)
        first, second, late = self.restored_members()
        first.start().wait_for_log("waiting for a majority of the restored members")
        first.kill()
        cluster = self.start_together(first, second).cluster_id
        late.initial_cluster = f"{late.name}=http://127.0.0.1:{late.peer_port}"  # the directory knows the others
        self.assertEqual(self.start_together(late).cluster_id, cluster)
        self.assertEqual(self.keys_of(late.endpoint), expected)

    def test_members_without_data_wait_for_a_restored_one_and_then_join(self):
        fill(self.server, 20)
        self.save()
        expected = self.keys_of(self.server.endpoint)
        first, second, empty = self.restored_members()
        for server in (second, empty):
            shutil.rmtree(server.data_dir)
            server.flags = ("--bootstrap-expect=2",)
        first.start().wait_for_log("waiting for a majority of the restored members")
        for server in (second, empty):
            server.start()
        for server in (second, empty):
            server.wait_for_log("a majority of the restored members has yet to start")
        second.kill()
        shutil.rmtree(second.data_dir)
        self.restore(second)
        self.start_together(second)
        self.assertEqual(self.keys_of(empty.wait_healthy(60).endpoint, serializable=True), expected)

    def test_only_members_with_the_same_backup_and_options_form_a_cluster(self):
        self.save()
        first, second, _ = self.new_members(self.directory)
        self.restore(first)
        for server in (first, second):
            self.addCleanup(server.kill)
        first.start()
        for more in (("--initial-cluster-token=other",), ("--bump-revision=7",), ("--cluster-id=1f",), ()):
            if not more:
                fill(self.server, 1)
                self.file.unlink()
                self.save()
            self.restore(second, *more)
            second.start().wait_for_log("was restored from another backup, or with other options")
            second.kill()
            shutil.rmtree(second.directory)

    def test_options_give_an_exact_revision_and_an_exact_id(self):
        self.save()
        header = self.start_together(*self.restored_members("--bump-revision=7", "--cluster-id=1f"))
        self.assertEqual((header.cluster_id, header.revision), (0x1f, 8))

    def test_directories_without_the_record_of_the_restore_start_as_they_are(self):
        """Older releases write none."""
        self.save()
        servers = self.restored_members("--bump-revision=7", "--cluster-id=1f")
        record = servers[0].home / "founding"
        record.write_text(record.read_text().replace("keeps revision\n", ""))
        self.assertEqual(servers[0].start().wait_exit(), DATA)
        self.assertIn("restore it again", servers[0].log())
        for server in servers:
            (server.home / "founding").unlink()
        header = self.start_together(*servers)
        self.assertEqual((header.cluster_id, header.revision), (0x1f, 8))

    def test_existing_data_is_never_overwritten(self):
        self.save()
        server = self.new_members(self.directory)[0]
        self.restore(server)
        before = sorted(p for p in server.data_dir.rglob("*"))
        self.restore(server, code=CANT_CREATE)
        self.assertEqual(sorted(p for p in server.data_dir.rglob("*")), before)
        self.assertFalse(server.data_dir.with_name("data.partial").exists())

    def test_an_interrupted_restore_can_be_repeated(self):
        self.save()
        server = self.new_members(self.directory)[0]
        partial = server.data_dir.with_name("data.partial")
        partial.mkdir(parents=True)
        (partial / "snap").mkdir()
        self.restore(server, code=CANT_CREATE)
        (partial / "unfinished-restore").touch()
        self.restore(server)
        self.assertFalse(partial.exists())

    def test_a_restore_can_keep_the_revision(self):
        fill(self.server, 20)
        self.save()
        revision = json.loads(run("kvsnap", "info", self.file, "-w", "jsonl"))["revision"]
        server = self.new_members(self.directory)[0]
        self.restore(server, "--bump-revision", "0")
        info = json.loads(run("kvsnap", "info", server.data_dir, "-w", "jsonl"))
        self.assertEqual((info["revision"], info["index"], len(info["voters"])), (revision, 1, 3))

    def test_users_and_roles_are_restored(self):
        def kvctl(server: Server, *arguments, user: str = "", code: int = OK) -> bytes:
            more = ("--user", user) if user else ()
            return run("kvctl", *arguments, *more, KVCTL_ENDPOINTS=server.endpoint, code=code)

        for arguments in (("user", "add", "root:r"), ("user", "grant-role", "root", "root"), ("user", "add", "alice:a"),
                          ("role", "add", "reader"), ("role", "grant-permission", "reader", "read", "mine"),
                          ("user", "grant-role", "alice", "reader"), ("put", "mine", "v"), ("put", "other", "v"),
                          ("auth", "enable")):
            kvctl(self.server, *arguments)
        self.save("--user", "root:r")
        info = json.loads(run("kvsnap", "info", self.file, "-w", "jsonl"))
        self.assertEqual((info["auth_enabled"], info["users"], info["roles"]), (True, 2, 1))
        self.assertIn("auth           enabled, 2 users, 1 roles", run("kvsnap", "info", self.file).decode())
        port, peer = free_port(), free_port()
        server = Server(kind="kvd", name="r", directory=self.directory / "r", client_port=port, peer_port=peer,
                        initial_cluster=f"r=http://127.0.0.1:{peer}", token="restored")
        self.addCleanup(server.kill)
        self.restore(server)
        server.start().wait_healthy(30)
        self.assertEqual(kvctl(server, "get", "mine", user="alice:a"), b"mine\nv\n")
        kvctl(server, "get", "other", user="alice:a", code=NO_PERMISSION)
        kvctl(server, "get", "mine", code=NO_PERMISSION)
        self.assertEqual(kvctl(server, "get", "other", user="root:r"), b"other\nv\n")

    def test_invalid_settings_are_refused(self):
        self.save()
        server = self.new_members(self.directory)[0]
        self.restore(server, "--name", "stranger", code=USAGE)
        self.restore(server, "--initial-advertise-peer-urls", "http://127.0.0.1:1", code=USAGE)
        run("kvsnap", "restore", self.file, code=USAGE)
        self.restore(server, "--output-dir", self.directory / "all", code=USAGE)
        for invalid in ("0", "5eed5eed5eed5eed5", "token"):
            self.restore(server, "--cluster-id", invalid, code=USAGE)
        old = (self.server.home / "identity").read_text().split()[-3]
        self.restore(server, "--cluster-id", old, code=USAGE)


class LaggingMember(Snapshots):
    """A member that was down for so long that its next log entries were deleted gets a snapshot."""

    size = 3
    flags = ("--snapshot-count=50", "--snapshot-catchup-entries=10")

    def setUp(self):
        super().setUp()
        self.leader = self.cluster.leader()
        self.late = next(server for server in self.cluster.servers if server is not self.leader)

    def write(self, count: int) -> None:
        with Api(self.leader.endpoint) as api:
            for n in range(count):
                self.written = getattr(self, "written", 0) + 1
                api.put(b"late/%03d" % (n % 100), b"%d" % self.written)

    def wait_equal(self) -> None:
        expected = self.keys_of(self.leader.endpoint)
        for _ in stopwatch.attempts(20 * testenv.time_scale()):
            if (found := self.keys_of(self.late.endpoint, serializable=True)) == expected:
                return
        self.fail(f"{len(found)} of {len(expected)} keys are there")

    def states(self) -> list:
        return [int(path.name) for path in self.late.states_dir.glob("[!.]*")]

    def test_it_gets_a_snapshot(self):
        self.late.kill()
        self.write(200)
        self.late.start().wait_healthy()
        self.wait_equal()
        self.write(20)
        self.wait_equal()
        self.late.wait_for_log("event=snapshot-installed")
        self.late.terminate()
        self.assertEqual(len(self.states()), 1)
        self.assertGreater(self.states()[0], 100)
        run("kvsnap", "verify", self.late.data_dir)
        run("kvwal", "verify", self.late.data_dir)
        self.check_that_a_damaged_member_is_not_restored_in_place()
        self.late.start().wait_healthy()
        self.wait_equal()

    def check_that_a_damaged_member_is_not_restored_in_place(self):
        """A member must not forget what it has confirmed to the others."""
        copy = shutil.copytree(self.late.data_dir, self.directory / "copy")
        log = max((copy / "member/wal").rglob("*.log"))
        os.truncate(log, log.stat().st_size // 2)
        done = subprocess.run([testenv.binary("kvsnap"), "salvage", copy, self.directory / "salvaged"], capture_output=True, text=True,
                              check=False, env=testenv.environment())
        self.assertEqual(done.returncode, OK, done.stdout + done.stderr)
        self.assertNotIn("bring this server back", done.stderr)

    def test_all_members_save_the_same_bytes(self):
        self.late.kill()
        self.write(150)
        self.late.start().wait_healthy()
        self.wait_equal()
        for _ in stopwatch.attempts(20 * testenv.time_scale()):  # until all have applied the same entry
            if len({run("kvctl", "snapshot", "save", "-", KVCTL_ENDPOINTS=s.endpoint) for s in self.cluster.servers}) == 1:
                return
        self.fail("the members' states differ")

    def test_it_survives_kills_during_the_installation(self):
        chance = random.Random(1)
        for _ in range(8):
            self.late.kill()
            self.write(100)
            self.late.start()
            time.sleep(chance.uniform(0.02, 0.25))
        self.late.wait_healthy()
        self.wait_equal()
        self.late.kill()
        run("kvsnap", "verify", self.late.data_dir)


if __name__ == "__main__":
    unittest.main(verbosity=1)
