#!/usr/bin/env python3
"""The steps in the life of a cluster. run.py starts the machines for them; each step depends on those before it.

The operator's commands come from the manual and from what the programs print. Only placeholders, names and addresses are replaced.
The machine home has the CA, the private key of the backups, and the remote. The member on a keeps the package's name, default.
"""

import json
import re
import shlex
import ssl
import sys
import unittest
from dataclasses import dataclass
from pathlib import Path

sys.path.extend(str(Path(__file__).resolve().parents[1] / folder) for folder in ("support", "documents", "packages"))

from backup_machine import DISK, SETTINGS, STORAGE, STORAGE_REMOTE, STORAGE_UNIT
from container import PATIENCE
from disasters_test import BACKUPS, PAGE, FollowsPage, read_page
from document_test import PASSWORD
from host import Host, reboot
from manual_page import Guide
from waiting import wait_until

PACKAGES = Path(sys.argv.pop())
INSTALL, GETTING_STARTED, TLS, MEMBERSHIP, BACKUP_GUIDE = (
    Guide(f"man/guides/{name}.md") for name in ("building", "getting-started", "tls", "membership", "backups"))
CONFIGURATION, RCLONE_CONFIG = "/etc/kvd/kvd.conf", "/etc/kvd/rclone.conf"
# The operator's own settings, which differ from the defaults.
QUOTA, KEEP_DAYS = 3 << 30, 30
DIRECTORY, REMOTE = f"{DISK}/kvd", "s3:bucket/kvd"
NO_BACKUPS = "no member makes continuous backups"
NO_QUORUM = "the cluster may have no quorum"  # all that doctor can tell without a login


def adapt(command: str, replacements: dict) -> str:
    for old, new in replacements.items():
        assert old in command, f"{old!r} is not in: {command}"
        command = command.replace(old, new)
    return command


def printed(output: str, *programs: str) -> list:
    """Returns the commands that a program has printed as the next steps, if they begin with one of these words."""
    found = re.findall(rf"(?m)^  ((?:{'|'.join(programs)}) .*)", output)
    assert found, f"no {' or '.join(programs)} in:\n{output}"
    return found


def keys_of(export: str) -> dict:
    return {line["key"]: line["value"] for line in map(json.loads, export.splitlines())}


@dataclass
class State:
    """What the store had at a revision."""

    revision: int
    keys: dict
    history: str  # the option of kvsnap that selects its history, if it needs one

    def dump(self, place: str) -> str:
        return f"kvsnap dump {place} --rev {self.revision} {self.history} -w jsonl"


