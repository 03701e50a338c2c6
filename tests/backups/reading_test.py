#!/usr/bin/env python3
"""A test or a restore only succeeds if it has proven what it says: about places, keys, unknown files, rclone and age."""

import contextlib
import http.server
import os
import shutil
import subprocess
import sys
import threading
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from backups import CONFIG, DATA, LIMIT, NO, NO_INPUT, NO_PERMISSION, OK, UNAVAILABLE, USAGE, BackupTest, moment
from ports import free_port

REMOTE, IO_ERROR = "far:kvd", 74


class NoBuckets(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(404)
        self.end_headers()
        self.wfile.write(b"<Error><Code>NoSuchBucket</Code></Error>")

    def log_message(self, *_):
        self.server.methods.add(self.command)


class Reading(BackupTest):
    def setUp(self):
        super().setUp()
        self.enterContext(contextlib.chdir(self.directory))
        self.storage = self.directory / "kvd"
        self.environment = {"RCLONE_CONFIG": "", "RCLONE_CONFIG_FAR_TYPE": "alias", "RCLONE_CONFIG_FAR_REMOTE": str(self.directory),
                            "TMPDIR": str(self.directory), "NO_PROXY": "127.0.0.1"}
        self.server = self.members("a")[0].start().wait_healthy(60)
        self.archive_keys(self.server, "first")
        self.run_tool("kvsnap", "backup", self.server.data_dir, "--to", self.backups)

    def upload(self, *options, remote=REMOTE, code=OK):
        keys = () if "--encrypt-to" in options else ("--encrypt-to=none",)
        self.run_tool("kvsnap", "upload", self.backups, "--remote", remote, *keys, *options, code=code)

    def try_key(self, key, code):
        self.run_tool("kvsnap", "test", REMOTE, "--identity", key, "--max-loss=1h", code=code)

    def test_a_place_means_the_same_to_all_commands(self):
        self.upload(remote="bucket/kvd", code=USAGE)
        for place in (REMOTE, f"rclone:{REMOTE}", "fra:kvd", "s3:2026"):
            self.run_tool("kvsnap", "backup", self.server.data_dir, "--to", place, code=USAGE)
            self.run_tool("kvwal", "archive", self.server.data_dir, "--to", place, code=USAGE)
        self.upload()
        shutil.copy(next(self.backups.rglob("*.snap")), "at-12:00")
        shutil.copytree(self.backups, "copy:1")
        self.run_tool("kvsnap", "backup", self.server.data_dir, "--to", "2026-12-31T02:00")
        for place in (REMOTE, self.storage, "at-12:00", "./copy:1", "2026-12-31T02:00"):
            self.assertEqual(set(self.restored(place)), {"first"})
        self.restored("far:kdv", code=NO_INPUT)
        self.assertIn("spelling", self.said)
        Path("unused/log").mkdir(parents=True)
        for place in ("unused", "unused/log"):
            self.restored(place, code=NO_INPUT)
            self.assertIn("contains no backup", self.said)

        s3 = self.enterContext(http.server.HTTPServer(("127.0.0.1", free_port()), NoBuckets))
        s3.methods = set()
        threading.Thread(target=s3.serve_forever, args=(0.01,)).start()
        self.addCleanup(s3.shutdown)
        settings = {"TYPE": "s3", "PROVIDER": "Other", "ENDPOINT": f"http://127.0.0.1:{s3.server_port}", "ENV_AUTH": "false",
                    "ACCESS_KEY_ID": "none", "SECRET_ACCESS_KEY": "none"}
        self.environment |= {f"RCLONE_CONFIG_MOCK_{name}": value for name, value in settings.items()} | {"AWS_CA_BUNDLE": ""}
        self.upload(remote="mock:bukcet/kvd", code=NO_INPUT)
        self.assertIn("bucket does not exist", self.said)
        self.run_tool("kvsnap", "setup", "--config=settings", "--data-dir", self.server.data_dir, "--to", self.backups,
                      "--remote=mock:bukcet/kvd", "--encrypt-to=none", code=NO_INPUT)
        self.assertIn("bucket does not exist", self.said)
        self.assertEqual(s3.methods, {"GET"})

    def test_earlier_states_are_read_without_a_restore(self):
        between, live = moment(), f"http://127.0.0.1:{self.server.client_port}"
        self.archive_keys(self.server, "second")
        self.upload("--encrypt-to", self.make_key(self.directory / "key"))
        for place in ((self.backups,), (REMOTE, "--identity=key")):
            self.assertEqual(self.run_tool("kvsnap", "ls", *place), "first\nsecond\n")
            self.assertEqual(self.run_tool("kvsnap", "dump", *place, "--rev=2"), "first\nv\n")
            self.run_tool("kvsnap", "get", *place, "second", "--at", between, code=NO)
            self.assertEqual(self.run_tool("kvsnap", "diff", *place, live, "--at", between, code=NO), "+ second\n")
            self.assertEqual(self.run_tool("kvsnap", "diff", *place, live, "--rev=2", code=NO), "+ second\n")
            self.assertIn(f"{place[0]}: OK, revision 2, 1 keys", self.run_tool("kvsnap", "verify", *place, "--at", between))
        self.assertEqual(self.run_tool("kvsnap", "ls", self.server.data_dir, "--at", between), "first\n")
        self.run_tool("kvsnap", "ls", self.backups, "--rev=9", code=LIMIT)
        self.run_tool("kvsnap", "ls", REMOTE, code=USAGE)
        self.run_tool("kvsnap", "ls", "missing-12:00", code=NO_INPUT)

        newest = Path(self.run_tool("kvsnap", "backup", self.server.data_dir, "--to", self.backups).split(": saved")[0])
        newest.write_bytes(newest.read_bytes()[:-1])
        self.assertEqual(self.run_tool("kvsnap", "get", self.backups, "second"), "second\nv\n")
        self.run_tool("kvsnap", "verify", self.backups, code=DATA)
        self.assertEqual(list(self.directory.glob("*-kvd-scratch-*")), [])

    def test_a_revision_that_the_archive_lacks_comes_from_the_next_backup(self):
        self.archive_keys(self.server, "second", "third")
        self.run_tool("kvsnap", "backup", self.server.data_dir, "--to", self.backups)
        for segment in self.backups.rglob("*.kvlog"):
            segment.unlink()
        self.assertEqual(self.run_tool("kvsnap", "ls", self.backups, "--rev=3"), "first\nsecond\n")
        self.assertIn("instead", self.said)
        self.assertEqual(set(self.restored(self.backups, "--rev=3")), {"first", "second"})
        self.run_tool("kvsnap", "ls", self.backups, "--rev=5", code=LIMIT)

    def test_each_key_opens_the_states_before_the_first_backup(self):
        for key in ("one", "two"):
            self.upload("--encrypt-to", self.make_key(self.directory / key))
        for key in ("one", "two"):
            self.assertIn("OK, revision 1, 0 keys", self.run_tool("kvsnap", "verify", REMOTE, "--identity", key, "--rev=1"))

    def test_only_the_key_of_the_last_upload_passes(self):
        keys = {name: self.make_key(self.directory / name) for name in ("one", "two")}
        self.upload()
        self.try_key("one", NO_PERMISSION)
        self.try_key("", USAGE)
        for option in ("history", "initial-cluster", "cluster-id"):
            self.restored(REMOTE, f"--{option}=", code=USAGE)
        self.run_tool("kvsnap", "test", self.backups, "--identity=one", code=USAGE)
        for current, other in (("one", "two"), ("two", "one"), ("one", "two")):
            self.upload("--encrypt-to", keys[current])
            self.assertIn("earlier files remain", self.said)
            self.assertNotIn("NOT encrypted", self.said)
            self.try_key(other, NO_PERMISSION)
        self.try_key("one", OK)
        self.wrap("age", 'case "$*" in *--output=/dev/null*) ;; *) echo disk quota exceeded >&2; exit 1 ;; esac')
        self.try_key("one", IO_ERROR)

    def test_a_copy_is_only_unencrypted_on_request_and_then_only_its_owner_can_read_it(self):
        self.addCleanup(os.umask, os.umask(0))
        for options in ((), ("--encrypt-to=",), ("--follow",)):
            self.run_tool("kvsnap", "upload", self.backups, "--remote", REMOTE, *options, code=CONFIG)
        self.assertEqual((self.storage.exists(), list(self.backups.glob(".upload-*"))), (False, []))
        self.upload()
        settings = f"DATA_DIR={self.server.data_dir}\nBACKUP_DIR={self.backups}\nREMOTE={REMOTE}\n"
        Path("settings").write_text(settings)
        self.run_tool("kvsnap", "serve", "--once", "--config=settings", code=CONFIG)
        Path("settings").write_text(f"{settings}ENCRYPT_TO=none\n")
        self.run_tool("kvsnap", "upload", "--config=settings", "--remote=far:other", code=CONFIG)
        self.archive_keys(self.server, "second")
        self.run_tool("kvsnap", "serve", "--once", "--config=settings")
        self.assertEqual(set(self.restored(REMOTE)), {"first", "second"})
        copies = [*self.storage.rglob("*"), *self.backups.rglob("*.snap"), *self.backups.rglob("*.kvlog")]
        self.assertEqual([path for path in copies if path.stat().st_mode & 0o077], [])

    def test_an_upload_that_gives_up_the_earlier_key_warns(self):
        self.upload("--encrypt-to", self.make_key(self.directory / "key"))
        self.upload()
        self.assertIn("new files are NOT encrypted", self.said)

    def test_keys_are_tried_in_a_way_that_newer_versions_of_age_accept(self):
        self.wrap("age", 'case "$*" in *"--output=/dev/null -- /dev/null") echo input and output are the same >&2; exit 1 ;; esac')
        self.upload("--encrypt-to", self.make_key(self.directory / "key"))
        self.try_key("key", OK)
        for path in self.storage.glob("*.snap.*"):
            path.write_bytes(path.read_bytes()[:-8] + bytes(8))
        self.try_key("key", DATA)

    def test_a_relative_folder_that_exists_is_a_destination(self):
        (self.directory / "share" / "kvd").mkdir(parents=True)
        self.upload(remote="share/kvd")
        self.assertEqual(set(self.restored("rclone:share/kvd")), {"first"})

    def test_damage_is_not_blamed_on_the_key_of_an_older_copy(self):
        self.archive_keys(self.server, "second")
        self.upload("--encrypt-to", self.make_key(self.directory / "old"))
        before = set(self.storage.glob("log/*"))
        self.upload("--encrypt-to", self.make_key(self.directory / "new"))
        for path in set(self.storage.glob("log/*")) - before:
            path.write_bytes(path.read_bytes()[:-8] + bytes(8))
        self.restored(REMOTE, "--identity=new", code=DATA)

    def test_warnings_are_passed_on_and_variables_hide_nothing(self):
        for kind in ("ed25519", "ecdsa"):
            subprocess.run([testenv.tool("ssh-keygen", "openssh-client"), "-q", "-t", kind, "-N", "", "-C", "Doe, J", "-f", kind],
                           check=True)
        self.environment |= {"RCLONE_VERBOSE": "1", "RCLONE_DRY_RUN": "true", "RCLONE_EXCLUDE": "*.age", "RCLONE_LOG_FILE": "log"}
        first = Path("ed25519.pub").read_text().partition(",")[0]
        for dropped in (", ecdsa.pub", ",misspelt.pub", f" {self.make_key(self.directory / 'key')}"):
            self.upload("--encrypt-to", first + dropped, code=CONFIG)
        self.upload("--encrypt-to", "ed25519.pub")
        self.assertRegex(self.said, "(?s)RCLONE_DRY_RUN is ignored.*rclone: INFO")
        self.try_key("ed25519", OK)
        self.wrap("rclone", '"$real" "$@" | sed "s/^/GLACIER/"; exit')
        self.assertEqual(self.status(REMOTE)["periods"], [])
        self.assertIn("cold storage", self.said)

    def test_an_older_state_is_not_restored_as_the_newest(self):
        self.upload()
        for place, name in ((self.storage, "2099-01-01T000000Z-v2"), (self.backups, "2099-01-01T000000Z.snap")):
            (place / name).write_text("a later format")
            self.restored(place, code=DATA)
            self.assertIn(f"{name}: may have the newest state", self.said)
            self.assertEqual(set(self.restored(place, "--rev=2")), {"first"})

    def test_parts_stay_if_their_merged_file_is_lost_after_the_listing(self):
        self.upload()
        for key in ("second", "third"):
            self.archive_keys(self.server, key)
            self.upload()
        parts = set(self.storage.glob("log/*"))
        self.upload(remote="far:whole")
        merged = shutil.copy(max(Path("whole/log").iterdir(), key=lambda path: int(path.name.split("-")[2])), self.storage / "log")
        self.wrap("rclone", f'"$real" "$@" && rm -f {merged}; exit')
        self.upload()
        self.assertEqual(set(self.storage.glob("log/*")), parts)

    def test_a_remote_that_refuses_uploads_is_pruned_and_the_log_says_so(self):
        def back_up(key):
            self.archive_keys(self.server, key)
            self.run_tool("kvsnap", "backup", self.server.data_dir, "--to", self.backups)

        self.upload()
        [expired] = self.storage.glob("*.snap.*")
        back_up("second")
        self.upload()
        back_up("third")
        self.wrap("rclone", 'case "$*" in *" copyto "*) echo quota exceeded >&2; exit 1 ;; esac')
        self.upload("--keep-days=0", code=UNAVAILABLE)
        self.assertIn(f"deleted {expired.name}", self.said)
        self.assertEqual(set(self.restored(REMOTE)), {"first", "second"})

    def test_the_longest_retention_applies_until_its_marker_is_replaced_or_deleted(self):
        def markers():
            return sorted(self.storage.glob(".keep-*"))

        Path("settings").write_text(f"DATA_DIR={self.server.data_dir}\nBACKUP_DIR={self.backups}\nREMOTE={REMOTE}\nENCRYPT_TO=none\n")
        as_service = ("kvsnap", "upload", "--config", self.directory / "settings")
        other = shutil.copytree(self.backups, self.unused_path())
        by_other = ("kvsnap", "upload", other, "--remote", REMOTE, "--encrypt-to=none", "--keep-days=0")
        self.upload("--keep-days=3650")
        self.assertEqual(markers(), [], "only the settings are recorded")
        self.run_tool(*as_service, "--keep-days=90")
        [oldest] = self.storage.glob("*.snap.*")
        self.archive_keys(self.server, "second")
        self.run_tool("kvsnap", "backup", self.server.data_dir, "--to", self.backups)
        for _ in range(2):  # the second run finds the new marker, and deletes the old one
            self.run_tool(*as_service, "--keep-days=30")
        [marker] = markers()
        self.run_tool(*by_other)
        self.assertIn(f"for 30 days, because an uploader has asked for that with the file {marker.name}", self.said)
        self.assertTrue(oldest.exists())
        marker.unlink()
        self.run_tool(*by_other)
        self.assertIn(f"deleted {oldest.name}", self.said)
        self.assertEqual((markers(), set(self.restored(REMOTE))), ([], {"first", "second"}))

    def test_an_upload_without_a_retention_sends_what_has_expired_for_others(self):
        self.storage.mkdir()
        (self.storage / ".keep-1-a1.7.5.age").write_text("12345")
        [newest] = self.backups.glob("*.snap")
        for day in ("01", "02"):
            shutil.copy(newest, self.backups / f"2020-01-{day}T000000Z.snap")
        self.upload()
        self.assertIn("keeps backups for 1 days", self.said)
        self.assertEqual(len(list(self.storage.glob("2020-*.snap.*"))), 2)

    def test_salvage_does_not_leave_out_backups_that_may_have_more(self):
        self.server.terminate()
        Path("settings").write_text(f"DATA_DIR={self.server.data_dir}\nBACKUP_DIR={self.directory}/unmounted\n")
        self.environment["KVSNAP_CONFIG"] = str(self.directory / "settings")
        self.run_tool("kvsnap", "salvage", self.server.data_dir, "whole")
        shutil.rmtree(self.server.log_dir)
        self.run_tool("kvsnap", "salvage", self.server.data_dir, "saved", code=NO_INPUT)
        self.environment["KVSNAP_CONFIG"] = self.said.strip().rpartition("KVSNAP_CONFIG=")[2]
        self.run_tool("kvsnap", "salvage", self.server.data_dir, "saved")

    def test_salvage_without_the_log_keeps_strangers_out(self):
        self.server.terminate()
        shutil.rmtree(self.server.log_dir)
        self.assertIn("may have been enabled", self.run_tool("kvsnap", "salvage", self.server.data_dir, "saved"))
        self.assertIn("only root can log in, with the password in saved.root-password", self.said)
        new = self.members("b")[0]
        self.run_tool("kvsnap", "restore", "saved", "--data-dir", new.data_dir)
        get = ("kvctl", "get", "first", "--timeout=60s", "--endpoints", new.start().wait_healthy(60).endpoint)
        self.run_tool(*get, code=NO_PERMISSION)
        self.assertEqual(self.run_tool(*get, "--user", f"root:{Path('saved.root-password').read_text().strip()}"), "first\nv\n")


if __name__ == "__main__":
    unittest.main(verbosity=1)
