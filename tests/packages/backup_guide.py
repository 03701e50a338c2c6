#!/usr/bin/env python3
"""Runs every command of man/guides/backups.md under systemd, with encryption and an S3 server.

usage: BARE_MACHINES='a b c' debian.sh --bare python3 -B backup_guide.py PACKAGES RCLONE

PACKAGES has the Debian packages, or else the archive. RCLONE is version 1.65 or later, and only serves S3. The machines get their
own age and rclone from apt. a is the member, c has the private key and replaces a for a while, and b then joins c.
The tests depend on those before them. Only the guide's placeholders, and its examples of times and revisions, are replaced.
"""

import os
import re
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

from container import PATIENCE, Container
from manual_page import Guide

RCLONE, PACKAGES = sys.argv.pop(), Path(sys.argv.pop())
GUIDE = Guide("man/guides/backups.md")
S3, KEY_ID, SECRET = "127.0.0.1:9000", "reader", "only-for-this-test"
KVCTL = f"kvctl --timeout {PATIENCE}s"


def rclone_configuration() -> str:
    text = GUIDE.blocks("ini").replace("provider = AWS", f"provider = Other\nendpoint = http://{S3}")
    return text.replace("id = ...", f"id = {KEY_ID}").replace("key = ...", f"key = {SECRET}")


def member_configuration(name: str, number: int, clients: str) -> str:
    peer = f"https://10.0.0.{number}:2380"
    cluster = "a=https://10.0.0.1:2380" + (f",{name}={peer}" if name != "a" else "")
    return (f"name = {name}\ndata-dir = /var/lib/kvd\nlisten-client-urls = {clients}\nadvertise-client-urls = {clients}\n"
            f"listen-peer-urls = {peer}\ninitial-advertise-peer-urls = {peer}\ninitial-cluster = {cluster}\npeer-auto-tls = true\n")


def install(machine: Container) -> None:
    machine.let_apt_assume_yes()
    machine.install(PACKAGES if any(PACKAGES.glob("*.deb")) else next(PACKAGES.glob("*.tar.gz")))


