#!/usr/bin/env python3
"""What the Helm chart renders works with the programs. tests/machine installs the chart in a real cluster."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import loopback
import machines
import testenv
import yaml
from certificates import Authority
from server import Server

INSIDE = "--inside"


class Chart(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def render(self, **values) -> dict:
        """Returns the objects by kind and name."""
        done = subprocess.run([machines.program("helm"), "template", "store", testenv.ROOT / "tools/packaging/chart", "--values=-"],
                              input=yaml.safe_dump({"image": "any", **values}), capture_output=True, text=True, check=False,
                              env=testenv.environment(HOME=str(self.directory)))
        self.assertEqual(done.returncode, 0, done.stderr)
        return {(one["kind"], one["metadata"]["name"]): one for one in yaml.safe_load_all(done.stdout) if one}

    def test_tls_or_a_trusted_network_is_required(self):
        with self.assertRaisesRegex(AssertionError, "--set trustedNetwork=true"):
            self.render()

    def test_one_replica_starts_and_restarts_with_a_login(self):
        files = Authority(self.directory / "pki").issue("root")
        for number, values in enumerate(({"trustedNetwork": True}, {"tlsSecret": "any"})):
            objects = self.render(replicas=1, **values)
            (container,) = objects["StatefulSet", "store"]["spec"]["template"]["spec"]["containers"]
            members = objects["ConfigMap", "store-members"]["data"]
            server = Server("kvd", "store-0", self.directory / str(number), 2381, 2380,
                            environment={one["name"]: one["value"] for one in container["env"] if one["name"].startswith("KVD_")})
            command = "\n".join([testenv.binary("kvd"), *container["command"][1:]])
            for old, new in {"$(POD)": "store-0", "$(MEMBERS)": members["initial-cluster"], "$(STATE)": members["initial-cluster-state"],
                             "=/data/kvd": f"={server.data_dir}", "/tls/tls.crt": files.certificate, "/tls/tls.key": files.key,
                             "/tls/ca.crt": files.authority}.items():
                command = command.replace(old, str(new))
            server.command = command.splitlines
            self.addCleanup(server.kill)
            tls = ("--endpoints=https://127.0.0.1:2379", f"--cacert={files.authority}", f"--cert={files.certificate}", f"--key={files.key}")
            for steps in (("user add root:secret", "auth enable"), ("--user=root:secret put a b",)):
                server.start().wait_healthy(60)
                for step in steps:
                    subprocess.run([testenv.binary("kvctl"), "--timeout=60s", *tls * ("tlsSecret" in values), *step.split()], check=True,
                                   env=testenv.environment())
                server.terminate()

    def test_the_backup_service_gets_its_settings_as_they_were_given(self):
        keys = [f"age1{letter * 58}" for letter in "qp"]
        secret = '$a "b" `c` \'d\' \\n\\\n  {\n\n"e": "\u00e4"}\n'
        settings = {"REMOTE": "s3:bucket\n", "ENCRYPT_TO": "# ann\n{}\n\n# bob\n{}\n".format(*keys), "RCLONE_CONFIG_PASS": secret}
        objects = self.render(tlsSecret="any", backup={"claim": "any", "settings": settings})
        text = objects["Secret", "store-backup"]["stringData"]["store-0"]
        read = subprocess.check_output(["sh", "-c", text + 'printf "%s|" "$REMOTE" "$ENCRYPT_TO" "$RCLONE_CONFIG_PASS"'], text=True)
        self.assertEqual(read, f"s3:bucket|{','.join(keys)}|{secret}|")


if __name__ == "__main__":
    if INSIDE not in sys.argv:
        unshare = testenv.tool("unshare", "util-linux")
        os.execv(unshare, [unshare, "--net", sys.executable, "-B", __file__, INSIDE, *sys.argv[1:]])
    sys.argv.remove(INSIDE)
    loopback.bring_up()
    unittest.main()
