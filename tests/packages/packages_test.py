#!/usr/bin/env python3
"""Tests the Debian packages on a server: they are installed, started, upgraded, removed, purged and installed again.

usage: debian.sh --bare build/deps/python/bin/python3 -B packages_test.py DIRECTORY

DIRECTORY contains the packages. The tests run on the same machine, and each one depends on those before it.
"""

import os
import re
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

from container import Container  # noqa: E402

SOURCE = Path(__file__).resolve().parents[2]
PACKAGES = Path(sys.argv.pop())
MACHINE = Container("a")
ROOT = MACHINE.root
NEXT_VERSION = "99.0"
OLD_VERSION = "0.1"  # stands for the releases up to 0.2.0, whose settings were conffiles
SETTINGS = {"usr/share/kvd/kvd.conf": "etc/kvd/kvd.conf", "usr/share/kvd/kvd-backup": "etc/default/kvd-backup"}
UNAVAILABLE = 69  # exit code of kvctl: no server could be reached
APT = "apt-get --yes -o Dpkg::Use-Pty=0"


def run(command: str, code: int | None = 0) -> str:
    """Runs a command as root on the machine, and returns its output. The exit code must be `code`."""
    output = MACHINE.console(command, code)
    print(f"a# {command}\n{output}", flush=True)
    return output


def copy_packages(name: str, version: str | None = None) -> None:
    """Copies the packages to /root/NAME on the machine. With `version`, the copies get that version and other default settings."""
    directory = ROOT / "root" / name
    directory.mkdir()
    for package in PACKAGES.glob("*.deb"):
        if version is None:
            shutil.copy(package, directory)
            continue
        content = ROOT.parent / "content"
        subprocess.run(["dpkg-deb", "--raw-extract", package, content], check=True)
        control = content / "DEBIAN" / "control"
        old = re.search(r"^Version: (.*)$", control.read_text(), re.MULTILINE)[1]
        # Another library can have the same version number as kvd.
        own = rf"(Version: |\b(?:lib)?kv[\w.-]* \([<>]?= ){re.escape(old)}"
        control.write_text(re.sub(own, rf"\g<1>{version}", control.read_text()))
        for default, path in SETTINGS.items():
            if (content / default).exists():
                (content / default).write_text(f"# of version {version}\n" + (content / default).read_text())
                if version == OLD_VERSION:
                    shutil.move(content / default, content / path)
                    (content / "DEBIAN/conffiles").write_text(f"/{path}\n")
        subprocess.run(["dpkg-deb", "-Znone", "--build", content, directory], check=True, stdout=subprocess.DEVNULL)
        shutil.rmtree(content)


def exists(path: str) -> bool:
    return os.path.lexists(MACHINE.path(path))


def override(unit: str, lines: str) -> None:
    """Gives the unit these further settings, in place of the previous ones."""
    directory = MACHINE.path(f"/etc/systemd/system/{unit}.service.d")
    shutil.rmtree(directory, ignore_errors=True)
    if lines:
        directory.mkdir()
        (directory / "test.conf").write_text(f"[Service]\n{lines}\n")