class Operator(FollowsPage, unittest.TestCase):
    """Works on the cluster, and knows what it must contain."""

    @classmethod
    def setUpClass(cls):
        cls.page, cls.seen, cls.times = read_page(), set(), {}
        cls.home = Host("home")
        cls.members = {}  # the machines that run, by the name of their member
        cls.logins = {}  # the option of kvctl for each user, once authentication is on
        cls.keys = {}  # the acknowledged writes
        cls.backups = {}  # for each machine with the backup service, the states that its directory must have
        cls.uploaded = []  # the states that the remote must have
        cls.outputs = {}  # what the operator has kept for later
        cls.history = ""  # see State

    def install(self, host: Host) -> Host:
        host.let_apt_assume_yes()
        host.copy_packages(PACKAGES, "root/build/packages")
        host.type(adapt(INSTALL.command("sudo apt install"), {"sudo ": ""}))
        if self.logins:
            self.log_in(host)
        return host

    def log_in(self, host: Host) -> None:
        host.export("export KVCTL_USER=root")

    def add_own_settings(self, host: Host) -> None:
        host.append(CONFIGURATION, f"quota-backend-bytes = {QUOTA}")
        host.remember(CONFIGURATION)

    def restart_with_own_settings(self, host: Host) -> None:
        self.add_own_settings(host)
        host.type(MEMBERSHIP.quoted("systemctl restart"))

    def run_printed(self, output: str, host: Host, programs: tuple = ("scp", "ssh")) -> None:
        """Runs the commands that `kvctl cert create` has printed for one machine."""
        commands = [command for command in printed(output, *programs) if f"root@{host.address}" in command]
        self.assertEqual(len(commands), len(programs), output)
        for command in commands:
            if command.startswith("scp"):
                self.home.scp(command, host)
            else:
                host.type(shlex.split(command)[2])

    def create_certificates(self, more: str = "") -> str:
        return self.home.type(adapt(TLS.command("kvctl cert create --initial-cluster a=https://10."), {" a=": " default="}) + more)

    def update_lists_of_members(self) -> None:
        [line] = re.findall(r"(?m)^ +(initial-cluster = .*)", MEMBERSHIP.text)
        line = adapt(line, {" a=": " default=", "http:": "https:"})
        [export] = re.findall(r"(?m)^ +(export KVCTL_ENDPOINTS=.*)", MEMBERSHIP.text)
        export = adapt(export, {"10.": "https://10."})
        for host in self.members.values():
            host.type(f"sed -i 's|^initial-cluster = .*|{line}|' {CONFIGURATION}")
            host.type(f"sed -i 's|^endpoints = .*|endpoints = {export.partition('=')[2]}|' /etc/kvd/kvctl.conf")
            host.remember(CONFIGURATION)
            self.assertIn(line, host.settings[CONFIGURATION])
        self.home.export(export)

    def set_up_backups(self, host: Host) -> None:
        host.run(f"mkdir /srv/disk {DISK}; echo '/srv/disk {DISK} none bind' >>/etc/fstab; systemctl daemon-reload; mount {DISK}")
        host.type(f"{BACKUP_GUIDE.command('kvsnap setup --to')} --keep-days {KEEP_DAYS}")
        self.connect_to_remote(host)
        host.type(BACKUP_GUIDE.command("chown root:kvd"))
        host.type(adapt(BACKUP_GUIDE.command("kvsnap setup --remote"), {"age1...": self.outputs["public key"]}))
        host.remember(SETTINGS)
        host.remember(RCLONE_CONFIG)
        self.assertIn(f"\nKEEP_DAYS={KEEP_DAYS}\n", host.settings[SETTINGS])
        self.backups[host] = []

    def connect_to_remote(self, host: Host, file: str = RCLONE_CONFIG) -> None:
        host.copy_rclone_and_age()
        host.path(file).parent.mkdir(parents=True, exist_ok=True)
        host.path(file).write_text(f"[s3]\n{STORAGE_REMOTE}")

    def lose(self, name: str) -> None:
        host = self.members.pop(name)
        host.lose()
        self.backups.pop(host, None)

    def on(self, machine: str, command: str, exits: int | None = 0) -> str:
        """Runs a command of kvd-recovery(7), on the member that plays the part of its machine a, b or c."""
        command = re.sub(r"(?<=member )(add )?b\b", r"\1e", command).replace("10.0.0.2", self.members["e"].address)
        return self.members[self.parts[machine]].type(command.replace(BACKUPS, DIRECTORY), exits)

    def kvctl(self, words: str, user: str = "root", host: Host | None = None) -> str:
        """Asks only the member on `host`."""
        host = host or next(iter(self.members.values()))
        return host.run(f"{self.client(host, user)} {words}")

    def client(self, host: Host, user: str = "root") -> str:
        return f"kvctl --timeout {PATIENCE}s " + (f"--endpoints https://{host.address}:2379 {self.logins[user]}" if self.logins else "")

    def put(self, key: str, value: str, user: str = "root", host: Host | None = None) -> int:
        """Returns the revision."""
        revision = int(self.kvctl(f"put {key} {value} --print-rev", user, host).split()[-1])
        self.keys[key] = value
        return revision

    def write(self) -> State:
        """Writes a new key at each member, as a user who may write nowhere else."""
        revisions = [self.put(f"cfg/{len(self.keys)}", self.id().rpartition(".")[2], "alice", host) for host in self.members.values()]
        return State(revisions[-1], dict(self.keys), self.history)

    def reboot_and_check(self) -> None:
        self.write()
        reboot(list(self.members.values()))
        self.check()

    def check(self) -> None:
        for name, host in self.members.items():
            host.wait_for("systemctl is-active kvd")
            self.check_member(name, host)
        state = self.write()
        for host, states in self.backups.items():
            states.append(state)
            self.uploaded.append(state)
            host.wait_for(BACKUP_GUIDE.command("kvsnap status"))
            self.check_backups(host, DIRECTORY, states)
            self.check_backups(self.home, f"{REMOTE} --identity key.txt", self.uploaded)
            self.home.type(BACKUP_GUIDE.command("kvsnap test"))
        print(f"{', '.join(self.members)}: all {len(self.keys)} keys are there, and {len(self.uploaded)} states on the remote", flush=True)

    def check_member(self, name: str, host: Host) -> None:
        self.assertEqual(keys_of(self.kvctl("export -q", host=host)), self.keys, f"the keys at {name}")
        listed = json.loads(self.kvctl("member list -w json", host=host))["members"]
        self.assertCountEqual([(one["name"], one.get("isLearner", False)) for one in listed], [(one, False) for one in self.members])
        self.assertEqual({file: host.path(file).read_text() for file in host.settings}, host.settings, f"the settings of {name}")
        [endpoint] = json.loads(self.kvctl("endpoint status -w json", host=host))
        self.assertEqual(endpoint["Status"]["dbSizeQuota"], QUOTA, f"the quota in use at {name}")
        if self.logins:
            self.assertIn("permission denied", host.run(f"{self.client(host, 'alice')} put elsewhere 1", 77))

    def check_backups(self, reader: Host, place: str, states: list) -> None:
        """Only the newest state may still be on its way."""
        reader.wait_for(states[-1].dump(place))
        for state in states:
            self.assertEqual(keys_of(reader.run(state.dump(place))), state.keys, f"{place} at revision {state.revision}")


