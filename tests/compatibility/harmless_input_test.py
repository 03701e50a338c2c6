#!/usr/bin/env python3
"""What is harmless is accepted with a warning, and only what could lose data or let somebody in is refused."""

import json
import os
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from cluster import Cluster

USAGE, NO_PERMISSION, CONFIG = 64, 77, 78


class Programs(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.variables = {"HOME": str(self.work), "XDG_CONFIG_HOME": None, "KVSNAP_CONFIG": str(self.work / "settings"),
                          "RCLONE_CONFIG": str(self.work / "rclone.conf"), "KVCTL_TIMEOUT": "60s"}

    def serve(self, *flags, size=1):
        servers = self.enterContext(Cluster("kvd", size, ("--bcrypt-cost=4", *flags))).servers
        self.variables["KVCTL_ENDPOINTS"] = servers[0].endpoint
        return servers

    def run_line(self, line, *more, code=0, **variables):
        """Returns standard output, and keeps standard error in `said`."""
        program, *words = line.split()
        done = subprocess.run([testenv.binary(program), *words, *more], cwd=self.work, capture_output=True, text=True, check=False,
                              stdin=subprocess.DEVNULL, env=testenv.environment(**self.variables | variables), timeout=300)
        self.assertEqual(done.returncode, code, done)
        self.said = done.stderr
        return done.stdout

    def test_a_password_goes_to_all_members_of_its_cluster_and_to_no_other_server(self):
        other = self.serve()[0]
        self.run_line("kvctl user add root:same")
        self.run_line("kvctl auth enable")
        second = self.serve(size=2)[1]
        for line in ("put k v", "user add root:same", "auth enable"):
            self.run_line(f"kvctl {line}")
        self.variables["KVCTL_USER"] = "root:same"
        for line in ("kvctl get k --endpoints", "kvctl diff --to-endpoints", "kvsnap ls"):
            self.run_line(line, f"http://{second.endpoint}")
            self.run_line(line, f"http://{other.endpoint}", code=NO_PERMISSION)

    def test_a_mirror_with_an_empty_prefix_copies_nothing(self):
        standby = self.serve()[0]
        self.serve()
        self.run_line("kvctl put app/k v")
        for options, advice in (("--prefix=", "leave it out"), ("--prefix=app/ --dest-prefix=", "--no-dest-prefix")):
            self.run_line(f"kvctl make-mirror {options}", standby.endpoint, code=USAGE)
            self.assertIn(advice, self.said)
        self.assertEqual(self.run_line(f"kvctl export --endpoints {standby.endpoint}"), "")

    def test_a_short_lease_id_is_decimal_in_a_dump_and_hexadecimal_in_an_export(self):
        self.serve()
        (self.work / "old").write_text('{"key":"dump","value":"v","create_revision":2,"mod_revision":2,"version":1,"lease":"4660"}\n'
                                       '{"key":"export","value":"v","lease":"20"}\n')
        self.run_line("kvctl import --format kvctl --ttl 1h old")
        self.assertEqual([one["lease"] for one in json.loads(self.run_line("kvctl get a z -w json"))["kvs"]], [4660, 0x20])

    def test_a_folder_with_a_colon_is_read_unless_rclone_knows_the_name(self):
        server = self.serve()[0]
        self.run_line(f"kvsnap backup {server.data_dir} --timeout 60s --to ./02:00")
        for line in ("status 02:00 --max-loss 1h", "restore 02:00 --data-dir restored"):
            self.run_line(f"kvsnap {line}")
        (self.work / "rclone.conf").write_text(f"[02]\ntype = alias\nremote = {self.work}/far\n")
        (self.work / "far/00").mkdir(parents=True)
        self.run_line(f"kvsnap backup {server.data_dir} --to 02:00", code=USAGE)
        self.run_line("kvsnap restore 02:00 --data-dir from-the-empty-remote", code=os.EX_NOINPUT)
        (self.work / "settings").write_text(f"RCLONE_CONFIG={self.work}/rclone.conf\nREMOTE=far:kvd\n")
        for of_service in ("02:00", "far:other"):
            self.run_line(f"kvsnap backup {server.data_dir} --to {of_service}", code=USAGE, RCLONE_CONFIG=None)

    def test_variables_of_the_operator_do_not_stop_a_backup(self):
        server = self.serve()[0]
        usual = f"DATA_DIR={server.data_dir}\nBACKUP_DIR={self.work}/backups\n"
        (self.work / "backups").mkdir()
        (self.work / "settings").write_text(f"{usual}HEALTHCHECK_URL=https://monitor.invalid/$ID\n")
        self.run_line("kvsnap backup --timeout 60s")
        self.assertIn("line 3: HEALTHCHECK_URL is not a setting", self.said)
        self.assertIn("no backups are deleted until KEEP_DAYS is set", self.said)
        (self.work / "settings").write_text(f"{usual}KEEP_DAY=90\n")
        self.run_line("kvsnap backup", code=CONFIG)

    def test_beside_an_unknown_line_only_an_explicit_retention_deletes_backups(self):
        backups = self.work / "backups"
        backups.mkdir()
        lines = f"DATA_DIR={self.serve()[0].data_dir}\nBACKUP_DIR={backups}\nRETENTION=90\n"
        (self.work / "settings").write_text(lines)
        self.run_line("kvsnap backup --timeout 60s")
        content = next(backups.glob("*.snap")).read_bytes()
        for days in (20, 40, 60):
            then = time.time() - days * 86400
            copy = backups / time.strftime("%Y-%m-%dT%H%M%SZ.snap", time.gmtime(then))
            copy.write_bytes(content)
            os.utime(copy, (then, then))
        self.run_line("kvsnap prune")
        self.assertEqual(len(list(backups.glob("*.snap"))), 4)
        (self.work / "settings").write_text(f"{lines}KEEP_DAYS=15\n")
        self.run_line("kvsnap prune")
        self.assertFalse(copy.exists())

    def test_placeholders_for_peer_certificates_only_stop_a_member_that_needs_them(self):
        (self.work / "empty").touch()
        files = [f"--peer-cert-file={self.work}/empty", f"--peer-key-file={self.work}/empty"]
        self.serve(*files)[0].wait_for_log("configuration-warning", "the certificate files for peers are ignored")
        self.run_line("kvd config check --initial-cluster default=http://localhost:2380,b=https://localhost:2480", *files, code=CONFIG)


if __name__ == "__main__":
    unittest.main()
