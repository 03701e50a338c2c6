#!/usr/bin/env python3
"""The examples of the manual that need only one machine and no root work, and print what the manual says."""

import os
import re
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
import transcript
from cluster import Cluster
from manual_page import Guide
from ports import free_port
from waiting import wait_until

TLS = Guide("man/guides/tls.md")
ADDRESSES = {"a": "127.0.0.11", "b": "127.0.0.12", "c": "127.0.0.13"}
END = "--- exit code"


def example(guide: Guide, heading: str) -> str:
    """Returns the first fenced block after a heading."""
    return re.search(rf"(?ms)^## {heading}\n.*?^```\w+\n(.*?)^```", guide.text)[1]


class FirstProgram(unittest.TestCase):
    def test_the_program_prints_what_its_comments_say(self):
        program = example(Guide("man/guides/getting-started.md"), "A first program")
        self.assertIn("port=2379", program)
        with Cluster("kvd", 1) as cluster:
            program = program.replace("port=2379", f"port={cluster.servers[0].client_port}")
            done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(done.stdout.splitlines(), re.findall(r"(?m)^print\(.* # (.+)$", program))


class SeveralClusters(unittest.TestCase):
    def test_each_command_reaches_the_cluster_of_its_context(self):
        """The section is always that of this release's manual."""
        page = (testenv.ROOT / "man/guides/working-with-keys.md").read_text()
        contexts, script = re.findall(r"(?ms)^```\w+\n(.*?)^```", page.split("\n## Several clusters\n")[1])[:2]
        with Cluster("kvd", 1) as staging, Cluster("kvd", 1) as production:
            settings = staging.directory / ".config/kvd/kvctl.conf"
            settings.parent.mkdir(parents=True)
            settings.write_text(contexts.replace("10.0.1.1:2379", staging.endpoints).replace("10.0.0.1:2379", production.endpoints))
            script += "kvctl put app/color blue; kvctl diff app/ --to-context production || echo $?"
            environment = testenv.environment(PATH=testenv.shell_path(), HOME=str(staging.directory), XDG_CONFIG_HOME=None,
                                              KVCTL_TIMEOUT=f"{60 * testenv.time_scale()}s")
            done = subprocess.run(["bash", "-ec", script], capture_output=True, text=True, env=environment, check=False)
        self.assertEqual(done.stdout.splitlines(), ["OK", "OK", "OK", "~ color", "1"], done.stderr)


class ThreeMembersWithTls(unittest.TestCase):
    """Only the ports differ from the guide, because another server may use 2379 and 2380."""

    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        environment = testenv.environment(PATH=testenv.shell_path(), KVCTL_TIMEOUT=f"{60 * testenv.time_scale()}s")
        self.shell = self.enterContext(subprocess.Popen(
            ["bash"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, cwd=self.directory, env=environment,
            text=True, start_new_session=True))
        self.addCleanup(os.killpg, self.shell.pid, signal.SIGKILL)
        self.port = free_port()
        block = example(TLS, "Three members on one machine").replace(":2380", f":{free_port()}").replace(":2379", f":{self.port}")
        self.steps = transcript.steps(block)
        for command, output in self.steps:
            self.assertRegex(self.type(command), output)
            if command.startswith("kvctl cert create"):
                self.type(f"sed -i s/:2379/:{self.port}/g certs/*/*.conf")

    def type(self, command: str) -> str:
        print(f"{command}\necho {END} $?", file=self.shell.stdin, flush=True)
        output = ""
        while (line := self.shell.stdout.readline()) and not line.startswith(END):
            output += line
        self.assertEqual(line, f"{END} 0\n", f"{command}\n{output}")
        return output

    def restart(self) -> None:
        self.type(TLS.quoted("kill") + "; wait")
        self.type(next(command for command, _ in self.steps if "kvd --config-file" in command))

    def is_valid_for(self, name: str, address: str) -> bool:
        """Connects to a member as a client does whose connection a load balancer with this name forwards."""
        files = self.directory / "certs/client"
        context = ssl.create_default_context(cafile=files / "ca.crt")
        context.load_cert_chain(files / "client.crt", files / "client.key")
        try:
            with socket.create_connection((address, self.port)) as connection, context.wrap_socket(connection, server_hostname=name):
                return True
        except ssl.SSLCertVerificationError:
            return False

    def test_the_members_start_again_with_their_data(self):
        self.restart()
        self.assertEqual(self.type("kvctl get greeting"), "greeting\nhello\n")

    def test_the_name_of_a_load_balancer_is_added_without_a_restart(self):
        self.assertFalse(any(self.is_valid_for("kvd.example.org", address) for address in ADDRESSES.values()))
        members = self.steps[0][0].split()[-1]
        self.type(re.sub(r"a=https\S+", members, example(TLS, "A load balancer")))
        for name, address in ADDRESSES.items():
            wait_until(lambda at=address: self.is_valid_for("kvd.example.org", at), f"{name} has its new certificate")
        self.type(f"rm -r certs/a; {self.steps[0][0]}; for m in a b c; do cp old-certs/$m/kvd.conf certs/$m; done")
        self.restart()  # the members must accept the new certificates from each other too
        self.type("kvctl put greeting again")
        self.type(f"kvctl put greeting renewed --endpoints https://{ADDRESSES['a']}:{self.port}")
        self.assertTrue(self.is_valid_for("kvd.example.org", ADDRESSES["a"]), "a renewal keeps the name")


if __name__ == "__main__":
    unittest.main()
