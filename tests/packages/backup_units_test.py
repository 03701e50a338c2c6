#!/usr/bin/env python3
"""Tests that backups go on through an upgrade from the last release and a rollback, and tests `kvsnap setup` under systemd.

usage: debian.sh --bare python3 -B backup_units_test.py PACKAGES OLD

OLD has the packages of that release. Or it has its sources, whose units and scripts are then packaged with today's programs.
The tests run on the same machine, and each one depends on those before it.
"""

import os
import re
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

from backup_machine import SETTINGS, BackupMachine

OLD, PACKAGES = Path(sys.argv.pop()), Path(sys.argv.pop())
UNITS = "kvd-archive.service kvd-backup.timer kvd-backup-test.timer"


def old_packages() -> Path:
    if any(OLD.glob("*.deb")):
        return OLD
    directory, content = (Path(os.environ["MACHINES"]) / name for name in ("old", "content"))
    shutil.copytree(PACKAGES, directory, ignore=shutil.ignore_patterns("kv-tools*", "*.tar.gz", "*.rpm"))
    subprocess.run(["dpkg-deb", "--raw-extract", *PACKAGES.glob("kv-tools_*.deb"), content], check=True)
    for unit in (OLD / "tools/systemd").glob("kvd-*"):
        shutil.copy(unit, content / "usr/lib/systemd/system")
    for script in (OLD / "tools/packaging/debian/kv_tools").iterdir():
        Path(shutil.copy(script, content / "DEBIAN")).chmod(0o755)
    shutil.copy(OLD / "tools/packaging/backup.default", content / "usr/share/kvd/kvd-backup")
    control = content / "DEBIAN/control"
    control.write_text(re.sub(r"(?m)^Version: .*", "Version: 0.1", control.read_text()))
    subprocess.run(["dpkg-deb", "-Znone", "--build", content, directory], check=True, stdout=subprocess.DEVNULL)
    return directory


