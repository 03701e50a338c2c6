#!/usr/bin/env python3
"""Tests the archive and the RPM on a server: their contents, and that they are installed, upgraded and removed.

usage: debian.sh --bare python3 -B portable_test.py DIRECTORY
"""

import json
import re
import shutil
import subprocess
import unittest

from packages_test import APT, MACHINE, PACKAGES, ROOT, SOURCE, UNAVAILABLE, exists, run

from certificates import Authority

HOME = ROOT / "root"
RPM = "rpm --force-debian --nodeps"  # its database knows nothing of Debian's glibc and systemd


def setUpModule():
    """Makes `old` and `new`, an unpacked archive and its successor, and their RPMs."""
    archive, = PACKAGES.glob("*.tar.gz")
    for name in ("old", "new"):
        (HOME / name).mkdir()
        subprocess.run(["tar", "-xf", archive, "-C", HOME / name, "--strip-components=1"], check=True)
    for name in ("kvd.conf", "kvd-backup"):
        with (HOME / "new/share/kvd" / name).open("a") as settings:
            settings.write("# new\n")
    (HOME / "new/share/doc/kvd/alerts.yaml").unlink()
    successor = HOME / f"kvd-v99.0-linux-{archive.name.split('-')[-1]}"
    subprocess.run(["tar", "-cf", successor, "-C", HOME, "new"], check=True)
    subprocess.run([SOURCE / "tools/devkit/rpm.sh", successor, HOME], check=True)
    shutil.copy(*PACKAGES.glob("*.rpm"), HOME / "old.rpm")
    run(f"{APT} install rpm >/dev/null")


