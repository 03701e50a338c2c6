#!/usr/bin/env python3
"""Every disaster in man/guides/recovery.md happens to a cluster of three machines, and the commands of the page end it.

usage: debian.sh python3 -B disasters_test.py

The page is the script. A line `a# COMMAND` is a command on machine a. The lines after it must be in its output, in this order;
`...` stands for any text, and a time for any time. The actual time then takes its place in later commands.
Likewise, 4712 stands for any revision, and 4711 for the one before it.
"""

import json
import re
import shutil
import sys
import tempfile
import unittest
from dataclasses import dataclass, field
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import stopwatch  # noqa: E402
import testenv  # noqa: E402
from certificates import Authority  # noqa: E402
from container import PATIENCE  # noqa: E402
from manual_page import Guide  # noqa: E402
from service_test import ServiceMachine  # noqa: E402
from waiting import wait_until  # noqa: E402

PAGE = testenv.MANUAL / "man/guides/recovery.md"
MEMBERS = ",".join(f"{name}=https://10.0.0.{number}:2380" for number, name in enumerate("abc", 1))
BACKUPS = "/var/lib/kvd-backup"
BACKUP = f"{BACKUPS}/2026-12-23T020000Z.snap"
TIME = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d"
REVISION, PREVIOUS_REVISION = "4712", "4711"
# The state that these show may change for a while, so they are repeated until they print what the page says.
OBSERVATIONS = ("kvctl doctor", "journalctl")
# The log is compacted early, so that a member needs a snapshot after few writes.
SETTINGS = "snapshot-count = 500\nsnapshot-catchup-entries = 50\n"
# The data directory of a is a volume, and that of b has the default layout. That of c is a volume, with its log on another one.
VOLUME = "mkdir -p /srv/{0} {1} && mount --bind /srv/{0} {1} && mkdir -m 700 {1}/lost+found && chown kvd: {1}"
LAYOUTS = {
    "a": VOLUME.format("data", "/var/lib/kvd"),
    "b": "true",
    "c": VOLUME.format("data", "/var/lib/kvd") + " && " + VOLUME.format("log", "/mnt/log")
         + " && echo wal-dir = /mnt/log >>/etc/kvd/kvd.conf && mkdir /etc/systemd/system/kvd.service.d"
         + " && printf '[Service]\\nReadWritePaths=/mnt/log\\n' >/etc/systemd/system/kvd.service.d/log.conf && systemctl daemon-reload",
}
EMPTY = re.compile(r'rm -rf /var/lib/kvd/\*|find /var/lib/kvd/ .* -exec mv .* \+')
# What the page says about emptying a data directory in these layouts.
EMPTIED = {"a": "mkdir -m 700 /var/lib/kvd/lost+found", "b": "true",
           "c": "rm -rf /mnt/log/* && mkdir -m 700 /mnt/log/lost+found /var/lib/kvd/lost+found"}


@dataclass
class Step:
    machine: str
    command: str
    output: list = field(default_factory=list)


def read_page() -> dict:
    """Returns the steps of each section that has some, by its name in kvd-recovery(7)."""
    _, *parts = re.split(r"^## (.*)$", PAGE.read_text(encoding="utf-8"), flags=re.MULTILINE)
    sections = {}
    for title, text in zip(parts[::2], parts[1::2], strict=True):
        steps = []
        blocks = "".join(re.findall(r"^```console\n(.*?)^```", text, re.MULTILINE | re.DOTALL))
        for line in re.sub(r"\\\n +", "", blocks).splitlines():
            if prompt := re.match(r"([abc])# (.*)", line):
                steps.append(Step(*prompt.groups()))
            elif steps:
                steps[-1].output.append(line)
        if steps:
            sections[title.upper()] = steps
    return sections


def pattern_of(line: str) -> str:
    def pattern(word: str) -> str:
        if re.fullmatch(TIME, word):
            return f"({TIME})"
        if word == REVISION:
            return r"(\d+)"
        return ".*" if word == "..." else re.escape(word)

    return "".join(map(pattern, re.split(rf"({TIME}|{REVISION}|\.\.\.)", line)))