class BackupUnits(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.old = old_packages()
        cls.machine = BackupMachine(cls.old)
        cls.machine.directory = "/var/lib/kvd-backup"
        cls.shell = cls.machine.run

    def assert_backups_go_on(self) -> None:
        key = self.machine.write()
        for place in self.machine.destinations():
            self.machine.wait_for(f"{self.machine.restore_command(place)}; kvsnap get restored {key}")
        self.assertEqual(self.machine.unencrypted_files(), [])

    def test_1_the_old_units_work(self):
        self.shell(f"printf '%s\\n' REMOTE={self.machine.remote} ENCRYPT_TO=$(age-keygen -y key) >>{SETTINGS}; chmod 600 {SETTINGS}")
        self.shell(f"systemctl enable --now {UNITS}")
        self.assert_backups_go_on()

    def test_2_after_an_upgrade_the_service_goes_on(self):
        self.machine.install(PACKAGES)
        self.assert_backups_go_on()
        self.machine.wait_for("kvsnap status")
        self.shell("systemctl start kvd-backup; systemctl start kvd-backup-test")
        self.assertEqual(self.shell(f"systemctl is-active {UNITS}"), "active\n" * 3)
        self.assertEqual(self.shell(f"stat -c '%U %G %a' {SETTINGS}"), "root kvd 640\n")

    def test_3_after_a_rollback_the_old_units_go_on(self):
        self.machine.install(self.old)
        self.assert_backups_go_on()
        self.assertEqual(self.shell(f"systemctl is-enabled {UNITS}"), "enabled\n" * 3)
        self.shell("systemctl start kvd-backup")

    def test_4_a_machine_with_only_the_timer_gets_the_service(self):
        self.shell("systemctl disable --now kvd-archive")
        self.machine.install(PACKAGES)
        self.assert_backups_go_on()

    def test_5_a_failed_setup_leaves_the_settings_and_the_service(self):
        before = self.shell(f"cat {SETTINGS}*")
        self.shell("age-keygen -o other")
        self.assertIn("does not open", self.shell("kvsnap setup --identity other", 77))
        self.shell("mkdir /mnt/unmounted; echo 'none /mnt/unmounted tmpfs nofail 0 0' >>/etc/fstab; ! kvsnap setup --to /mnt/unmounted")
        self.assertEqual(self.shell("sed -i '$d' /etc/fstab; stat -c %U /mnt/unmounted; ls -A /mnt/unmounted"), "root\n")
        backups = self.shell("kvsnap backup >&2; find /var/lib/kvd-backup/{,log} -ignore_readdir_race -maxdepth 1 -name '*.snap'").split()
        self.assertIn("is unchanged", self.shell("kvsnap setup --keep-days 0 --identity - <other", 77))
        self.shell(f"ls {' '.join(backups)}")
        # Only root has this remote.
        self.shell("! RCLONE_CONFIG_OWN_TYPE=webdav RCLONE_CONFIG_OWN_URL=http://127.0.0.1:8080 kvsnap setup --remote own:bucket/kvd")
        self.assertIn("parent directory", self.shell("kvsnap setup --to /mnt/absent/kvd", 73))
        # Only the unit cannot write there.
        self.assertRegex(self.shell("kvsnap setup --to /usr/local/backups", 1), "(?is)reports: .*read-only file system.*is unchanged")
        # Only the unit cannot reach this remote.
        drop_in = "/etc/systemd/system/kvd-archive.service.d"
        self.shell(f"mkdir -m 755 /mnt/hidden {drop_in}; printf '%s\\n' [Service] InaccessiblePaths=/mnt/hidden >{drop_in}/own.conf")
        self.shell("systemctl daemon-reload")
        self.assertIn("is unchanged", self.shell("kvsnap setup --keep-days 0 --remote /mnt/hidden/kvd", 1))
        self.shell(f"rm -r {drop_in}; systemctl daemon-reload; ls {' '.join(backups)}")
        self.assertEqual(self.shell("find /var/lib/kvd -name '*.setup'"), "")
        # The backups of the trials stay, because other members may share their directories.
        self.shell("find /usr/local/backups -name '*.snap' | grep . && rm -r /usr/local/backups /mnt/hidden/kvd")
        self.assertIn("private key", self.shell("kvsnap setup --encrypt-to key", 78))
        self.assertIn("is empty", self.shell("kvsnap setup --encrypt-to ''", 64))
        self.assertEqual(self.shell(f"cat {SETTINGS}*"), before)
        self.assert_backups_go_on()

    def test_6_setup_changes_only_what_it_is_given_and_enables_the_service(self):
        before = self.shell(f"sed -i 's/^#KEEP_DAYS/KEEP_DAYS/' {SETTINGS}; cat {SETTINGS}")
        self.shell(f"echo ' export KEEP_DAYS=5 # mine' >>{SETTINGS}; systemctl stop kvd-archive")
        self.shell("systemctl clean --what state kvd-archive kvd-backup kvd-backup-test || true")
        self.shell("ls /var/lib/kvd-backup/*.snap; mv /var/lib/kvd-backup /mnt/backup/kvd; ln -s /mnt/backup/kvd /var/lib/kvd-backup")
        self.assertIn("The private key was not tested", self.shell("kvsnap setup --keep-days 3"))
        self.assertEqual(self.shell(f"cat {SETTINGS}*"), before.replace("KEEP_DAYS=14", "KEEP_DAYS=3"))
        self.assertEqual(self.shell(f"systemctl is-enabled kvd-archive; stat -c '%G %a' {SETTINGS}"), "enabled\nkvd 640\n")
        self.assert_backups_go_on()

    def test_7_a_restore_needs_no_paths(self):
        self.shell("systemctl stop kvd; mkdir lost; mv /var/lib/kvd/* lost; kvsnap restore; systemctl start kvd")
        self.assertCountEqual(self.shell("kvctl --timeout 5m get key- --prefix --keys-only").split(), self.machine.written)
        self.assert_backups_go_on()
        self.machine.wait_for("kvsnap status")

    def test_8_the_units_run_as_root_only_while_the_data_belongs_to_root(self):
        drop_ins, kvctl = "find /etc/systemd/system -name data-of-root.conf", "kvctl --endpoints 127.0.0.1:3379 --timeout 5m"
        users = "systemctl show --value --property User kvd-archive kvd-backup kvd-backup-test"
        self.shell("install -d -m 700 /var/lib/etcd; systemd-run --unit etcd -p UMask=0077 kvd --data-dir /var/lib/etcd"
                   " --{listen,advertise}-client-urls=http://127.0.0.1:3379 --{listen,initial-advertise}-peer-urls=http://127.0.0.1:3380")
        self.machine.wait_for(f"{kvctl} put pod before")
        before = self.shell(f"cat {SETTINGS}")
        self.assertIn("is unchanged", self.shell("kvsnap setup --data-dir /var/lib/etcd --to /usr/local/backups --remote none", 1))
        self.assertEqual(self.shell(f"{drop_ins}; find /var/lib/etcd -name 'archiver-*' ! -name '*.*'; {users}").split(), ["kvd"] * 3)
        self.assertEqual(self.shell(f"cat {SETTINGS}*"), before)

        self.shell("kvsnap setup --data-dir /var/lib/etcd --to /mnt/backup/etcd --remote far:bucket/etcd --keep-days 3")
        self.assertEqual(self.shell(users).split(), ["root"] * 3)
        self.assertRegex(self.shell("grep CapEff /proc/$(systemctl show --value --property MainPID kvd-archive)/status"), r"\s0+$")
        moment = self.shell(f"{kvctl} put pod chosen >&2; sleep 0.01; date --utc +%FT%T.%3NZ; sleep 0.01; {kvctl} del pod >&2").strip()
        for place in ("/mnt/backup/etcd", "far:bucket/etcd --identity key"):
            self.machine.wait_for(f"rm -rf restored; kvsnap restore {place} --at {moment} --data-dir restored;"
                                  " kvsnap get restored pod | grep chosen")
        self.shell("systemctl start kvd-backup; systemctl start kvd-backup-test")

        # The next command finds what one leaves that is killed while it tries the unit.
        self.shell(f"cp -p {SETTINGS} {SETTINGS}.setup-previous; sed -i 's/^KEEP_DAYS=.*/KEEP_DAYS=4294967295/' {SETTINGS}")
        self.shell("chown kvd: /var/lib/kvd-backup/")  # the units have given the default directory to their user
        self.shell(f"kvsnap setup --data-dir /var/lib/kvd --to /var/lib/kvd-backup --remote {self.machine.remote}")
        self.assertEqual(self.shell(f"{drop_ins}; {users}").split(), ["kvd"] * 3)
        self.assertEqual(self.shell(f"cat {SETTINGS}*"), before)
        self.assert_backups_go_on()


if __name__ == "__main__":
    unittest.main(verbosity=2, failfast=True)
