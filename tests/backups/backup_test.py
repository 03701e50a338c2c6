#!/usr/bin/env python3
"""Backups are current or fail, an archiver misses nothing, and a restore gives the state that was asked for or refuses."""

import glob
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
import unittest
from datetime import datetime
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from api import Api
from backups import CANT_CREATE, DATA, LIMIT, NO, NO_INPUT, OK, UNAVAILABLE, USAGE, BackupTest, end, moment, start
from waiting import wait_until

SHORT_LOG = ("--snapshot-count=50", "--snapshot-catchup-entries=5")
DAY = 24 * 3600
FAKETIME = next(iter(glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")), None)


def seconds(when: str) -> float:
    return datetime.fromisoformat(when).timestamp()


def put(server, *keys: str, value: str = "v") -> int:
    with Api(server.endpoint) as api:
        return [api.put(key.encode(), value.encode()).header.revision for key in keys][-1]


def flip_last_byte(path: Path) -> None:
    content = path.read_bytes()
    path.write_bytes(content[:-1] + bytes([content[-1] ^ 1]))


class Backups(BackupTest):
    def one_member(self, *flags: str):
        return self.members("a", *flags)[0].start().wait_healthy(30)

    def back_up(self, server, *options) -> Path:
        return Path(self.run_tool("kvsnap", "backup", server.data_dir, "--to", self.backups, *options).split(": saved")[0])

    def first_entry(self, log) -> int:
        return json.loads(self.run_tool("kvwal", "stat", log, "-w", "jsonl").splitlines()[0])["first"]

    def replace_cluster(self, server, *source) -> None:
        server.kill()
        shutil.rmtree(server.data_dir)
        self.run_tool("kvsnap", "restore", *source, "--data-dir", server.data_dir, "--name", server.name,
                      "--initial-cluster", server.initial_cluster)
        server.start().wait_healthy(30)

    def test_a_time_that_the_recorded_times_do_not_prove_is_refused(self):
        server = self.one_member()
        too_early = moment()
        put(server, "k", value="first")
        older, timeless = self.directory / "older.snap", self.directory / "etcd.db"
        self.run_tool("kvsnap", "convert", server.data_dir, older)
        put(server, "k", value="wanted")
        wanted = moment()
        revision = put(server, "k", value="mistake")
        self.run_tool("kvsnap", "convert", server.data_dir, timeless, "--format", "etcd")
        self.restored(timeless, "--at", wanted, code=LIMIT)
        self.assertIn("records no times", self.said)
        self.restored(older, "--at", wanted, code=LIMIT)
        self.assertRegex(self.said, r"the recorded times go from \S+ to \S+; continue with a log")
        self.restored(server.data_dir, "--at", too_early, code=LIMIT)
        self.assertEqual(self.restored(server.data_dir, "--at", wanted), {"k": "wanted"})

        # The member confirms that nothing was written in a quiet time.
        quiet = moment()
        wait_until(lambda: self.run_tool("kvwal", "archive", server.data_dir, "--to", self.backups) and
                   list(self.backups.glob("*.confirmed")), "a confirmation")
        self.assertEqual(self.restored(older, "--archive", self.backups, "--at", quiet), {"k": "mistake"})
        self.restored(older, "--archive", self.backups, "--at", moment(), code=LIMIT)
        self.run_tool("kvctl", "compaction", revision, "--endpoints", server.endpoint)
        self.restored(server.data_dir, "--at", wanted, code=LIMIT)

    def test_a_time_before_the_backup_of_an_empty_store_is_refused(self):
        too_early = moment()
        time.sleep(1)  # the name of a backup has whole seconds
        server = self.one_member()
        self.back_up(server)
        empty = moment()
        self.restored(self.backups, "--at", too_early, code=LIMIT)
        self.archive_keys(server, "k")
        self.restored(self.backups, "--at", too_early, code=LIMIT)
        self.assertEqual(self.restored(self.backups, "--at", empty), {})

    def test_an_archive_that_cannot_be_read_is_not_left_out(self):
        server, log, elsewhere = self.one_member(), self.backups / "log", self.directory / "elsewhere"
        revision = put(server, "saved")
        self.back_up(server)
        self.archive_keys(server, "archived")
        log.rename(elsewhere)
        log.symlink_to(self.directory / "unmounted")
        self.restored(self.backups, code=NO_INPUT)
        log.unlink()
        log.symlink_to(elsewhere)
        self.assertEqual(set(self.restored(self.backups)), {"saved", "archived"})
        self.restored(next(self.backups.glob("*.snap")), "--archive=", code=USAGE)

        segments = list(log.glob("*.kvlog"))
        for segment in segments:
            segment.unlink()
        self.restored(self.backups, code=DATA)
        self.assertIn(f"--rev {revision}", self.said)
        for note in log.glob("*.confirmed"):
            note.unlink()
        segments[0].with_name(re.sub(r"-\d{20}-", f"-{99:020}-", segments[0].name)).mkdir()  # which can be opened, but not read
        self.restored(self.backups, code=DATA)
        self.assertEqual(set(self.restored(self.backups, "--rev", revision)), {"saved"})

    def test_a_data_directory_without_its_log_is_only_restored_to_a_chosen_revision(self):
        server = self.one_member()
        revision = put(server, "k")
        server.terminate()
        shutil.rmtree(server.log_dir)
        for command in (("restore", "--data-dir", self.unused_path()), ("convert", self.unused_path()), ("dump",), ("verify",)):
            self.run_tool("kvsnap", command[0], server.data_dir, *command[1:], code=DATA)
            self.assertIn("run: kvsnap salvage", self.said)
        self.assertEqual(set(self.restored(server.data_dir, "--rev", revision)), {"k"})

    def test_the_edges_of_periods_are_restored_although_backups_cannot_go_back(self):
        server = self.one_member()

        def back_up_late(value: str) -> str:
            """As if the write and a compaction had come between the time in the name and the backup. Returns that time."""
            second = int(time.time())
            self.run_tool("kvctl", "compaction", put(server, "k", "k", value=value), "--endpoints", server.endpoint)
            self.back_up(server).rename(self.backups / time.strftime("%Y-%m-%dT%H%M%SZ.snap", time.gmtime(second)))
            time.sleep(1)  # the next name is after this write
            return f"@{second}"

        def check_edges(location, first: str, last: str) -> None:
            periods = self.status(location)["periods"]
            self.assertEqual(self.restored(location, "--at", periods[0]["from"]), {"k": first})
            self.assertEqual(self.restored(location, "--at", periods[-1]["until"]), {"k": last})

        back_up_late("first")
        check_edges(self.backups, "first", "first")
        named = back_up_late("second")
        archiver = self.follow(server)
        self.wait_until_restorable(moment())
        end(archiver)
        self.assertEqual(self.restored(self.backups, "--at", named), {"k": "first"})
        # Only the next backup shows that the cluster was idle.
        idle = moment()
        wait_until(lambda: self.back_up(server).name.replace("Z.snap", "") > idle.replace(":", ""), "a later backup")
        self.assertEqual(self.restored(self.backups, "--at", idle), {"k": "second"})
        check_edges(self.backups, "first", "second")
        self.run_tool("kvsnap", "upload", self.backups, "--remote", self.directory / "remote", "--encrypt-to=none")
        check_edges(f"rclone:{self.directory}/remote", "first", "second")

    def check_promises(self, location, times: dict) -> dict:
        """Each time is restored with the given keys, unless it is named. Returns the reasons of those that are refused."""
        status, refused = self.status(location), {}
        for when, keys in times.items():
            at = seconds(when)
            reasons, periods = ([one.get("reason") for one in status[kind] if seconds(one["from"]) <= at <= seconds(one["until"])]
                                for kind in ("misdated", "periods"))
            self.assertTrue(periods, f"{when} in {status}")
            target = self.unused_path()
            self.run_tool("kvsnap", "restore", location, "--data-dir", target, "--at", when, code=None if reasons else OK)
            if target.exists():
                self.assertEqual(set(self.keys_in(target)), keys, f"{when} in {status}")
            else:
                refused[when] = reasons[0]
        return refused

    def archive_and_upload(self, server) -> tuple:
        self.follow(server)
        self.wait_until_restorable(moment())
        self.run_tool("kvsnap", "upload", self.backups, "--remote", self.directory / "remote", "--encrypt-to=none")
        return self.backups, f"rclone:{self.directory}/remote"

    def test_a_period_whose_entries_have_no_times_is_named(self):
        a, b, c = self.members("abc")
        delay = c.home / "lease-reads"  # makes it wait between the bootstrap and its first message
        c.home.mkdir(parents=True)
        delay.write_text("50000\n")
        c.start()
        start([a, b])  # entries have no times until all members have shown that they can read them
        c.kill()
        delay.unlink()
        put(a, "first")
        self.back_up(a)
        put(a, "second")
        undated = moment()
        put(a, "third")
        start([c])
        wait_until(lambda: put(a, "fourth") and
                   self.run_tool("kvctl", "get", "fourth", "--at", moment(), "--endpoints", a.endpoint, code=None), "a write with a time")
        dated = moment()
        put(a, "fifth")
        for location in self.archive_and_upload(a):
            refused = self.check_promises(location, {undated: {"first", "second"}, dated: {"first", "second", "third", "fourth"}})
            self.assertEqual(refused, {undated: "no-times"})
            self.assertLess(seconds(self.status(location)["misdated"][0]["until"]), seconds(dated))

    def test_a_clock_that_was_ahead_while_no_archiver_ran_is_named(self):
        [server], offset = self.members("a"), self.directory / "offset"
        if not FAKETIME or re.search(rb"__[at]san_init", Path(testenv.binary("kvd")).read_bytes()):
            self.skipTest("needs libfaketime, which sanitizers do not work with")
        offset.write_text("+0")
        server.environment = {"LD_PRELOAD": FAKETIME, "FAKETIME_TIMESTAMP_FILE": str(offset), "FAKETIME_NO_CACHE": "1",
                              "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
        start([server])
        put(server, "first")
        self.back_up(server)
        for error, key in (("+1h", "second"), ("+0", "third")):
            (self.directory / "next").write_text(error)
            (self.directory / "next").replace(offset)
            put(server, key)
        wrong = moment()
        wait_until(lambda: list(server.home.glob("*.clock")), "the member's note")
        server.terminate()
        self.environment = {"LD_PRELOAD": FAKETIME, "FAKETIME": "+2h"}
        self.run_tool("kvwal", "archive", server.data_dir, "--to", self.backups / "log")
        self.assertIn("a clock is or was wrong", self.said)
        later = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds(wrong) + 2))
        self.restored(self.backups, "--at", later, code=LIMIT)
        [named] = self.status()["misdated"]
        self.assertTrue(seconds(named["from"]) < seconds(wrong) and named["reason"] == "clock", named)

    def test_a_clock_that_was_ahead_is_found_in_an_archive_without_notes(self):
        [server] = self.members("a")
        if not FAKETIME or re.search(rb"__[at]san_init", Path(testenv.binary("kvd")).read_bytes()):
            self.skipTest("needs libfaketime, which sanitizers do not work with")
        start([server])
        put(server, "first")
        self.back_up(server)
        for environment in ({"LD_PRELOAD": FAKETIME, "FAKETIME": "+1h", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}, {}):
            server.terminate()
            server.environment = environment
            start([server])
            put(server, "later")
        later = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 2))
        server.terminate()
        self.environment = {"LD_PRELOAD": FAKETIME, "FAKETIME": "+2h"}
        self.run_tool("kvwal", "archive", server.data_dir, "--to", self.backups / "log")
        for note in self.backups.glob("log/*.clock"):
            note.unlink()
        self.restored(self.backups, "--at", later, code=LIMIT)
        self.assertIn("clock", self.said)

    def test_a_backup_that_was_made_with_a_clock_that_was_behind_is_named(self):
        server = self.one_member()
        for key, age in (("first", 0), ("second", 30 * DAY), ("third", 0)):
            put(server, key)
            made = self.back_up(server)
            if age:
                made.rename(self.backups / time.strftime("%Y-%m-%dT%H%M%SZ.snap", time.gmtime(time.time() - age)))
        self.run_tool("kvwal", "archive", server.data_dir, "--to", self.backups / "log")
        status = self.status()
        self.assertIn(status["periods"][0]["from"], [period["from"] for period in status["misdated"]])

    def test_a_restore_says_from_when_its_state_is_and_warns_of_old_backups(self):
        server = self.one_member()
        made = self.back_up(server)
        self.restored(made)
        self.assertIn("does not record from when", self.said)
        self.restored(self.backups)
        self.assertRegex(self.said, r"restored the state of \S+, \S+ ago")
        self.assertNotIn("has no writes after", self.said)
        made.rename(self.backups / time.strftime("%Y-%m-%dT%H%M%SZ.snap", time.gmtime(time.time() - 3 * DAY)))
        self.restored(self.backups)
        self.assertRegex(self.said, r"warning: .* has no writes after \S+, 72h")
        put(server, "k")
        self.run_tool("kvctl", "snapshot", "save", made, "--endpoints", server.endpoint)
        self.restored(made)
        self.assertIn("restored the state of", self.said)

    def test_two_restores_of_one_backup_hand_out_different_revisions(self):
        server = self.one_member()
        backup = self.back_up(server)
        self.replace_cluster(server, backup)
        seen = put(server, *"abc")
        self.replace_cluster(server, backup)
        self.assertGreater(put(server, "d"), seen + 1)
        self.run_tool("kvctl", "watch", "d", "--rev", seen + 1, "--once", "--endpoints", server.endpoint, code=LIMIT)

        def revision(*options) -> int:
            target = self.unused_path()
            self.run_tool("kvsnap", "restore", backup, "--data-dir", target, *options)
            # Also etcd's tools, which take the revision from the last row, must see it.
            self.run_tool("kvsnap", "convert", target, f"{target}.db", "--format", "etcd")
            return json.loads(self.run_tool("kvctl", "snapshot", "status", f"{target}.db", "-w", "json"))["revision"]

        pair = ("--initial-cluster", "x=http://127.0.0.1:1,y=http://127.0.0.1:2")
        self.assertEqual(revision("--bump-revision", "7"), 8)
        self.assertGreater(revision("--name", "x", *pair), seen)

    def test_the_member_keeps_its_log_for_an_archiver_and_a_gap_is_followed_by_a_backup(self):
        server = self.one_member(*SHORT_LOG)
        metric = re.compile(r'^kvd_backup_complete_timestamp_seconds\{place="archive"\} (\S+)$', re.MULTILINE)

        def complete_until() -> float:
            found = metric.search(server.http("/metrics", timeout=30)[1])
            return float(found[1]) if found else -1

        archiver = self.follow(server)
        wait_until(lambda: complete_until() > 0, "the first backup")
        end(archiver)
        keys = [f"kept/{n}" for n in range(200)]
        put(server, *keys)
        archiver = self.follow(server)
        self.wait_until_restorable(moment())
        end(archiver)
        [base], [before] = self.backups.glob("log/*.snap"), self.status()["periods"]
        self.assertEqual(set(self.restored(base, "--archive", self.backups / "log")), set(keys))

        [report] = server.home.glob("archiver-*[0-9]")
        report.unlink()
        wait_until(lambda: complete_until() == -1, "the member to forget the archiver")
        wait_until(lambda: put(server, *["lost"] * 50) and self.first_entry(server.data_dir) > 250, "a compacted log")
        self.run_tool("kvsnap", "status", self.backups, "--data-dir", server.data_dir, "--max-loss", "1ms", code=NO)
        archiver = self.follow(server)
        self.wait_until_restorable(moment())
        wait_until(lambda: "deleted by the server" in archiver.log.read_text(), archiver.log.read_text)
        self.assertEqual(self.status()["periods"][:-1], [before])
        self.assertEqual(set(self.restored(self.backups)), {*keys, "lost"})
        self.assertIn(": nothing", self.run_tool("kvsnap", "test", self.backups, "--data-dir", server.data_dir))

    def test_an_archive_holds_the_histories_before_and_after_a_restore(self):
        server = self.one_member()
        backup, log = self.back_up(server), self.backups / "log"
        put(server, "first")
        between = moment()
        put(server, "abandoned")
        archiver = self.follow(server)
        self.wait_until_restorable(moment())
        end(archiver)
        self.replace_cluster(server, self.backups, "--at", between)
        put(server, "second")
        self.follow(server)
        self.wait_until_restorable(moment())
        wait_until(lambda: "second" in self.run_tool("kvwal", "grep", "second", log, code=None), "the write in the archive")
        old, new = (period["cluster"] for period in self.status()["periods"])
        self.assertEqual(re.findall(r"^cluster (\w+)$", self.run_tool("kvwal", "ls", log), re.MULTILINE), [old, new])
        self.assertEqual(self.run_tool("kvwal", "verify", log).count(": OK"), 2)
        self.assertEqual(set(self.restored(self.backups)), {"first", "second"})
        self.assertEqual(set(self.restored(self.backups, "--history", old)), {"first", "abandoned"})
        self.assertEqual(set(self.restored(backup, "--archive", log)), {"first", "abandoned"})
        self.assertIn(f"later history of cluster {new}", self.said)
        self.restored(self.backups, "--history", "123", code=NO_INPUT)

    def test_a_member_that_is_put_back_begins_a_new_history_under_a_running_archiver(self):
        server = self.one_member()
        put(server, "common")
        archiver = self.follow(server)
        self.wait_until_restorable(moment())
        server.terminate()
        copy = shutil.copytree(server.data_dir, self.unused_path())
        start([server])
        put(server, "abandoned")
        abandoned, manual = moment(), self.directory / "manual.snap"
        self.run_tool("kvctl", "snapshot", "save", manual, "--endpoints", server.endpoint)
        self.wait_until_restorable(abandoned)
        archiver.send_signal(signal.SIGSTOP)
        server.kill()
        shutil.rmtree(server.data_dir)
        copy.rename(server.data_dir)
        start([server])
        put(server, "a", "b", "c")
        self.run_tool("kvsnap", "status", self.backups, "--data-dir", server.data_dir, code=NO)
        archiver.send_signal(signal.SIGCONT)
        self.wait_until_restorable(moment())
        old, new = (period["history"] for period in self.status()["periods"])
        self.restored(self.backups, code=USAGE)
        self.assertEqual(set(self.restored(self.backups, "--history", new)), {"common", "a", "b", "c"})
        self.assertEqual(set(self.restored(self.backups, "--history", old)), {"common", "abandoned"})
        self.assertEqual(set(self.restored(self.backups, "--at", abandoned)), {"common", "abandoned"})
        self.restored(manual, "--archive", self.backups / "log", code=DATA)

    def test_commands_read_the_directory_of_the_backups_or_say_what_to_do(self):
        server = self.one_member()
        self.back_up(server)
        self.run_tool("kvwal", "dump", self.backups, code=NO_INPUT)
        self.assertIn("kvsnap status", self.said)
        put(server, "archived")
        server.terminate()
        self.run_tool("kvwal", "archive", server.data_dir, "--to", self.backups / "log")
        for command in (["ls"], ["dump"], ["grep", "archived"], ["stat"], ["verify"]):
            self.assertEqual(self.run_tool("kvwal", *command, self.backups), self.run_tool("kvwal", *command, self.backups / "log"))
        for command in (["convert", self.backups, self.unused_path()], ["hash", self.backups]):
            self.run_tool("kvsnap", *command, code=None)
            self.assertNotIn("data directory", self.said)

    def test_a_log_that_begins_where_the_archive_ends_is_compared_by_its_term(self):
        def archive() -> int:
            return int(self.run_tool("kvwal", "archive", server.data_dir, "--to", self.backups / "log").split()[-1])

        def empty_log() -> None:
            """Leaves a log that begins after its last entry, as the installation of a snapshot does."""
            end = json.loads(self.run_tool("kvwal", "dump", server.data_dir, "--tail=1", "-w", "jsonl"))
            old = server.log_dir.rename(self.unused_path())
            self.run_tool("alter_state", "--empty-log", server.log_dir, end["index"], end["term"])
            for name in ("owner", "lineage"):
                shutil.copy(old / name, server.log_dir)

        server = self.one_member()
        server.terminate()
        copy = shutil.copytree(server.data_dir, self.unused_path())
        start([server])
        put(server, *["abandoned"] * 20)
        server.terminate()
        last = archive()
        empty_log()
        self.assertEqual(archive(), last)
        self.assertEqual(list(self.backups.glob("log/history-*")), [])
        shutil.rmtree(server.data_dir)
        shutil.copytree(copy, server.data_dir)
        start([server])
        server.terminate()
        start([server])
        with Api(server.endpoint) as api:
            while api.status().raftIndex < last:
                api.put(b"new", b"v")
            self.assertEqual(api.status().raftIndex, last)
        server.terminate()
        empty_log()
        archive()
        self.assertEqual(len(list(self.backups.glob("log/history-*"))), 1)

    def test_members_fill_each_others_damage_and_only_a_current_one_makes_backups(self):
        a, b, c = servers = self.members("abc")
        start(servers)
        backup = self.back_up(a)
        put(a, "x", "y")
        own, other = self.backups / "log", self.directory / "other"

        def archive(server, to: Path) -> None:
            wait_until(lambda: self.run_tool("kvwal", "archive", server.data_dir, "--to", to) and
                       self.run_tool("kvwal", "grep", "y", to, code=None), "the last write")

        archive(a, own)
        archive(b, other)
        flip_last_byte(max(own.glob("*.kvlog")))
        self.restored(backup, "--archive", own, code=DATA)
        self.assertEqual(set(self.restored(backup, "--archive", f"{own},{other}")), {"x", "y"})
        archive(c, own)
        self.assertEqual(set(self.restored(backup, "--archive", own)), {"x", "y"})

        # The member has lost its majority, and then it is stopped.
        os.utime(backup, (0, 0))
        for stopped, reason in (((b, c), "no answer from a majority"), ((a,), "is not running")):
            for server in stopped:
                server.kill()
            self.run_tool("kvsnap", "backup", a.data_dir, "--to", self.backups, "--keep-days", "1", "--timeout", "2s",
                          code=UNAVAILABLE)
            self.assertIn(reason, self.said)
        self.run_tool("kvsnap", "test", self.backups, "--data-dir", a.data_dir, "--timeout", "100ms", code=UNAVAILABLE)
        self.assertEqual(list(self.backups.glob("*.snap*")), [backup])

    def test_a_snapshot_is_current_or_is_not_saved(self):
        a, b = pair = self.members("ab")
        [healthy] = self.members("c")
        start([*pair, healthy])
        put(a, "stale", "stale")
        put(healthy, "current")
        b.kill()
        file, other, url = self.directory / "saved", self.directory / "other", f"http://127.0.0.1:{a.client_port}"
        # The member without a quorum comes first, and has the higher revision.
        self.run_tool("kvctl", "snapshot", "save", file, "--endpoints", f"{a.endpoint},{healthy.endpoint}")
        for target in (file, "-"):
            self.assertEqual(self.run_tool("kvctl", "snapshot", "save", target, "--endpoints", a.endpoint, code=UNAVAILABLE), "")
            self.assertIn("kvsnap convert DATA_DIR", self.said)
        self.run_tool("kvsnap", "convert", url, file, code=UNAVAILABLE)
        self.restored(url, code=UNAVAILABLE)
        (self.directory / "etcdctl").symlink_to(testenv.binary("kvctl"))
        for target, is_saved in ((file, False), (other, True)):
            done = subprocess.run([self.directory / "etcdctl", "snapshot", "save", target, "--endpoints", a.endpoint], check=False,
                                  capture_output=True, text=True, env=testenv.environment(KVD_AS_ETCD="true"))
            self.assertEqual((done.returncode == 0, "may lack acknowledged writes" in done.stderr), (is_saved, True), done.stderr)
        self.assertEqual((set(self.keys_in(file)), set(self.keys_in(other))), ({"current"}, {"stale"}))
        self.run_tool("kvsnap", "convert", a.data_dir, other)
        self.assertEqual(set(self.restored(other)), {"stale"})

    def test_a_snapshot_is_not_replaced_with_an_earlier_or_empty_state(self):
        server, reinstalled = self.one_member(), self.members("b")[0].start().wait_healthy(30)
        for form in ("kvd", "etcd"):
            older, file = self.unused_path(), self.unused_path()
            for target, key in ((older, "first"), (file, "second"), (file, "third")):
                put(server, key)
                self.run_tool("kvsnap", "convert", server.data_dir, target, "--format", form)
            kept = file.read_bytes()
            for source in (older, reinstalled.data_dir):
                self.run_tool("kvsnap", "convert", source, file, "--format", form, code=CANT_CREATE)
            save = ("kvctl", "snapshot", "save", file, "--format", form, "--endpoints")
            self.run_tool(*save, reinstalled.endpoint, code=CANT_CREATE)
            self.assertEqual(file.read_bytes(), kept)
            self.run_tool(*save, server.endpoint)

    def test_a_learner_gives_a_snapshot(self):
        voter, [learner] = self.one_member(), self.members("b", "--initial-cluster-state=existing")
        put(voter, "k")
        self.run_tool("kvctl", "member", "add", "b", "--learner", "--peer-urls", f"http://127.0.0.1:{learner.peer_port}",
                      "--endpoints", voter.endpoint, "--timeout=60s")
        learner.initial_cluster = f"{voter.initial_cluster},{learner.initial_cluster}"
        learner.start()
        wait_until(lambda: self.run_tool("kvctl", "get", "k", "--consistency=s", "--endpoints", learner.endpoint, code=None),
                   learner.log_tail, seconds=60)
        file = self.unused_path()
        self.run_tool("kvctl", "snapshot", "save", file, "--endpoints", learner.endpoint)
        self.assertEqual(set(self.keys_in(file)), {"k"})

    def test_only_own_files_expire_and_never_the_last_backup_that_can_be_restored(self):
        server = self.one_member()
        made = []
        for age in (30, 20, 17):
            put(server, f"{age}")
            name = time.strftime("%Y-%m-%dT%H%M%SZ.snap", time.gmtime(time.time() - age * DAY))
            made.append(self.back_up(server).rename(self.backups / name))
        manual = Path(shutil.copy(made[0], self.backups / "manual.snap"))
        os.utime(manual, (0, 0))
        flip_last_byte(made[2])
        self.run_tool("kvsnap", "prune", self.backups, "--keep-days", "14", code=DATA)
        self.assertEqual(set(self.backups.iterdir()), {made[1], made[2], manual})
        self.run_tool("kvsnap", "test", self.backups, "--max-loss", "1000h", code=DATA)
        self.restored(self.backups, code=DATA)
        made[2].unlink()
        self.run_tool("kvsnap", "status", self.backups, "--data-dir", server.data_dir, code=NO)
        newest = self.back_up(server, "--keep-days", "14")
        self.assertEqual(set(self.backups.iterdir()), {made[1], newest, manual}, "the state of 14 days ago is that of made[1]")
        self.assertEqual(self.status(None, "--data-dir", server.data_dir)["loss_seconds"], 0)
        # Pruning does not read a backup that replaces no other, but status promises its state.
        flip_last_byte(newest.rename(self.backups / time.strftime("%Y-%m-%dT%H%M%SZ.snap", time.gmtime(time.time() - DAY))))
        put(server, "today")
        self.back_up(server, "--keep-days", "14")
        self.run_tool("kvsnap", "status", self.backups, code=DATA)


if __name__ == "__main__":
    unittest.main(verbosity=1)