class FollowsPage:
    """For a test case that has the attributes `page`, `seen` and `times`, and runs commands with `on`."""

    def follow(self, title: str, begin: int = 0, end: int | None = None) -> None:
        """Runs the steps of a section of the page."""
        for step in self.page[title][begin:end]:
            self.seen.add((title, step.command))
            command = re.sub(TIME, lambda time: self.times.get(time[0], time[0]), step.command)
            command = re.sub(PREVIOUS_REVISION, lambda _: str(int(self.times[REVISION]) - 1), command)
            print(f"{step.machine}# {command}", flush=True)
            for is_last in stopwatch.attempts(PATIENCE, pause=0.2):
                if self.shows(output := self.on(step.machine, command, None if step.output else 0), step.output):
                    break
                self.assertTrue(command.startswith(OBSERVATIONS) and not is_last,
                                f"{title}: {command}\nprints:\n{output}\ninstead of:\n" + "\n".join(step.output))

    def shows(self, output: str, lines: list) -> bool:
        """Whether the output contains the lines of the page. Remembers the times and revisions in them."""
        found = re.search(r".*\n(?:.*\n)*?.*".join(map(pattern_of, lines)), output)
        if found:
            self.times.update(zip(re.findall(f"{TIME}|{REVISION}", "\n".join(lines)), found.groups(), strict=True))
        return found is not None