class BackupGuide(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.typed = set()
        cls.a, cls.b, cls.c = map(Container, "abc")
        for machine, member in ((cls.a, ("a", 1, "http://127.0.0.1:2379")), (cls.b, ("b", 2, "http://10.0.0.2:2379")),
                                (cls.c, ("a", 1, "http://127.0.0.1:2379"))):
            install(machine)
            machine.configure(member_configuration(*member))
        cls.bucket = Path(os.environ["MACHINES"]) / "s3/bucket"
        cls.bucket.mkdir(parents=True)
        server = subprocess.Popen([RCLONE, "serve", "s3", cls.bucket.parent, "--addr", S3, "--auth-key", f"{KEY_ID},{SECRET}",
                                   "--config", "", "--log-level", "EMERGENCY"])
        cls.addClassCleanup(server.wait)
        cls.addClassCleanup(server.kill)
        cls.a.wait_for(f": </dev/tcp/{S3.replace(':', '/')}")
        cls.a.run("systemctl set-environment KVD_INITIAL_CLUSTER_STATE=new")
        cls.a.run(f"mkdir /mnt/backup; mount -t tmpfs -o mode=755 disk /mnt/backup; systemctl enable --now kvd; {KVCTL} put cfg/x first")
        cls.a.run("systemctl unset-environment KVD_INITIAL_CLUSTER_STATE")

    def command(self, beginning: str) -> str:
        """Returns the one command of the guide that begins like this."""
        found = GUIDE.command(beginning)
        self.typed.add(found)
        return found

    def enter(self, machine: Container, *beginnings: str) -> str:
        return machine.run("\n".join(map(self.command, beginnings)))

    def write(self, value: str) -> None:
        """Returns when the remote has the write."""
        self.a.run(f"{KVCTL} put cfg/x {value}")
        self.c.wait_for(f"kvsnap get s3:bucket/kvd cfg/x --identity key.txt | grep -x {value}")

    def assert_value(self, machine: Container, value: str, options: str = "") -> None:
        self.assertEqual(machine.run(f"{KVCTL} {options} get cfg/x"), f"cfg/x\n{value}\n")

    def lose_data(self, machine: Container) -> None:
        machine.run("systemctl stop kvd; mv /var/lib/kvd/* $(mktemp -d)")

    def test_1_one_backup_by_hand(self):
        self.enter(self.a, "kvctl snapshot save", "kvsnap verify backup", "kvsnap restore backup.kvsnap --data-dir restored")
        self.assertIn("first", self.a.run("kvsnap get restored cfg/x"))

    def test_2_continuous_backups(self):
        self.enter(self.a, "kvsnap setup --to")
        self.assertEqual(self.a.run("systemctl is-enabled kvd-archive; systemctl is-active kvd-archive"), "enabled\nactive\n")

    def test_3_they_are_sent_off_the_machine(self):
        self.enter(self.c, "apt install")
        public_key = re.search(r"age1\w+", self.c.run(f"{self.command('age-keygen')} 2>&1"))[0]
        (self.a.root / "etc/kvd/rclone.conf").write_text(rclone_configuration())
        self.enter(self.a, "apt install", "chown root:kvd")
        print(self.a.run(". /etc/os-release; echo $PRETTY_NAME, age $(age --version), $(rclone version | sed -n 1p)"), file=sys.stderr)
        setup = self.command("kvsnap setup --remote").replace("age1...", public_key)
        self.assertIn("the bucket does not exist", self.a.run(setup.replace("bucket", "misspelt"), os.EX_NOINPUT))
        self.a.run(setup)
        self.assertEqual([path.name for path in self.bucket.parent.iterdir()], ["bucket"])
        self.assertEqual({path.suffix for path in self.bucket.rglob("*") if path.is_file()}, {".age"})

    def test_4_they_are_checked(self):
        self.assertIn("s3:bucket/kvd: complete until", self.enter(self.a, "kvsnap status"))
        self.c.run("mkdir -p .config/rclone")
        (self.c.root / "root/.config/rclone/rclone.conf").write_text(rclone_configuration())
        self.assertIn("1 keys were restored", self.enter(self.c, "kvsnap test"))
        self.a.run("kvsnap backup; kvsnap test; systemctl start kvd-backup.service; systemctl start kvd-backup-test.service")

    def test_5_the_past_and_the_server_are_read(self):
        then = self.a.run("sleep 1; date '+%F %T'; sleep 1").strip()
        self.write("second")
        self.assertIn("first", self.a.run(self.command("kvsnap get").replace("2026-12-22 14:00", then)))
        self.assertIn("cfg/x", self.c.run(self.command("kvsnap ls").replace("81200", "2")))
        changes = self.a.attempt(self.command("kvsnap diff").replace("yesterday", f"'{then}'"))
        self.assertEqual(changes.returncode, 1, changes.stderr)
        self.assertRegex(changes.stdout, "(?s)first.*second")
        self.assertIn("cfg/x", self.enter(self.a, "sudo kvsnap verify", "sudo kvwal grep"))

    def test_6_a_new_machine_is_restored_from_the_remote_and_another_joins(self):
        self.a.run(f"{KVCTL} put cfg/x last; systemctl stop kvd-archive")  # as at a poweroff
        self.lose_data(self.a)
        self.c.run("mv .config/rclone/rclone.conf /etc/kvd")
        self.enter(self.c, "export RCLONE_CONFIG", "kvsnap restore s3:", "systemctl enable --now kvd")
        self.assert_value(self.c, "last")
        self.enter(self.c, "kvctl member add")
        self.enter(self.b, "systemctl enable --now kvd")
        self.enter(self.c, "kvctl wait member")
        self.assert_value(self.b, "last", "--endpoints 10.0.0.2:2379")
        self.lose_data(self.b)
        self.lose_data(self.c)

    def test_7_the_marker_of_a_lost_machine_is_deleted(self):
        files = set(self.bucket.rglob("*.age"))
        [marker] = self.bucket.glob("kvd/.keep-*")
        self.c.run(re.sub(r"\.keep-\S+", marker.name, self.command("rclone --config")))
        self.assertEqual(set(self.bucket.rglob("*.age")), files - {marker})

    def test_8_the_member_is_restored_from_its_own_machine(self):
        self.a.run("systemctl start kvd-archive")
        self.enter(self.a, "kvsnap restore --name", "systemctl enable --now kvd")
        self.assert_value(self.a, "last")
        self.a.wait_for("kvsnap status")
        self.lose_data(self.a)
        self.enter(self.a, "kvsnap restore backup.kvsnap --data-dir /var", "systemctl enable --now kvd")
        self.assert_value(self.a, "first")

    def test_9_no_command_was_left_out(self):
        self.assertEqual(sorted(self.typed), GUIDE.commands())


if __name__ == "__main__":
    unittest.main(verbosity=2, failfast=True)
