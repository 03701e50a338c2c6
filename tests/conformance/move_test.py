#!/usr/bin/env python3
"""kvd takes the place of the members of etcd, with the commands in man/guides/moving-from-etcd.md."""

import json
import re
import shutil
import subprocess
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))
sys.path.append(str(Path(__file__).resolve().parents[1] / "server"))

import stopwatch
import testenv
from api import Api, rpc_pb2
from cluster import Cluster
from etcd_snapshot_test import EVERYTHING, USERS, Client, random_requests, run, state_of
from first_start_test import CONFIG, lose_disk, serve
from ports import free_port
from server import flags_for_users
from waiting import wait_until

USAGE, DATA, NO_INPUT, UNAVAILABLE = 64, 65, 66, 69
GUIDE = (testenv.MANUAL / "man/guides/moving-from-etcd.md").read_text().replace("\\\n", "")
ONLY_IN_THE_LOG = ("--backend-batch-interval=1h",)


def start_from_guide(beginning: str, server, replacements: dict) -> subprocess.Popen:
    """Starts the command of the guide that begins so, for this server."""
    [command] = [line for line in GUIDE.splitlines() if line.startswith(beginning)]
    etcdutl = testenv.tool("etcdutl" if testenv.etcd_is("3.7") else "etcdctl", "etcd-client")
    replacements = {"kvd move": f"{testenv.binary('kvd')} move", "etcdutl": etcdutl, "etcdctl": testenv.tool("etcdctl", "etcd-client"),
                    "/var/lib/etcd": server.data_dir, **replacements}
    command = re.sub("|".join(map(re.escape, replacements)), lambda found: str(replacements[found[0]]), command)
    return subprocess.Popen(["sh", "-c", command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                            cwd=server.directory.parent, env=testenv.environment())


def output_of(process: subprocess.Popen) -> str:
    output = process.communicate(timeout=60 * testenv.time_scale())[0]
    assert process.returncode == 0, f"{process.args}: exit {process.returncode}: {output}"
    return output


def from_guide(beginning: str, server, replacements: dict | None = None) -> str:
    return output_of(start_from_guide(beginning, server, replacements or {}))


def move_running(server) -> None:
    from_guide("kvd move --pid", server, {"$(pidof etcd)": server.process.pid, "systemctl restart etcd": "true"})


def move_stopped(server, *more, code: int = 0) -> str:
    return run("kvd", "move", *server.command()[1:], *more, code=code)


def become(kind: str, *servers) -> None:
    for server in servers:
        server.kill()
        server.kind = kind
        server.start()


def wait_healthy(*servers) -> None:
    for server in servers:
        server.wait_healthy(60)


def state(server) -> dict:
    with Api(server.endpoint) as api:
        return state_of(api)


def put(server, prefix: bytes, count: int) -> None:
    with Api(server.endpoint) as api:
        for number in range(count):
            api.put(prefix + b"%d" % number, b"v")


def files_in(directory: Path) -> dict:
    return {path.relative_to(directory): path.stat().st_mtime_ns for path in directory.rglob("*") if path.is_file()}


class OneMember(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster("etcd", 1)
        [self.server] = self.cluster.servers

    def test_requests_that_only_a_separate_log_has_are_kept_and_the_way_back_works(self):
        server = self.server
        server.flags = (*ONLY_IN_THE_LOG, f"--wal-dir={server.directory / 'other disk'}")
        with self.cluster:
            for seed in (1, 2):
                random_requests(server.endpoint, seed, 200)
                before = state(server)
                put(server, b"last%d" % seed, 3)
                with Api(server.endpoint) as api:
                    keys = api.range(**EVERYTHING)
                move_running(server)
                become("kvd", server)
                wait_healthy(server)
                server.wait_for_log("converted revision=")
                found = re.findall(r"converted revision=(\d+) hash=\d+ hash_revision=(\d+)", server.log())[-1]
                self.assertEqual(int(found[0]), keys.header.revision)
                self.assertLess(int(found[1]), keys.header.revision, "the database was behind")
                after = state(server)
                self.assertEqual((after["keys"], after["leases"]), ([str(kv) for kv in keys.kvs], before["leases"]))
                shown = subprocess.run([testenv.binary("kvd"), "config", "check", "--show", *server.command()[1:]],
                                       capture_output=True, text=True, env=testenv.environment(), check=False).stdout
                self.assertRegex(shown, r"auto-compaction-retention = 0 +# default of this store")
                printed = move_stopped(server)

                printed = move_stopped(server)
                self.assertIn("running kvd", move_stopped(server, "--back", code=UNAVAILABLE))
                server.kill()
                self.assertIn(f"  kvd move --back --data-dir {server.data_dir}\n", printed)
                self.assertIn("are back", from_guide("kvd move --back", server))
                self.assertIn("already", from_guide("kvd move --back", server))
                self.assertIn("etcd has run here after kvd", run("kvd", *server.command()[1:], code=CONFIG))
                become("etcd", server)
                wait_healthy(server)
                self.assertEqual(state(server)["keys"], after["keys"])

    def test_users_move_and_rejected_writes_stay_rejected(self):
        server = self.server
        server.flags = flags_for_users("etcd") or ONLY_IN_THE_LOG
        with self.cluster:
            def etcdctl(user: str, *arguments, code: int = 0) -> str:
                return run("etcdctl", "--endpoints", server.endpoint, *(("--user", user) if user else ()), *arguments, code=code)

            for arguments in (*USERS, ("auth", "enable")):
                etcdctl("", *arguments)
            lease = etcdctl("alice:secret", "lease", "grant", "600").split()[1]
            etcdctl("alice:secret", "put", "a", "allowed", "--lease", lease)
            etcdctl("alice:secret", "put", "z", "denied", code=1)
            move_running(server)
            become("kvd", server)
            wait_healthy(server)
            self.assertEqual(etcdctl("root:r", "get", "", "--prefix"), "a\nallowed\n")
            self.assertIn("keys([a])", etcdctl("alice:secret", "lease", "timetolive", lease, "--keys"))
            self.assertIn("permission denied", etcdctl("alice:secret", "get", "z", code=1))
            self.assertIn("user name is empty", etcdctl("", "get", "a", code=1))
            server.kill()
            self.assertIn("are back", move_stopped(server, "--back"), "logins and reads are no writes")
            move_stopped(server)
            server.start().wait_healthy(60)
            etcdctl("root:r", "user", "delete", "alice")
            server.kill()
            self.assertIn("users, roles or authentication have changed", move_stopped(server, "--back", code=CONFIG))

    def test_the_way_back_loses_writes_only_on_request(self):
        server = self.server
        with self.cluster:
            put(server, b"before", 1)
            move_running(server)
            become("kvd", server)
            wait_healthy(server)
            put(server, b"after", 1)
            server.kill()
            before = files_in(server.data_dir)
            self.assertIn("kvd has the revision 3, but etcd's files end at 2", move_stopped(server, "--back", code=CONFIG))
            self.assertEqual(files_in(server.data_dir), before)
            self.assertIn("are back", move_stopped(server, "--back", "--discard-writes"))
            become("etcd", server)
            wait_healthy(server)
            self.assertEqual(len(state(server)["keys"]), 1)

    def test_what_cannot_be_moved_is_left_as_it_is(self):
        server = self.server
        server.flags = ONLY_IN_THE_LOG
        with self.cluster:
            put(server, b"key", 20)
            with Api(server.endpoint) as api:
                for action in ("ACTIVATE", "DEACTIVATE"):
                    api.maintenance.Alarm(rpc_pb2.AlarmRequest(action=action, alarm="CORRUPT", memberID=1))
                    said = move_stopped(server, code=DATA if action == "ACTIVATE" else 0)
                    self.assertIn("alarm CORRUPT" if action == "ACTIVATE" else "etcd is running", said)
            server.kill()
            self.assertIn("already", move_stopped(server, "--back"))
            (server.home / "moved-from-etcd").unlink()
            before = files_in(server.data_dir)
            self.assertIn("kvd move", run("kvd", *server.command()[1:], code=CONFIG))
            self.assertIn("unsafe-no-fsync", move_stopped(server, "--unsafe-no-fsync", code=CONFIG))
            of_another = ("--name=x", "--initial-advertise-peer-urls=http://x:1")
            self.assertIn("belongs to member 'n1'", move_stopped(server, *of_another, code=CONFIG))
            self.assertIn("no data of etcd", move_stopped(server, f"--data-dir={self.cluster.directory}", code=NO_INPUT))
            run("kvd", "move", "--pid", "1 2", code=USAGE)
            run("kvd", "move", "--image", "kvd", code=USAGE)
            self.assertIn("is not the manifest", run("kvd", "move", "--manifest", __file__, code=CONFIG))
            self.assertEqual(files_in(server.data_dir), before)

            [log] = (server.data_dir / "member/wal").glob("*.wal")
            with log.open("r+b") as file:
                file.seek(file.read(1 << 20).index(b"key10"))
                file.write(b"K")
            self.assertIn("is damaged", move_stopped(server, code=DATA))
            log.unlink()
            (server.home / "converted-from-etcd").mkdir(parents=True)  # is deleted before the files and the free space are checked
            self.assertIn("--wal-dir", move_stopped(server, code=NO_INPUT))
            self.assertEqual([path.name for path in server.data_dir.iterdir()], ["member"])
            self.assertFalse(server.home.exists())

    def test_no_empty_store_starts_in_the_separate_log_of_etcd(self):
        server, log = self.server, self.cluster.directory / "log"
        server.flags = (f"--wal-dir={log}",)
        with self.cluster:
            server.terminate()
            before = files_in(self.cluster.directory)
            for data, wal in ((self.cluster.directory / "typo", log), (log, server.data_dir)):
                self.assertIn("contains files of etcd", run("kvd", f"--data-dir={data}", f"--wal-dir={wal}", code=CONFIG))
            self.assertEqual(files_in(self.cluster.directory), before)
            move_stopped(server)
            become("kvd", server)
            wait_healthy(server)
            server.terminate()
            unmounted = run("kvd", f"--data-dir={self.cluster.directory / 'unmounted'}", f"--wal-dir={log}",
                            *[word for word in server.command()[1:] if "url" in word], code=CONFIG)
            self.assertIn("that its disk is mounted", unmounted)

    def test_a_second_move_sets_aside_the_log_that_kvd_has_used(self):
        server = self.server
        server.flags = separate = (f"--wal-dir={server.directory / 'other disk'}",)
        with self.cluster:
            put(server, b"first", 1)
            server.terminate()
            move_stopped(server)
            server.flags = ()
            become("kvd", server)
            wait_healthy(server)
            server.terminate()
            move_stopped(server, "--back")
            server.flags = separate
            become("etcd", server)
            wait_healthy(server)
            put(server, b"second", 1)
            server.terminate()
            move_stopped(server)
            become("kvd", server)
            wait_healthy(server)
            self.assertEqual(len(state(server)["keys"]), 2)

    def test_the_log_of_another_cluster_is_refused(self):
        with self.cluster, Cluster("etcd", 1) as other:
            server, [stranger] = self.server, other.servers
            put(server, b"own", 1)
            put(stranger, b"foreign", 5)
            server.terminate()
            stranger.terminate()
            refusal = move_stopped(server, f"--wal-dir={stranger.data_dir}/member/wal", code=CONFIG)
            self.assertIn("is the log of another cluster", refusal)
            self.assertNotIn("converted before", move_stopped(server))
            self.assertIn("converted before", move_stopped(server))
            become("kvd", server)
            wait_healthy(server)
            self.assertEqual(len(state(server)["keys"]), 1)

    def test_a_restored_or_forced_member_takes_its_name_and_urls_from_the_options(self):
        server, backup = self.server, self.cluster.directory / "backup.db"

        def serves() -> None:
            become("kvd", server)
            wait_healthy(server)
            self.assertEqual(len(state(server)["keys"]), 3)
            wanted = f"other, http://127.0.0.1:{server.peer_port},"
            wait_until(lambda: wanted in run("kvctl", "--endpoints", server.endpoint, "member", "list"), server.log_tail)
            server.kill()
            shutil.rmtree(server.data_dir)

        with self.cluster:
            put(server, b"key", 3)
            run("etcdctl", "--endpoints", server.endpoint, "snapshot", "save", backup)
            server.kill()
            as_before = [word for word in server.command() if word.startswith(("--name", "--initial-"))]
            server.name, server.peer_port, server.initial_cluster = "other", free_port(), ""
            move_stopped(server, "--force-new-cluster")
            serves()
            usual = server.command()[1:]
            for restore, move in (((), usual), (as_before, usual), ((), ("--data-dir", server.data_dir))):
                run("etcdctl", "snapshot", "restore", backup, "--data-dir", server.data_dir, *restore)
                run("kvd", "move", *move)
                serves()

    def test_a_damaged_row_is_found_while_etcd_runs(self):
        server = self.server
        with self.cluster:
            put(server, b"damaged", 1)
            database = server.data_dir / "member/snap/db"
            wait_until(lambda: b"damaged0" in database.read_bytes(), "the write in the database")
            server.terminate()
            server.flags = ONLY_IN_THE_LOG  # a commit could copy the row while it is being damaged
            become("etcd", server)  # its log is no longer needed
            wait_healthy(server)
            with database.open("r+b") as file:
                for found in re.finditer(b"\x08damaged0", file.read()):
                    file.seek(found.start())
                    file.write(b"\x7f")
            self.assertIn("bucket key", move_stopped(server, code=DATA))
            self.assertFalse((server.home / "move-from-etcd").exists())

    def test_pages_that_etcd_reuses_during_the_check_do_not_count_as_damage(self):
        server = self.server
        slow_move = [testenv.tool("strace", "strace"), "-o/dev/null", "--inject=pread64:delay_enter=2000",
                     f"--trace-path={server.data_dir}/member/snap/db", testenv.binary("kvd"), "move"]
        traced = testenv.environment() | {"LSAN_OPTIONS": "detect_leaks=0"}  # the search for leaks needs ptrace itself
        with self.cluster, Api(server.endpoint) as api:
            put(server, b"key" * 500, 300)
            for _ in range(3):
                with subprocess.Popen([*slow_move, *server.command()[1:]], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                      text=True, env=traced) as move:
                    while move.poll() is None:
                        api.put(b"busy", b"v")
                        time.sleep(0.01)
                    self.assertIn("etcd is running", output_of(move))

    def test_it_is_said_if_every_check_has_found_another_page_overwritten(self):
        server = self.server
        overwriting = [testenv.tool("strace", "strace"), "-o/dev/null", f"--inject=pread64:poke_exit=@arg2={'ff' * 16}:when=90+60",
                       f"--trace-path={server.data_dir}/member/snap/db", testenv.binary("kvd"), "move"]
        with self.cluster:
            put(server, b"key" * 500, 600)
            server.terminate()  # so that all keys are in the database
            server.start().wait_healthy()
            self.assertNotIn("warning", move_stopped(server))
            with subprocess.Popen([*overwriting, *server.command()[1:]], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                  env=testenv.environment() | {"LSAN_OPTIONS": "detect_leaks=0"}) as move:
                self.assertIn("its data will only be checked when it is converted", output_of(move))

    def test_etcd_does_not_start_empty_after_an_interruption_at_any_rename(self):
        server = self.server
        with self.cluster:
            put(server, b"key", 3)
            before = state(server)["keys"]
            for options in ((), ("--back",)):
                server.kill()
                without_database = 0
                for call in ("rename", "renameat", "renameat2"):  # strace counts each one separately
                    for number in range(1, 50):
                        if options:
                            move_stopped(server)
                        done = subprocess.run([testenv.tool("strace", "strace"), "-o/dev/null",
                                               f"--inject=?{call}:signal=KILL:when={number}", testenv.binary("kvd"), "move",
                                               *server.command()[1:], *options], check=False,
                                              capture_output=True, env=testenv.environment() | {"LSAN_OPTIONS": "detect_leaks=0"})
                        if not (server.data_dir / "member/snap/db").is_file():
                            without_database += 1
                            self.assertNotEqual(server.start().wait_exit(), 0)
                        move_stopped(server, "--back")
                        if done.returncode == 0:
                            break
                    self.assertEqual(done.returncode, 0)
                self.assertGreater(without_database, 1)
                become("etcd", server)
                wait_healthy(server)
                self.assertEqual(state(server)["keys"], before)


class ThreeMembers(unittest.TestCase):
    def test_static_pods_move_one_by_one_while_clients_write(self):
        with Cluster("etcd", 3, tls=True) as cluster:
            servers = cluster.servers
            for number, server in enumerate(servers):  # as kubeadm has added them
                server.initial_cluster = ",".join(server.initial_cluster.split(",")[: number + 1])
                server.flags = ("--initial-cluster-state=existing",) if number else ()
            with Client(servers) as client:
                for server in reversed(servers):
                    client.wait_for_writes(30)
                    manifest = server.directory / "etcd.yaml"
                    text = f"spec:\n  containers:\n  - command: {json.dumps(server.command())}\n    image: etcd:3  # old\n"
                    manifest.write_text(text)
                    command = start_from_guide("kvd move --manifest", server, {"/etc/kubernetes/manifests/etcd.yaml": manifest})
                    self.addCleanup(command.kill)
                    moved = text.replace("etcd:3", "registry.example/kvd/etcd:3.7.0-kvd.0.8.0-etcd")
                    wait_until(lambda m=manifest, t=moved, c=command: m.read_text() == t or c.poll() is not None)
                    become("kvd", server)
                    self.assertIn("both have the hash", output_of(command))
                wait_healthy(*servers)
                client.wait_for_writes(30)
            self.assertEqual([revision for revision, _ in client.watched], list(range(2, len(client.watched) + 2)),
                             "each revision once, in order")
            watched = {number: revision for revision, number in client.watched}
            written = {number: revision for number, revision in client.written.items() if number <= max(watched)}
            self.assertEqual({number: watched.get(number) for number in written}, written, "no write is lost")

    def test_the_newest_log_of_a_majority_counts_after_any_interruption(self):
        with Cluster("etcd", 3, (*ONLY_IN_THE_LOG, "--snapshot-count=20")) as cluster:
            down, (lagging, newest) = cluster.leader(), (s for s in cluster.servers if s is not cluster.leader())
            put(down, b"early", 50)
            for server in cluster.servers:
                move_running(server)
            lagging.kill()
            put(down, b"late", 50)
            before = state(down)
            down.kill()
            newest.kill()
            become("kvd", lagging)
            lagging.wait_for_log("waiting until a majority has moved")
            for name in ("converted-from-etcd", "founding", "../member.of-etcd-1", "first-start",
                         "identity", "wal/CURRENT", "snap/db/snap", "moved-from-etcd"):
                become("kvd", newest)
                for is_last in stopwatch.attempts(30 * testenv.time_scale(), pause=0.001):
                    if any((place / name).exists() for place in (newest.data_dir / "member", newest.home)):
                        break
                    self.assertFalse(is_last, name)
            become("kvd", newest, lagging)
            wait_healthy(newest, lagging)
            self.assertEqual(state(lagging), before)

            put(lagging, b"new", 1)
            become("kvd", down)
            wait_healthy(down)
            lose_disk(newest)
            serve(newest)
            self.assertEqual([state(down), state(newest)], [state(lagging)] * 2)

    def test_a_second_move_waits_until_no_member_has_the_data_of_the_first_one(self):
        with Cluster("etcd", 3) as cluster:
            *others, forgotten = cluster.servers
            for server in cluster.servers:
                move_running(server)
            become("kvd", *cluster.servers)
            wait_healthy(*cluster.servers)
            for server in others:
                server.kill()
                move_stopped(server, "--back")
            become("etcd", *others)
            wait_healthy(*others)
            put(others[0], b"since", 3)
            for server in others:
                move_running(server)
            become("kvd", others[0])
            others[0].wait_for_log("left from an earlier move")
            forgotten.kill()
            move_stopped(forgotten, "--back")
            move_stopped(forgotten)
            for server in others:
                server.kill()
            become("kvd", *cluster.servers)
            wait_healthy(*cluster.servers)
            self.assertEqual(len(state(forgotten)["keys"]), 3)

    def test_the_members_are_the_voters_after_all_changes(self):
        with Cluster("etcd", 3, (*ONLY_IN_THE_LOG, "--strict-reconfig-check=false")) as cluster:
            leader = cluster.leader()
            learner, removed = (server for server in cluster.servers if server is not leader)

            def member(*arguments) -> str:
                return run("etcdctl", "--endpoints", leader.endpoint, "member", *arguments)

            for server in (removed, learner):
                member("remove", re.search(rf"(\w+), started, {server.name},", member("list"))[1])
                server.kill()
            shutil.rmtree(learner.data_dir)
            member("add", learner.name, "--learner", f"--peer-urls=http://127.0.0.1:{learner.peer_port}")
            learner.initial_cluster = ",".join(f"{s.name}=http://127.0.0.1:{s.peer_port}" for s in (leader, learner))
            learner.flags = ("--initial-cluster-state=existing",)
            learner.start().wait_for_log("ready to serve client requests")
            put(leader, b"key", 3)
            self.assertIn("learner", move_stopped(learner, code=CONFIG))
            learner.kill()
            self.assertIn("learner", move_stopped(learner, code=CONFIG))
            time.sleep(1)  # the ID of a member depends on the second
            self.assertIn("already exists", run("etcdctl", "--endpoints", leader.endpoint, "member", "add", "refused",
                                                f"--peer-urls=http://127.0.0.1:{learner.peer_port}", code=1))
            move_running(leader)
            become("kvd", leader)
            wait_healthy(leader)
            self.assertEqual((len(member("list").splitlines()), len(state(leader)["keys"])), (1, 3))

    def test_a_lone_survivor_is_told_how_to_continue_before_anything_changes(self):
        with Cluster("etcd", 3) as cluster:
            survivor = cluster.servers[0]
            put(survivor, b"key", 3)
            put(survivor, b"key", 1)  # etcd drops entries whose commit index it has not saved
            for server in cluster.servers:
                server.kill()
            before = files_in(survivor.data_dir)
            self.assertIn("start etcd once", move_stopped(survivor, "--force-new-cluster", code=CONFIG))
            self.assertEqual(files_in(survivor.data_dir), before)
            survivor.flags = ("--force-new-cluster",)
            survivor.start().wait_healthy(60)
            move_running(survivor)
            become("kvd", survivor)
            wait_healthy(survivor)
            self.assertEqual(len(state(survivor)["keys"]), 3)

    def test_restored_directories_move_at_once_and_go_back_with_later_writes(self):
        with Cluster("etcd", 3) as cluster:
            servers = cluster.servers

            def restore_everywhere() -> None:
                from_guide("etcdctl --endpoints", servers[0], {"10.0.0.1:2379": servers[0].endpoint})
                for server in servers:
                    server.kill()
                    server.peer_port = free_port()  # so that the members in the snapshot are outdated
                members = ",".join(f"{s.name}=http://127.0.0.1:{s.peer_port}" for s in servers)
                for server in servers:
                    server.initial_cluster = members
                    shutil.rmtree(f"{server.data_dir}.kvd", ignore_errors=True)
                    from_guide("mv -T /var", server)
                    from_guide("etcdutl", server, {
                        "--name a": f"--name {server.name}",
                        "a=https://10.0.0.1:2380,b=https://10.0.0.2:2380,c=https://10.0.0.3:2380": members,
                        "https://10.0.0.1:2380": f"http://127.0.0.1:{server.peer_port}"})

            random_requests(servers[0].endpoint, 3, 100)
            before = state(servers[0])
            restore_everywhere()
            for server in servers:
                file = server.directory / "etcd.yml"
                file.write_text("".join(option[2:].replace("=", ": ", 1) + "\n" for option in server.command()[1:]))
                printed = from_guide("kvd move --config-file", server, {"/etc/etcd/etcd.yml": file})
                self.assertIn(f"At revision {before['revision']}, etcd's database and its copy both have the hash", printed)
            become("kvd", *servers)
            wait_healthy(*servers)
            self.assertEqual([state(server)["keys"] for server in servers], [before["keys"]] * 3)
            [(revision, _)] = {(found["revision"], found["hash"]) for found in map(state, servers)}
            self.assertGreater(revision, before["revision"] + 10**9)

            put(servers[0], b"new", 3)
            after = state(servers[0])
            restore_everywhere()
            become("etcd", *servers)
            wait_healthy(*servers)
            self.assertEqual(state(servers[1])["keys"], after["keys"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
