#!/usr/bin/env python3
"""Tests tools/systemd/kvd.service, and kvctl in a service, with a real systemd, on machines with a clean Debian.

usage: debian.sh python3 -B service_test.py
"""

import re
import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import stopwatch  # noqa: E402
import testenv  # noqa: E402
from container import PATIENCE, Container  # noqa: E402

PEERS = "a=http://10.0.0.1:2380,b=http://10.0.0.2:2380,c=http://10.0.0.3:2380"


class ServiceMachine(Container):
    """Has the programs of the build and the unit of the source tree, without packages."""

    def __init__(self, name: str, settings: str = ""):
        super().__init__(name)
        for program in ("kvd", "kvctl", "kvsnap", "kvwal"):
            shutil.copy(testenv.binary(program), self.root / "usr/bin")
        for library in (testenv.bin_dir().parent / "lib").glob("lib*.so.*.*.*"):
            shutil.copy(library, self.root / "usr/lib" / re.sub(r"\.\d+$", "", library.name))  # the SONAME
        shutil.copy(testenv.ROOT / "tools/systemd/kvd.service", self.root / "etc/systemd/system")
        self.console("useradd --system --home-dir /var/lib/kvd --shell /usr/sbin/nologin kvd")
        self.console("systemctl daemon-reload")
        (self.root / "etc/kvd").mkdir()
        self.configure(settings)

    def wait_for_entry(self, *fields: str) -> str:
        """Waits for an entry of the journal with these fields, and returns the message of the first one."""
        for _ in stopwatch.attempts(PATIENCE):
            if found := self.console(" ".join(("journalctl --unit kvd --output cat", *fields))):
                return found
        raise AssertionError(f"not in the journal: {fields}\n" + self.console("journalctl -u kvd"))


class Service(unittest.TestCase):
    def test_one_machine(self):
        """One test for the whole life of a service, because each start takes a while."""
        machine = ServiceMachine("a", "name: one\n")
        machine.console("systemctl start kvd")
        self.assertTrue((machine.root / "var/lib/kvd/member/snap/db/identity").exists(), "the default data directory")
        self.assertIn("name=one", machine.wait_for_entry("KVD_EVENT=serving", "KVD_NAME=one", "PRIORITY=6",
                                                         "SYSLOG_IDENTIFIER=kvd"))
        machine.console("systemd-analyze security --threshold=20 kvd")

        process = machine.show("MainPID")
        machine.configure("name: one\nlog-level: debug\nio-threads: 2\n")
        machine.console("systemctl reload kvd")
        machine.wait_for_entry("KVD_EVENT=settings-reloaded", "KVD_CHANGED=log-level", "KVD_NEEDS_RESTART=io-threads")
        machine.configure("name: one\nlog-level: loud\n")
        machine.console("systemctl reload kvd", code=1)
        machine.console(f"kill -HUP {process}")
        machine.wait_for_entry("KVD_EVENT=settings-not-reloaded", "PRIORITY=3")
        self.assertEqual((machine.show("ActiveState"), machine.show("MainPID")), ("active", process))

        machine.console("systemctl restart kvd", code=1)
        self.assertEqual((machine.show("ActiveState"), machine.show("NRestarts")), ("failed", "0"))
        self.assertIn("/etc/kvd/kvd.conf line 2: log-level is 'loud'", machine.console("systemctl status kvd", code=3))

        machine.configure("name: one\ndata-dir: /var/lib/kvd/elsewhere\n")
        machine.console("systemctl start kvd")
        self.assertTrue((machine.root / "var/lib/kvd/elsewhere/member/snap/db/identity").exists(), "the file comes before the unit")

    def test_the_first_machine_waits_for_the_second(self):
        """The start takes longer than systemd allows for one that does not ask for more time."""
        b, c = (ServiceMachine(name, f"name: {name}\ninitial-cluster: {PEERS}\nbootstrap-expect: 2\n"
                               f"listen-client-urls: {host}:2379\nadvertise-client-urls: {host}:2379\n"
                               f"listen-peer-urls: {host}:2380\ninitial-advertise-peer-urls: {host}:2380\n")
                for name, host in (("b", "http://10.0.0.2"), ("c", "http://10.0.0.3")))
        limits = b.root / "etc/systemd/system/kvd.service.d"
        limits.mkdir()
        (limits / "limits.conf").write_text("[Service]\nTimeoutStartSec=2\n")
        b.console("systemctl daemon-reload")
        start = b.start("systemctl start kvd")
        b.wait_for_entry("KVD_EVENT=waiting-for-members")
        self.assertEqual(b.show("ActiveState"), "activating")
        self.assertIn("waiting for a at http://10.0.0.1:2380", b.show("StatusText"))
        c.console("systemctl start kvd")
        output = start.communicate(timeout=PATIENCE)[0]
        self.assertEqual(start.returncode, 0, output)
        self.assertEqual(b.show("NRestarts"), "0")