class Disasters(FollowsPage, unittest.TestCase):
    """One cluster for all of them, in the order of the page."""

    @classmethod
    def setUpClass(cls):
        cls.page = read_page()
        cls.seen = set()
        cls.times = {}  # in the page, and the actual ones
        cls.keys = set()  # that must exist
        cls.machines = {name: ServiceMachine(name) for name in "abc"}
        created = cls.machines["a"].console(f"kvctl cert create --initial-cluster {MEMBERS}")
        cls.client = " && ".join(re.findall(r"^  (export .*)$", created, re.MULTILINE))
        for name, machine in cls.machines.items():
            cls.copy(f"certs/{name}/*", f"10.0.0.{'abc'.index(name) + 1}")
            machine.console(f"printf '{SETTINGS}' >>/etc/kvd/kvd.conf; chown kvd: /etc/kvd/*")
            machine.console(LAYOUTS[name])
        for start in [machine.start("systemctl start kvd") for machine in cls.machines.values()]:
            start.communicate(timeout=PATIENCE)

    @classmethod
    def copy(cls, files: str, address: str) -> None:
        """Does what `scp FILES root@ADDRESS:/etc/kvd/` on machine a would do, as the machines have no SSH."""
        target = cls.machines["abc"[int(address[-1]) - 1]].root / "etc/kvd"
        for path in cls.machines["a"].path("/root").glob(files):
            (target / path.name).write_bytes(path.read_bytes())

    def on(self, machine: str, command: str, exits: int | None = 0) -> str:
        """Runs a command as root, who can use kvctl on machine a."""
        if files := re.match(r"scp (.*) root@([\d.]+):/etc/kvd/$", command):
            for one in files[1].split():
                self.copy(one, files[2])
            return ""
        command = EMPTY.sub(lambda found: f"{found[0]} && {EMPTIED[machine]}", command)
        return self.machines[machine].console(f"{self.client} && {command}", exits)

    def write(self, *keys: str) -> None:
        for key in keys:
            self.on("a", f"kvctl put {key} 1")
            self.keys.add(key)

    def assert_lost(self, *keys: str) -> None:
        """These keys do not exist any more, but all others that were written, and no more."""
        self.keys.difference_update(keys)
        lines = self.on("a", "kvctl export -q").splitlines()
        self.assertEqual([json.loads(line)["key"] for line in lines], sorted(self.keys))

    def lose(self, *machines: str) -> None:
        for name in machines:
            self.on(name, "systemctl stop kvd; rm -rf /var/lib/kvd/*")

    def back_up(self) -> None:
        self.on("a", f"rm -rf {BACKUPS} && mkdir {BACKUPS} && kvctl snapshot save {BACKUP}")

    def archive(self, last_key: str) -> None:
        """Archives the log up to the write of this key, which a member without further writes notes within a second."""
        self.on("a", f"until kvwal archive /var/lib/kvd --to {BACKUPS}/log && kvwal grep {last_key} {BACKUPS}/log; do sleep 0.1; done")

    def test_1_one_disk_lost(self):
        self.write("app/name", "x")
        self.lose("b")
        self.follow("ONE DISK LOST")
        self.assert_lost()

    def test_2_majority_lost(self):
        self.on("a", "kvctl wait member a synced --timeout 60s")
        self.lose("b", "c")
        self.follow("MAJORITY LOST")
        self.follow("ADDING THE OTHER MEMBERS")
        self.assert_lost()

    def test_3_all_members_lost(self):
        self.back_up()
        self.write("archived")
        self.archive("archived")
        self.write("lost")
        self.lose("a", "b", "c")
        self.follow("ALL MEMBERS LOST")
        guide = Guide("man/guides/backups.md")  # to which that section leads
        self.on("a", guide.command("kvsnap restore backup.kvsnap --data-dir /var").replace("backup.kvsnap", BACKUPS))
        self.on("a", guide.command("systemctl enable"))
        self.follow("ADDING THE OTHER MEMBERS")
        self.assert_lost("lost")

    def test_4_keys_deleted(self):
        self.write("later")
        self.back_up()
        self.on("a", "kvctl del app/ --prefix")
        self.follow("KEYS DELETED", end=4)
        self.assert_lost()
        revision = self.on("a", "kvctl del app/ --prefix && kvctl put last 2 --print-rev").split()[-1]
        self.on("a", f"kvctl compaction {revision}")
        self.archive("last")
        self.follow("KEYS DELETED", begin=4)
        self.on("a", "kvctl del last")
        self.assert_lost()

    def test_5_disk_full(self):
        self.on("b", "systemctl stop kvd && cp -a /var/lib/kvd /root/kvd && mount -t tmpfs -o size=400m tmpfs /var/lib/kvd"
                     " && cp -a /root/kvd/. /var/lib/kvd && rm -r /root/kvd && systemctl start kvd"
                     " && mkdir /var/lib/kvd/member/snap/db/before-recovery-1")
        self.on("b", "cat /dev/zero >/var/lib/kvd/member/snap/db/before-recovery-1/data", exits=1)
        self.fill_log()
        self.follow("DISK FULL")
        self.assert_lost()

    def fill_log(self) -> None:
        """Writes more than the members keep in their logs, and the same amount on every machine.

        A warm-up would write as much as the machine can, and the more data a member has, the less often it looks for damage.
        """
        self.on("a", "kvctl bench put --endpoints https://10.0.0.1:2379 --total 2000 --warm-up 0s --val-size 5000 --key-space 1"
                     " --prefix bench/ && kvctl del bench/ --prefix")

    def test_5_disk_with_damaged_data(self):
        self.on("b", "rm /var/lib/kvd/member/snap/db/snap/*/CURRENT")
        self.follow("DAMAGED DATA")
        self.assert_lost()

    def test_6_certificates_expired(self):
        work = Path(tempfile.mkdtemp(prefix="expired-"))
        self.addCleanup(shutil.rmtree, work)
        certs = self.machines["a"].path("/root/certs")
        shutil.copy(certs / "ca.crt", work / "ca.pem")
        shutil.copy(certs / "ca.key", work / "ca.key")
        authority = Authority(work)
        for name, machine in self.machines.items():
            shutil.copy(certs / name / "member.crt", work / f"{name}.pem")
            shutil.copy(certs / name / "member.key", work / f"{name}.key")
            authority.set_expiry(name, -60)
            (machine.root / "etc/kvd/member.crt").write_bytes((work / f"{name}.pem").read_bytes())
        for name in "abc":
            self.on(name, "systemctl restart --no-block kvd")
        self.follow("CERTIFICATES EXPIRED")
        self.assert_lost()

    def test_7_member_far_behind(self):
        def snapshots() -> int:
            return self.on("b", "journalctl -u kvd -o cat -g snapshot-installed").count("event=")

        before = snapshots()
        self.on("b", "systemctl stop kvd")
        self.fill_log()
        self.follow("MEMBER FAR BEHIND")
        wait_until(lambda: snapshots() > before, "the snapshot is logged")
        self.assertEqual(snapshots(), before + 1)
        self.assert_lost()

    def test_8_old_data_directory_started(self):
        title = "OLD DATA DIRECTORY STARTED"
        self.on("b", "systemctl stop kvd && cp -a /var/lib/kvd /root/old && systemctl start kvd")
        self.write("y")
        self.on("a", "kvctl wait member b synced --timeout 60s")
        for symptom in (0, 1):
            self.on("b", "systemctl stop kvd; rm -r /var/lib/kvd/* && cp -a /root/old/. /var/lib/kvd; systemctl start kvd", None)
            self.follow(title, symptom, symptom + 1)
            self.follow(title, 2)
        self.assert_lost()

    def test_9_two_clusters(self):
        self.back_up()
        self.write("app/new")
        self.lose("a")
        self.on("a", f"kvsnap restore {BACKUP} --data-dir /var/lib/kvd --name a --initial-cluster a=https://10.0.0.1:2380"
                     " && systemctl start kvd")
        self.follow("TWO CLUSTERS")
        self.follow("ADDING THE OTHER MEMBERS")
        self.assert_lost("app/new")

    def test_all_commands_of_the_page_were_run(self):
        commands = {(title, step.command) for title, steps in self.page.items() for step in steps}
        self.assertEqual(commands - self.seen, set())


if __name__ == "__main__":
    unittest.main(verbosity=2, failfast=True)
