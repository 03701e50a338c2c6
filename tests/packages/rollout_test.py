#!/usr/bin/env python3
"""Three members of the last release with backups are upgraded, rolled back, upgraded again and confirmed.

usage: BARE_MACHINES='a b c client' tests/documents/debian.sh --bare python3 tests/packages/rollout_test.py OLD NEW

OLD and NEW are directories with Debian packages, or archives. The steps are those of man/guides/upgrading.md. A client writes all the time,
and no write may fail. After each stage, every member, the local backups and their encrypted remote copy must have all acknowledged writes.
"""

import base64
import json
import os
import re
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from backup_machine import SETTINGS, BackupMachine
from container import PATIENCE, Container
from steady_writer import SteadyWriter

NEW, OLD = Path(sys.argv.pop()), Path(sys.argv.pop())
ADDRESSES = {"a": "10.0.0.1", "b": "10.0.0.2", "c": "10.0.0.3"}
ENDPOINTS = ",".join(f"{address}:2379" for address in ADDRESSES.values())
GUIDE = " ".join((testenv.ROOT / "man/guides/upgrading.md").read_text(encoding="utf-8").split())


def configuration(name):
    address = ADDRESSES[name]
    return "\n".join([
        f"name = {name}", "data-dir = /var/lib/kvd", f"advertise-client-urls = http://{address}:2379",
        f"listen-client-urls = http://{address}:2379" + ",http://127.0.0.1:2379" * (name == "a"),
        f"listen-peer-urls = http://{address}:2380", f"initial-advertise-peer-urls = http://{address}:2380",
        "initial-cluster = " + ",".join(f"{other}=http://{at}:2380" for other, at in ADDRESSES.items()), ""])


def from_guide(command, endpoints=ENDPOINTS):
    assert command in GUIDE, f"the guide no longer has: {command}"
    return f"KVCTL_ENDPOINTS={endpoints} {command}"


class Rollout(unittest.TestCase):
    def setUp(self):
        self.client = Container("client")  # keeps the old kvctl
        self.client.install(OLD)
        self.members = {name: Container(name) for name in "bc"}
        for name, machine in self.members.items():
            machine.install(OLD)
            machine.configure(configuration(name))
            machine.run("systemctl enable --now --no-block kvd")
        self.a = self.members["a"] = BackupMachine(OLD, configuration("a"))
        self.a.directory = "/var/lib/kvd-backup"
        self.a.run(f"""printf '%s\\n' REMOTE={self.a.remote} ENCRYPT_TO=$(age-keygen -y key) >>{SETTINGS}
            systemctl enable --now kvd-archive.service kvd-backup.timer kvd-backup-test.timer""")
        self.acknowledged, self.stages = {}, {}
        self.writer = self.enterContext(SteadyWriter(self.write))

    def write(self, number):
        """The values look like objects of Kubernetes, which are compressed with a dictionary."""
        key = f"/registry/pods/{number}"
        value = json.dumps({"kind": "Pod", "apiVersion": "v1", "metadata": [{"uid": os.urandom(8).hex()}] * 50}, separators=(",", ":"))
        self.client.run(f"kvctl --endpoints {ENDPOINTS} --timeout {PATIENCE}s put {key} '{value}'; sleep 0.1")
        self.acknowledged[key] = value

    def roll_out(self, packages):
        """The installation restarts the member."""
        file = packages if packages.is_file() else next(packages.glob("kvd_*.deb"))
        version = re.search(r"\d+\.\d+\.\d+", file.name)[0]
        for name, machine in self.members.items():
            machine.install(packages)
            machine.wait_for(from_guide("kvctl endpoint health", f"{ADDRESSES[name]}:2379"))
            self.assertRegex(self.a.run(f"rclone -q copyurl http://{ADDRESSES[name]}:2379/metrics --stdout"),
                             rf'kvd_build_info\{{.*version="{version}"')
            self.writer.await_writes()

    def assert_serves(self, endpoint, expected):
        """Returns the revision."""
        response = json.loads(self.client.run(f"kvctl --endpoints {endpoint} get /registry/ --prefix -w json"))
        found = {base64.b64decode(one["key"]).decode(): base64.b64decode(one["value"]).decode() for one in response["kvs"]}
        self.assertEqual([key for key in expected if found.get(key) != expected[key]], [], f"lost at {endpoint}")
        return response["header"]["revision"]

    def assert_restores(self, command, expected):
        """`command` creates the data directory `restored`."""
        self.a.run(f"""{command}; systemd-run --collect --unit restored kvd --data-dir /root/restored \\
            --listen-client-urls http://127.0.0.1:3379 --advertise-client-urls http://127.0.0.1:3379""")
        self.assert_serves("127.0.0.1:3379", expected)
        self.a.run("systemctl stop restored")

    def check(self, stage):
        self.a.run("systemctl start kvd-backup")
        self.writer.await_writes()
        expected = self.acknowledged.copy()
        self.stages[stage] = expected, min(self.assert_serves(endpoint, expected) for endpoint in ENDPOINTS.split(","))
        self.a.run(f"kvctl snapshot save {stage}.kvsnap")
        later = self.a.write()
        for place in self.a.destinations():
            self.a.wait_for(f"{self.a.restore_command(place)}; kvsnap get restored {later}")
            self.assert_restores("true", expected)
        self.assertEqual(self.a.unencrypted_files(), [])
        print(f"{stage}: members and backups have all {len(expected)} acknowledged writes", flush=True)

    def upgrade(self, stage):
        self.roll_out(NEW)
        self.a.wait_for(from_guide("kvctl upgrade status") + """ -w json | grep -E '"(none|unconfirmed)"'""")
        self.a.wait_for(from_guide("kvsnap status"))
        self.check(stage)

    def test_no_write_is_lost_and_all_backups_restore(self):
        self.check("old")
        self.upgrade("upgraded")
        self.roll_out(OLD)
        self.check("rolled-back")
        self.upgrade("upgraded-again")
        self.a.run(from_guide("kvctl upgrade confirm"))
        self.a.wait_for(from_guide("kvctl upgrade status") + """ -w json | grep '"none"'""")
        self.writer.await_writes()
        self.check("confirmed")
        self.a.wait_for(from_guide("kvsnap status"))
        for stage, (expected, revision) in self.stages.items():
            with self.subTest(stage):
                self.assert_restores(f"rm -rf restored; kvsnap restore {stage}.kvsnap --data-dir restored", expected)
                for place in self.a.destinations():
                    self.assert_restores(f"{self.a.restore_command(place)} --rev {revision}", expected)


if __name__ == "__main__":
    unittest.main()