class Portable(unittest.TestCase):
    def check_life_cycle(self, prefix, install, upgrade, remove):
        run(install)
        self.assertEqual(run("systemctl is-enabled kvd", 1), "disabled\n")
        for path in ("man/man8/kvd.8", "bash-completion/completions/kvctl", "zsh/site-functions/_kvctl", "doc/kvd/alerts.yaml"):
            self.assertTrue(exists(f"{prefix}/share/{path}"), path)
        run("systemctl enable --now kvd && kvctl put a b && systemctl start kvd-backup && ls /var/lib/kvd-backup/*.snap")
        before = MACHINE.show("MainPID")
        self.assertEqual(run(f"stat -c %U /proc/{before}; readlink /proc/{before}/exe"), f"kvd\n{prefix}/bin/kvd\n")
        run(f"until journalctl --quiet _PID={before} KVD_EVENT=serving | grep .; do sleep 0.1; done")
        pinged = "$(systemctl show --value --property WatchdogTimestampMonotonic kvd)"
        run(f"first={pinged}; while [ {pinged} = $first ]; do sleep 0.5; done")
        self.assertEqual(MACHINE.show("MainPID"), before, "the watchdog has ended it")

        run("echo '# mine' | tee -a /etc/kvd/kvd.conf /etc/default/kvd-backup")
        self.assertIn("is unchanged", run("! kvsnap setup --remote nowhere:bucket --encrypt-to none"))
        self.assertEqual(run("find /var/lib/kvd -name 'archiver-*' ! -name '*.lock' ! -name '*.new'"), "", "they would raise an alarm")
        run("kvsnap setup")
        service = run("systemctl show --value --property MainPID kvd-archive")
        run(f"chgrp kvd /etc/kvd && chmod 750 /etc/kvd && {upgrade}")
        self.assertEqual(run("stat -c '%G %a' /etc/kvd"), "kvd 750\n")
        run("timeout 300 sh -c 'until kvsnap status; do sleep 1; done'")
        self.assertNotIn(run("systemctl show --value --property MainPID kvd-archive"), (service, "0\n"))
        self.assertNotIn(MACHINE.show("MainPID"), (before, "0"))
        self.assertEqual(run("kvctl get a; systemctl is-enabled kvd"), "a\nb\nenabled\n")
        self.assertEqual(run("tail -qn 1 /etc/kvd/kvd.conf /etc/default/kvd-backup"), "# mine\n" * 2)
        self.assertFalse(exists(f"{prefix}/share/doc/kvd/alerts.yaml"))

        run(remove)
        run("old/kvctl get a", UNAVAILABLE)
        self.assertIn("snapshot save", run("old/kvctl help"))  # a command of libkvctl-commands
        self.assertEqual(run("find /usr/{bin,lib,local,share} /etc/systemd -xdev -regex '.*/_?kv\\(d\\|ctl\\|snap\\|wal\\)[^/]*'"), "")
        run("old/kvwal grep a /var/lib/kvd")
        self.assertIn("kvsnap setup", run(install), "the removal has turned the backups off")
        self.assertEqual(run("tail -qn 1 /etc/kvd/kvd.conf /etc/default/kvd-backup"), "# mine\n" * 2)
        run(remove)
        run("rm -r /etc/kvd /etc/default/kvd-backup* /var/lib/kvd* && userdel kvd")

    def test_the_archive_as_a_service(self):
        self.check_life_cycle("/usr/local", "umask 077; old/install.sh", "new/install.sh", "old/install.sh --remove")

    def test_the_rpm_as_a_service(self):
        self.assertRegex(run("rpm -qp --requires old.rpm"), r"glibc >= 2\.\d+")
        self.assertNotIn(".so", run("rpm -qp --provides old.rpm"))
        same_files = "cd old && find bin lib share -type f | xargs -I @ cmp @ /usr/@"
        self.check_life_cycle("/usr", f"{RPM} -i old.rpm && {same_files}", f"{RPM} -U kvd-99.0-*.rpm", f"{RPM} -e kvd")

    def test_an_upgrade_reports_a_member_that_would_not_start_or_has_not(self):
        for install, upgrade, remove in (("old/install.sh", "new/install.sh", "old/install.sh --remove"),
                                         (f"{RPM} -i old.rpm", f"{RPM} -U --replacepkgs kvd-99.0-*.rpm", f"{RPM} -e kvd")):
            code = None if upgrade.startswith(RPM) else 1  # for rpm, a failed scriptlet after the installation is only a warning
            run(f"{install} && systemctl start kvd && echo KVD_ELECTION_TIMEOUT=never >/etc/default/kvd")
            before = MACHINE.show("MainPID")
            self.assertRegex(run(upgrade, code), "(?s)is 'never'.*kvd.service would not start")
            self.assertEqual(MACHINE.show("MainPID"), before)
            self.assertIn("kvd.service has not started again", run(f"KVD_SKIP_CHECK=1 {upgrade}", code))
            run(f"rm /etc/default/kvd && {upgrade} && kvctl put a b")
            run(f"{remove} && rm -r /etc/kvd /etc/default/kvd-backup /var/lib/kvd && userdel kvd")

    def test_an_existing_account_and_linked_settings_are_used(self):
        for install, remove in (("ln -s old/install.sh link && sh link", "./link --remove"), (f"{RPM} -i old.rpm", f"{RPM} -e kvd")):
            run(f"useradd -N kvd && mkdir /etc/kvd && ln -s /mnt/kvd.conf /etc/kvd && {install}")
            self.assertIn("kvd", run("id -Gn kvd").split())
            self.assertEqual(run("readlink /etc/kvd/kvd.conf"), "/mnt/kvd.conf\n")
            run(f"{remove} && rm -r /etc/kvd /etc/default/kvd-backup /var/lib/kvd && userdel kvd && groupdel kvd")

    def test_an_installation_on_a_full_disk_leaves_no_file(self):
        run("mount -t tmpfs -o size=1M small /usr/local")
        self.addCleanup(run, "umount /usr/local && rm -r /etc/kvd /etc/default/kvd-backup")
        self.assertIn("nothing was installed", run("! old/install.sh"))
        self.assertEqual(run("find /usr/local ! -type d"), "")

    def test_the_archive_is_not_installed_where_a_purge_would_delete_its_settings(self):
        (HOME / "removed/DEBIAN").mkdir(parents=True)
        (HOME / "removed/DEBIAN/control").write_text("Package: kvd\nVersion: 0.1\nArchitecture: all\nMaintainer: kvd\nDescription: kvd\n")
        run("install /bin/true removed/DEBIAN/postrm && dpkg-deb --build removed && dpkg -i removed.deb && dpkg --remove kvd")
        self.addCleanup(run, "dpkg --purge kvd kv-tools")
        self.assertIn("dpkg --purge kvd kv-tools", run("! old/install.sh"))
        self.assertFalse(exists("/usr/local/bin/kvd"))

    def test_no_package_is_installed_behind_the_archive(self):
        run("old/install.sh")
        self.assertIn("install.sh --remove", run(f"! {RPM} -i old.rpm"))
        for package in (*PACKAGES.glob("kvd_*.deb"), *PACKAGES.glob("kv-tools_*.deb")):
            shutil.copy(package, HOME)
            self.assertIn("install.sh --remove", run(f"! dpkg -i {package.name}"))
        self.assertFalse(exists("/usr/bin/kvd"))
        run("dpkg --purge kvd kv-tools && ls /etc/kvd/kvd.conf /etc/default/kvd-backup")
        run("old/install.sh --remove && rm -r /etc/kvd /etc/default/kvd-backup /var/lib/kvd && userdel kvd")

    def test_each_bundled_library_has_a_version_and_a_licence(self):
        components = json.loads((HOME / "old/share/kvd/sbom.cdx.json").read_text())["components"]
        self.assertRegex(" ".join(one["name"] for one in components), "leveldb.*protobuf.*ssl")
        for one in components:
            self.assertRegex(one["version"], r"^\d", one)
            self.assertTrue(list((HOME / "old/share/licenses/kvd" / one["name"]).iterdir()), one)
        runtime = [file.read_bytes() for file in HOME.glob("old/share/licenses/kvd/libstdc*/*") if file.is_file()]
        self.assertIn(b"Version 3, 29 June 2007", b"".join(runtime), "the text of the GPL")

    def test_the_links_of_the_guides_to_the_reference_lead_to_files(self):
        guides = HOME / "old/man/guides"
        links = {link for page in guides.glob("*.md") for link in re.findall(r"\]\((\.\./\.\./lib[^)#]+)", page.read_text())}
        self.assertIn("../../libkv/api/ETCD_API.md", links)
        self.assertEqual([link for link in links if not (guides / link).is_file()], [])

    def test_the_symbol_check_names_a_file_that_needs_a_newer_glibc(self):
        check = [SOURCE / "tools/devkit/needed_glibc.sh", HOME / "old/bin"]
        needed = subprocess.check_output(check, text=True).strip()
        subprocess.run([*check, needed], check=True)
        done = subprocess.run([*check, f"2.{int(needed.split('.')[1]) - 1}"], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, rf"kv\w+ needs GLIBC_{needed}")

    def test_the_cas_of_each_distribution_are_trusted(self):
        (HOME / "tls").mkdir()
        issued = Authority(HOME / "tls").issue("server")
        url = "https://127.0.0.1:4379"
        run(f"systemd-run --same-dir --unit tls --service-type notify $PWD/old/kvd --data-dir data --{{listen,advertise}}-client-urls={url}"
            f" --cert-file tls/{issued.certificate.name} --key-file tls/{issued.key.name}")
        self.addCleanup(run, "systemctl stop tls")
        put = f"old/kvctl --endpoints {url} put a b"
        self.assertIn("certificate", run(f"! {put}"))
        for bundle in ("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"):
            run(f"install -D tls/{issued.authority.name} {bundle} && {put} && rm {bundle}")


if __name__ == "__main__":
    unittest.main(verbosity=1, failfast=True)