class Commands(unittest.TestCase):
    """kvctl as the main process of a service that runs a command. flock is the control."""

    @classmethod
    def setUpClass(cls):
        cls.machine = ServiceMachine("d")
        (cls.machine.root / "family").write_text("sleep 9999 & setsid sleep 9999 & echo began >/run/$1; wait")
        cls.machine.console("kvctl cert create --initial-cluster d=https://10.0.0.4:2380 --output-dir /root/certs && "
                            f"echo 'timeout = {PATIENCE}s' >>/root/certs/d/kvctl.conf && cp /root/certs/d/* /etc/kvd && "
                            "chown kvd: /etc/kvd/* && echo initial-cluster-state = new >>/etc/kvd/kvd.conf && "
                            "systemctl start kvd && kvctl put event 1")

    def until(self, condition: str) -> None:
        self.machine.console(f"until {condition}; do [ $SECONDS -lt 60 ] || exit 1; sleep 0.05; done")

    def stop(self, unit: str) -> str:
        """Returns the result of a unit after it was stopped."""
        return self.machine.console(f"systemctl stop {unit}; systemctl show --value --property Result {unit}").strip()

    def test_doctor_needs_no_options_on_a_member_with_tls(self):
        self.assertIn("1 member checked", self.machine.console("kvctl doctor || [ $? = 1 ]"))  # the disk may be slow

    def test_a_holder_stops_cleanly_and_leaves_nothing_behind(self):
        runners = {"flock": "flock -o /run/file", "lock": "kvctl lock NAME --ttl 600", "elect": "kvctl elect NAME me --ttl 600",
                   "lease": "kvctl lease run --ttl 600", "watch": "kvctl watch event --rev 1 --"}
        # With KillMode=process, systemd leaves the command to kvctl, where flock would leave it running.
        ways = (("control-group", "SIGTERM"), ("process", "SIGTERM"), ("process", "SIGINT"), ("process", "SIGHUP"), ("process", "SIGKILL"))
        units = {f"{name}-{mode}-{signal}": (runner, mode, signal) for name, runner in runners.items() for mode, signal in ways
                 if name != "flock" or mode == "control-group"}
        for unit, (runner, mode, signal) in units.items():
            self.machine.console(f"systemd-run --unit {unit} -p KillMode={mode} -p KillSignal={signal} {runner.replace('NAME', unit)} "
                                 f"env --default-signal bash /family {unit}")
        for unit, (_, _, signal) in units.items():
            with self.subTest(unit):
                has_processes = f"grep -qs . /sys/fs/cgroup/system.slice/{unit}.service/cgroup.procs"
                self.until(f"test -s /run/{unit} && {has_processes}")
                self.assertEqual(self.stop(unit), "signal" if signal == "SIGKILL" else "success")
                self.until(f"! {has_processes}")
                if signal != "SIGKILL":
                    self.machine.console(f"kvctl get --prefix {unit}/", code=1)

    def test_a_waiter_stops_cleanly_and_leaves_the_queue(self):
        self.machine.console("kvctl put queue/first 1")
        for name, runner in (("lock", "kvctl lock queue --ttl 600"), ("elect", "kvctl elect queue me --ttl 600")):
            for signal in ("SIGTERM", "SIGINT", "SIGHUP"):
                with self.subTest(name, signal=signal):
                    self.machine.console(f"systemd-run --unit waiting-{name}-{signal} -p KillSignal={signal} {runner} touch /run/ran")
                    self.until('[ "$(kvctl get --prefix queue/ --count-only)" = 2 ]')
                    self.assertEqual(self.stop(f"waiting-{name}-{signal}"), "success")
                    self.assertEqual(self.machine.console("kvctl get --prefix queue/ --count-only; test ! -e /run/ran"), "1\n")


if __name__ == "__main__":
    unittest.main(verbosity=1)