class Life(Operator):
    def test_01_one_server(self):
        a = self.members["default"] = self.install(Host("a", "10.0.0.1"))
        self.add_own_settings(a)
        a.type(adapt(GETTING_STARTED.command("sudo systemctl"), {"sudo ": ""}))
        a.type(GETTING_STARTED.command("kvctl endpoint health"))
        self.put("app/name", "shop")
        self.reboot_and_check()

    def test_02_tls_and_users(self):
        a = self.members["default"]
        self.install(self.home)
        created = self.outputs["created"] = self.create_certificates()
        self.run_printed(created, a)
        self.restart_with_own_settings(a)
        for command in printed(created, "export"):
            self.home.export(command)
        self.assertIn("https://10.0.0.1:2380", self.home.type(MEMBERSHIP.quoted("kvctl member list")))

        for beginning in ("kvctl user add root", "kvctl auth enable", "kvctl --user root role add", "kvctl --user root user add"):
            self.home.type(TLS.command(beginning))
        self.logins.update({user: f"--user {user}:{PASSWORD}" for user in ("root", "alice")})
        for host in (self.home, a):
            self.log_in(host)
        self.reboot_and_check()

    def test_03_three_servers(self):
        for name, address in (("b", "10.0.0.2"), ("c", "10.0.0.3")):
            host = self.members[name] = self.install(Host(name, address))
            self.home.type(adapt(MEMBERSHIP.quoted("kvctl member add b"), {" b ": f" {name} ", "http://10.0.0.2": f"https://{address}"}))
            self.run_printed(self.outputs["created"], host)
            self.home.type(adapt(MEMBERSHIP.quoted("kvctl wait member b"), {" b ": f" {name} "}))
            self.restart_with_own_settings(host)
        self.home.type(*printed(self.outputs["created"], "kvctl"))
        self.reboot_and_check()

    def test_04_backups(self):
        self.connect_to_remote(self.home, "/root/.config/rclone/rclone.conf")
        self.home.path("/etc/systemd/system/storage.service").write_text(STORAGE_UNIT)
        self.home.run(f"mkdir -p {STORAGE}/bucket; systemctl daemon-reload; systemctl start storage")
        self.home.wait_for("rclone lsf s3:bucket")
        self.outputs["public key"] = re.search(r"age1\w+", self.home.type(BACKUP_GUIDE.command("age-keygen")))[0]
        self.set_up_backups(self.members["b"])
        self.reboot_and_check()

    def test_05_renewal(self):
        self.home.type(f"mkdir old && mv certs/{{{','.join(self.members)},client}} old")
        renewed = self.outputs["renewed"] = self.create_certificates()
        for name, host in self.members.items():
            self.run_printed(renewed, host)
            self.await_certificate(name, host)
        self.reboot_and_check()

    def await_certificate(self, name: str, host: Host) -> None:
        wanted = self.home.path(f"/root/certs/{name}/member.crt").read_text()
        self.assertNotEqual(wanted, self.home.path(f"/root/old/{name}/member.crt").read_text())
        wait_until(lambda: ssl.get_server_certificate((host.address, 2379)) == wanted, f"{name} has its new certificate", PATIENCE)

    def test_06_certificates_arrive_late_at_boot(self):
        """They are missing at first, and then belong to root. Nobody starts kvd after the boot."""
        hosts = list(self.members.values())
        self.write()
        for host in hosts:
            host.run("rm /etc/kvd/*.crt /etc/kvd/*.key")
        reboot(hosts)
        for code, program in ((66, "scp"), (77, "ssh")):
            for host in hosts:
                host.wait_for(f"systemctl show --property ExecMainStatus kvd | grep -x ExecMainStatus={code}")
                self.assertEqual(host.show("ActiveState"), "activating")
            for host in hosts:
                self.run_printed(self.outputs["renewed"], host, (program,))
        self.check()

    def test_07_the_machine_with_the_backups_is_replaced(self):
        self.lose("b")
        self.write()
        e = self.members["e"] = self.install(Host("e", "10.0.0.5"))
        created = self.create_certificates(f",e=https://{e.address}:2380")
        self.home.type(adapt(MEMBERSHIP.command("kvctl member replace b"), {"http:": "https:"}))
        self.run_printed(created, e)
        self.home.type(MEMBERSHIP.command("kvctl wait member e"))
        self.restart_with_own_settings(e)
        self.update_lists_of_members()

        doctor = BACKUP_GUIDE.quoted("kvctl doctor")
        self.assertIn(NO_BACKUPS, self.home.type(doctor, None))
        self.set_up_backups(e)
        self.assertNotIn(NO_BACKUPS, self.home.type(doctor, None))
        self.reboot_and_check()

        # With the new list, a member that has lost its disk finds the cluster.
        self.members["c"].run("systemctl stop kvd; rm -r /var/lib/kvd/*; systemctl start kvd")
        self.home.type(adapt(MEMBERSHIP.command("kvctl wait member e"), {" e ": " c "}))
        self.check()

    def test_08_a_prefix_is_deleted(self):
        """The keys come back from the history, and after a compaction from the backups."""
        self.parts = {"a": "e"}
        self.kvctl("del app/ --prefix")
        self.follow("KEYS DELETED", end=4)
        self.assertEqual(keys_of(self.kvctl("export -q")), self.keys)
        self.kvctl("del app/ --prefix")
        revision = self.write().revision
        self.kvctl(f"compaction {revision}")
        self.follow("KEYS DELETED", begin=4)
        self.reboot_and_check()

    def test_09_the_quorum_is_lost(self):
        self.parts = {"a": "default", "b": "e", "c": "c"}
        for name in ("e", "c"):
            self.members[name].run("systemctl stop kvd; rm -r /var/lib/kvd/*")
        self.assertIn(NO_QUORUM, PAGE.read_text())
        doctor = self.page["MAJORITY LOST"][0]
        wait_until(lambda: NO_QUORUM in self.on(doctor.machine, doctor.command, None), "doctor reports the lost quorum", PATIENCE)
        self.follow("MAJORITY LOST", begin=1)
        self.follow("ADDING THE OTHER MEMBERS")
        self.reboot_and_check()

    def test_10_the_remote_is_restored_on_new_machines(self):
        for name in list(self.members):
            self.lose(name)
        hosts = {"default": Host("new-a", "10.0.0.1"), "b": Host("new-b", "10.0.0.2"), "c": Host("new-c", "10.0.0.3")}
        for host in hosts.values():
            self.install(host)
            self.run_printed(self.outputs["created"], host, ("scp",))
            self.run_printed(self.outputs["renewed"], host, ("ssh",))  # this one does not start kvd
            self.add_own_settings(host)
        self.members.update(hosts)

        first = hosts.pop("default")
        self.connect_to_remote(first)
        first.path("/root/key.txt").write_text(self.home.path("/root/key.txt").read_text())
        first.type(BACKUP_GUIDE.command("export RCLONE_CONFIG"))
        first.type(adapt(BACKUP_GUIDE.command("kvsnap restore s3:"), {"--name a": "--name default", " a=": " default="}))
        first.type(BACKUP_GUIDE.command("systemctl enable"))
        # The remote does not show that the old cluster is lost, so kvsnap asks which one is meant.
        identity = first.run("cat /var/lib/kvd/member/snap/db/identity")
        self.history = "--history " + re.search(r"cluster 0*(\w+)", identity)[1]
        for name, host in hosts.items():
            first.type(adapt(BACKUP_GUIDE.command("kvctl member add"), {" b ": f" {name} ", "10.0.0.2": host.address}))
            host.type(BACKUP_GUIDE.command("systemctl enable"))
            first.type(adapt(BACKUP_GUIDE.command("kvctl wait member"), {" b ": f" {name} "}))
        self.set_up_backups(first)
        self.reboot_and_check()


if __name__ == "__main__":
    unittest.main(verbosity=2, failfast=True)