class Packages(unittest.TestCase):
    def test_0_the_archive_runs_without_any_package(self):
        shutil.copytree(PACKAGES, ROOT / "root" / "download")
        run(f"{SOURCE}/tests/packages/run_archive.sh download; status=$?; rm -r download; exit $status")

    def test_1_installation_with_dependencies(self):
        self.assertFalse(list(ROOT.glob("usr/lib/*/libleveldb*")), "this machine is not bare")
        copy_packages("new")
        run(f"{APT} install ./new/*.deb")
        for program in ("kvd", "kvctl", "kvsnap", "kvwal"):
            run(f"{program} --version")
        for document in ("alerts.yaml", *(f"guides/{guide.name}" for guide in (SOURCE / "man/guides").iterdir())):
            self.assertTrue(exists(f"/usr/share/doc/kvd/{document}"), document)
        for page in (SOURCE / "man").glob("*.[1-8]"):
            self.assertTrue(exists(f"/usr/share/man/man{page.suffix[1:]}/{page.name}.gz"), page.name)
        self.assertEqual(run("systemctl is-active kvd", 3), "inactive\n")
        self.assertEqual(run("systemctl is-enabled kvd", 1), "disabled\n")
        self.assertEqual(run("stat -c '%U %a' /var/lib/kvd"), "kvd 700\n")

    def test_2_the_service_starts_and_serves(self):
        run("systemctl enable --now kvd")
        self.assertEqual(run("kvctl put a b"), "OK\n")
        self.assertEqual(run("kvctl get a"), "a\nb\n")
        self.assertEqual(run(f"stat -c %U /proc/{MACHINE.show('MainPID')}"), "kvd\n")

    def test_3_an_instance_has_its_own_settings_and_data(self):
        settings = "sed -e '/^data-dir/d' -e 's/:23/:33/' /etc/kvd/kvd.conf"
        run(f"{settings} >/etc/kvd/second.conf; systemctl start kvd@second")
        self.assertEqual(run("kvctl --endpoints 127.0.0.1:3379 put c d"), "OK\n")
        run("kvctl get c", 1)
        self.assertTrue(exists("/var/lib/kvd-second/member/wal"))

    def test_4_completion_is_loaded_by_the_shell(self):
        for program in ("kvctl", "kvd", "kvsnap", "kvwal"):
            run(f". /usr/share/bash-completion/bash_completion; _completion_loader {program}; complete -p {program}")

    def test_4_the_services_for_backups_work(self):
        self.assertEqual(run("systemctl is-enabled kvd-archive.service kvd-backup.timer", 1), "disabled\ndisabled\n")
        run("systemctl start kvd-backup.service && systemctl start kvd-archive.service")
        run("until ls /var/lib/kvd-backup/log/*.kvlog; do sleep 0.1; done")
        run("timeout 300 sh -c 'until kvsnap status; do sleep 1; done'")
        run("systemctl start kvd-backup-test.service")
        run("systemctl stop kvd-archive.service")
        self.assertEqual(len(run("ls /var/lib/kvd-backup/*.snap").split()), 1)

    def test_5_a_refused_upgrade_leaves_the_members_running(self):
        before = MACHINE.show("MainPID")
        run("echo KVD_ELECTION_TIMEOUT=never >/etc/default/kvd-second")
        self.assertIn("KVD_ELECTION_TIMEOUT is 'never'", run("! dpkg -i new/kvd_*.deb"))
        self.assertEqual(MACHINE.show("MainPID"), before)
        self.assertEqual(run("kvctl --endpoints 127.0.0.1:3379 get c"), "c\nd\n")
        run("rm /etc/default/kvd-second && dpkg --configure kvd")
        self.assertNotIn(MACHINE.show("MainPID"), (before, "0"))

    def test_5_a_check_runs_as_the_service_would(self):
        run("mkdir /srv/test && cd /srv/test && echo KVD_ELECTION_TIMEOUT=never >bad.env && install -m 600 /etc/kvd/kvd.conf secret.conf")
        before = MACHINE.show("MainPID")
        for lines, error in {
            "Environment=KVD_CONFIG_FILE=/srv/test/secret.conf": "secret.conf: cannot be read",
            "EnvironmentFile=/srv/test/*.env": "KVD_ELECTION_TIMEOUT is 'never'",
            "ExecStart=\nExecStart=-/usr/bin/kvd \\\n# a comment\n  --election-timeout=%p": "--election-timeout is 'kvd'",
            "ExecStart=\nExecStart=/bin/sh -c 'exec /usr/bin/kvd --election-timeout=never'": "--election-timeout is 'never'",
        }.items():
            override("kvd", lines)
            self.assertIn(error, run("! dpkg -i new/kvd_*.deb"))
            self.assertEqual(MACHINE.show("MainPID"), before)
        for lines in ("EnvironmentFile=/srv/test/bad.env\nUnsetEnvironment=KVD_ELECTION_TIMEOUT",
                      "BindReadOnlyPaths=/etc/kvd:/mnt\nEnvironment=KVD_CONFIG_FILE=/mnt/kvd.conf", ""):
            override("kvd", lines)
            before = MACHINE.show("MainPID")
            run("dpkg -i new/kvd_*.deb")
            self.assertNotIn(MACHINE.show("MainPID"), (before, "0"))
        self.assertEqual((MACHINE.show("DropInPaths"), MACHINE.show("NeedDaemonReload")), ("", "no"))
        run("rm -r /srv/test && systemctl reload kvd")

    def test_5_a_failed_restart_fails_the_upgrade(self):
        other = run("systemctl show --value --property MainPID kvd@second")
        run("echo KVD_ELECTION_TIMEOUT=never >/etc/default/kvd")
        for command in ("KVD_SKIP_CHECK=1 dpkg -i new/kvd_*.deb", "dpkg --configure kvd"):
            self.assertRegex(run(f"! {command}"), "(?s)is 'never'.*kvd.service has not started again")
        run("rm /etc/default/kvd")
        override("kvd", "ExecStartPre=/bin/false")  # systemd tries this again and again
        self.assertIn("kvd.service has not started again", run("! dpkg --configure kvd"))
        self.assertEqual(run("systemctl show --value --property MainPID kvd@second"), other)
        override("kvd", "")
        run("dpkg --configure kvd")
        self.assertEqual(run("kvctl get a"), "a\nb\n")

    def test_5_an_upgrade_restarts_services_and_keeps_settings_and_data(self):
        run("echo '# mine' >>/etc/kvd/kvd.conf")
        before = MACHINE.show("MainPID")
        copy_packages("newer", NEXT_VERSION)
        run(f"{APT} install ./newer/*.deb")
        self.assertEqual(run("dpkg-query --show --showformat '${Version}' kvd"), NEXT_VERSION)
        self.assertNotIn(MACHINE.show("MainPID"), (before, "0"))
        self.assertEqual(run("kvctl get a"), "a\nb\n")
        self.assertEqual(run("kvctl --endpoints 127.0.0.1:3379 get c"), "c\nd\n")
        run("tail -n 1 /etc/kvd/kvd.conf | grep mine")

    def test_6_a_removal_stops_the_service_and_leaves_settings_and_data(self):
        run(f"{APT} remove kvd")
        run("kvctl get a", UNAVAILABLE)
        run("kvctl --endpoints 127.0.0.1:3379 get c", UNAVAILABLE)
        self.assertFalse(exists("/usr/bin/kvd"))
        self.assertTrue(exists("/etc/kvd/kvd.conf"))
        self.assertTrue(exists("/var/lib/kvd/member/wal"))

    def test_7_a_new_installation_uses_them(self):
        run(f"{APT} install ./newer/kvd_*.deb")
        run("tail -n 1 /etc/kvd/kvd.conf | grep mine")
        self.assertEqual(run("systemctl is-enabled kvd"), "enabled\n")
        run("systemctl start kvd")
        self.assertEqual(run("kvctl get a"), "a\nb\n")

    def test_8_a_purge_removes_the_settings_but_no_data(self):
        seen = run(f"{APT} purge kvd kvctl kv-tools 'libkvd-*'")
        self.assertIn("the data in /var/lib/kvd is kept; to delete it: rm -r /var/lib/kvd\n", seen)
        self.assertFalse(exists("/etc/kvd/kvd.conf"))
        self.assertFalse(exists("/etc/systemd/system/multi-user.target.wants/kvd.service"))
        self.assertTrue(exists("/var/lib/kvd/member/wal"))
        left = run("find / -xdev -name '*kvd*' -o -name '*kvctl*' -o -name '*kvwal*' -o -name '*kvsnap*' | grep -vE '^/(root|proc|sys)/'")
        left = [path for path in left.splitlines() if not Path(__file__).resolve().is_relative_to(path)]  # the sources are mounted
        self.assertEqual(sorted(left), ["/etc/kvd", "/var/lib/kvd", "/var/lib/kvd-backup", "/var/lib/kvd-second"])
        self.assertEqual(run("ls /etc/kvd"), "second.conf\n")

    def test_9_an_upgrade_from_changed_conffiles_asks_nothing(self):
        copy_packages("old", OLD_VERSION)
        run(f"{APT} install ./old/*.deb")
        run("echo '# mine' | tee -a /etc/kvd/kvd.conf /etc/default/kvd-backup")
        run(f"{APT} install ./new/*.deb")
        self.assertEqual(run("tail -qn 1 /etc/kvd/kvd.conf /etc/default/kvd-backup"), "# mine\n" * 2)
        run(f"{APT} purge kvd kv-tools")

    def test_9_without_data_nothing_is_left(self):
        run("rm -r /var/lib/kvd /var/lib/kvd-backup /var/lib/kvd-second /etc/kvd")
        run(f"{APT} install ./new/*.deb")
        self.assertNotIn("is kept", run(f"{APT} purge kvd"))
        self.assertFalse(exists("/var/lib/kvd"))
        self.assertFalse(exists("/etc/kvd"))


if __name__ == "__main__":
    unittest.main(verbosity=1, failfast=True)
