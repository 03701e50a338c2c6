#!/usr/bin/env python3
"""The certificates and configuration files of `kvctl cert create`: a cluster starts with them, and accepts nobody without one."""

import re
import shutil
import stat
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv  # noqa: E402
from ports import free_port  # noqa: E402
from server import Server  # noqa: E402

USAGE, CANNOT_CREATE = 64, 73
NAMES = ("n1", "n2", "n3")


class InstalledServer(Server):
    """Starts with the configuration file of its member only."""

    check = None  # returns whether the server with this port is healthy

    def command(self) -> list:
        return [testenv.binary("kvd"), f"--config-file={self.directory / 'kvd.conf'}"]

    def is_healthy(self) -> bool:
        return self.check(self.client_port)


class CertCreate(unittest.TestCase):
    def setUp(self):
        self.directory = Path(tempfile.mkdtemp(prefix="cert-create-test-"))
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.certs = self.directory / "certs"

    def kvctl(self, *words: str, **environment) -> subprocess.CompletedProcess:
        return subprocess.run([testenv.binary("kvctl"), *words], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              check=False, timeout=60 * testenv.time_scale(), env=testenv.environment(**environment))

    def create(self, members: str, code: int = 0) -> str:
        done = self.kvctl("cert", "create", f"--initial-cluster={members}", f"--output-dir={self.certs}")
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout + done.stderr

    def client(self, port: int, *words: str, with_certificate: bool = True) -> subprocess.CompletedProcess:
        files = {"KVCTL_CACERT": str(self.certs / "client/ca.crt")}
        if with_certificate:
            files.update(KVCTL_CERT=str(self.certs / "client/client.crt"), KVCTL_KEY=str(self.certs / "client/client.key"))
        return self.kvctl(*words, KVCTL_ENDPOINTS=f"https://127.0.0.1:{port}", **files)

    def install(self, name: str) -> Server:
        """Does on this machine what the printed commands do on several."""
        directory = self.directory / name
        shutil.copytree(self.certs / name, directory)
        server = InstalledServer("kvd", name, directory, free_port(), 0)
        server.check = lambda port: self.client(port, "endpoint", "health").returncode == 0
        settings = directory / "kvd.conf"
        text = settings.read_text(encoding="utf-8")
        for old, new in (("/etc/kvd", directory), ("/var/lib/kvd", server.data_dir), (":2379", f":{server.client_port}")):
            self.assertIn(old, text)
            text = text.replace(old, str(new))
        settings.write_text(text, encoding="utf-8")
        return server

    def test_a_cluster_of_three_starts_with_the_files(self):
        printed = self.create(",".join(f"{name}=https://127.0.0.1:{free_port()}" for name in NAMES))
        self.assertIn(f"scp {self.certs}/n1/* root@127.0.0.1:/etc/kvd/", printed)
        servers = [self.install(name) for name in NAMES]
        for server in servers:
            self.addCleanup(server.kill)
            server.start()
        for server in servers:
            server.wait_healthy(30)
        self.assertEqual(self.client(servers[0].client_port, "put", "a", "1").returncode, 0)
        self.assertEqual(self.client(servers[2].client_port, "get", "a").stdout, "a\n1\n")
        refused = self.client(servers[0].client_port, "get", "a", "--timeout=2s", with_certificate=False)
        self.assertNotEqual(refused.returncode, 0, refused.stdout)

        url = f"https://127.0.0.1:{free_port()}"
        self.assertIn(f"kvctl member add n4 --peer-urls {url}", self.create(f"n4={url}"))
        self.assertEqual(self.client(servers[0].client_port, "member", "replace", "n3", "n4", "--peer-urls", url, "--timeout=60s").returncode, 0)
        joining = self.install("n4")
        self.addCleanup(joining.kill)
        joining.start()
        joining.wait_healthy(30)
        saved = joining.directory / "kvctl.conf"
        saved.write_text(saved.read_text().replace(":2379", f":{joining.client_port}"))
        self.assertEqual(self.kvctl("get", "a", KVCTL_CONFIG=str(saved)).stdout, "a\n1\n")

    def test_a_renewal_and_a_user_get_only_what_they_need(self):
        members = "n1=https://10.0.0.1:2380,n2=https://10.0.0.2:2380"
        self.create(members)
        shutil.rmtree(self.certs / "n1")
        self.assertIn(f"created {self.certs}/n1\nkept {self.certs}/n2", self.create(members))
        self.assertEqual({path.name for path in (self.certs / "n1").iterdir()}, {"ca.crt", "member.crt", "member.key", "kvctl.conf"})
        self.assertEqual(self.kvctl("cert", "create", "--client=alice,bob", f"--output-dir={self.certs}").returncode, 0)
        subject = [testenv.tool("openssl", "openssl"), "x509", "-noout", "-subject", "-in", str(self.certs / "client-bob/client.crt")]
        self.assertRegex(subprocess.check_output(subject, text=True), r"CN ?= ?bob$")

    def test_the_commands_of_a_renewal_leave_the_settings_alone(self):
        members = ",".join(f"n{number}=https://10.0.0.{number}:2380" for number in (1, 2, 3))
        self.create(members)
        for number, name in enumerate(NAMES, 1):
            self.machine(number, (self.certs / name / "kvd.conf").read_text())
        # One member after the other, until no kvd.conf of the first run is left, and then all at once.
        for names in (("n1",), ("n2",), ("n3",), (*NAMES, "client")):
            for name in names:
                shutil.rmtree(self.certs / name)
            printed = self.create(members)
            patterns = [word for line in printed.splitlines() if line.startswith("  scp ") for word in line.split()[1:-1]]
            copied = {path for pattern in patterns for path in Path(pattern).parent.glob(Path(pattern).name)}
            self.assertEqual(copied, {self.certs / name / file for name in names if name != "client"
                                      for file in ("ca.crt", "member.crt", "member.key")})
            self.assertEqual(self.paste(printed), "")

    def machine(self, number, settings):
        """Each machine is a directory. Returns its /etc/kvd."""
        directory = self.directory / f"root@10.0.0.{number}/etc/kvd"
        directory.mkdir(parents=True)
        (directory / "kvd.conf").write_text(settings)
        return directory

    def paste(self, printed):
        """Runs the commands that set up the machines, and returns the arguments of those of kvctl."""
        programs = """scp() { local to=${*: -1}; cp "${@:1:$#-1}" "${to/:/}"; }
                      ssh() { (cd "$1" && eval "${2//\\/etc/etc}"); }
                      chown() { :; }
                      systemctl() { cp etc/kvd/kvd.conf started; }
                      kvctl() { echo "$*"; }
                   """
        commands = re.search(r"To set up the machines, run:\n((  .*\n)+)", printed)[1]
        return subprocess.check_output(["bash", "-ec", programs + commands], cwd=self.directory, text=True)

    def test_a_single_server_gets_the_option_for_a_new_cluster_only_at_its_first_start(self):
        machine = self.machine(1, (testenv.ROOT / "tools/packaging/kvd.conf").read_text())
        self.paste(self.create("n1=https://10.0.0.1:2380"))
        settings = (self.certs / "n1/kvd.conf").read_text()
        self.assertNotIn("initial-cluster-state", settings)
        self.assertEqual((machine.parents[1] / "started").read_text(), settings + "initial-cluster-state = new\n")
        self.assertEqual((machine / "kvd.conf").read_text(), settings)

    def test_settings_that_were_changed_on_a_machine_are_never_replaced(self):
        own = (testenv.ROOT / "tools/packaging/kvd.conf").read_text().replace("/var/lib/kvd", "/ssd/kvd")
        machine = self.machine(1, own)
        # With a new CA, with the same CA and no settings, and for a member that is added.
        for removed, members in (((), "n1=https://10.0.0.1:2380,n2=https://10.0.0.2:2380"),
                                 (("n1", "n2"), "n1=https://10.0.0.1:2380,n2=https://10.0.0.2:2380"), ((), "n3=https://10.0.0.1:2390")):
            for name in removed:
                shutil.rmtree(self.certs / name)
            with self.assertRaises(subprocess.CalledProcessError) as stopped:
                self.paste(self.create(members))
            self.assertEqual(stopped.exception.output, "data-dir = /ssd/kvd\n")
            self.assertEqual((machine / "kvd.conf").read_text(), own)

    def test_a_server_that_was_renewed_is_joined_by_new_members(self):
        self.create("n1=https://10.0.0.1:2380")
        shutil.rmtree(self.certs / "n1")
        self.create("n1=https://10.0.0.1:2380")
        new = self.machine(2, (testenv.ROOT / "tools/packaging/kvd.conf").read_text())
        printed = self.create("n1=https://10.0.0.1:2380,n2=https://10.0.0.2:2380")
        self.assertEqual(self.paste(printed), "member add n2 --peer-urls https://10.0.0.2:2380\n")
        self.assertIn("initial-cluster-state = existing", (new / "kvd.conf").read_text())
        question = re.search(r"(?m)^  if ssh .*", printed)[0]
        self.assertNotEqual(subprocess.run(["bash", "-c", "ssh() { return 255; };" + question], check=False).returncode, 0)

    def test_with_an_existing_authority_only_new_machines_get_settings(self):
        members = "n1=https://10.0.0.1:2380,n2=https://10.0.0.2:2380"
        self.create(members)
        own_settings = (self.certs / "n1/kvd.conf").read_text() + "quota-backend-bytes = 1000000000\n"
        used, new = self.machine(1, own_settings), self.machine(2, (testenv.ROOT / "tools/packaging/kvd.conf").read_text())
        for name in ("n1", "n2"):
            shutil.rmtree(self.certs / name)
        self.assertEqual(self.paste(self.create(members)), "")
        self.assertEqual((used / "kvd.conf").read_text(), own_settings)
        self.assertEqual((used / "member.crt").read_text(), (self.certs / "n1/member.crt").read_text())
        self.assertEqual(*({path.name: path.read_text() for path in place.iterdir()} for place in (new, self.certs / "n2")))
        self.assertEqual(list(self.directory.glob("*/started")), [self.directory / "root@10.0.0.2/started"])

    def test_existing_files_are_kept_and_the_authority_signs_for_further_members(self):
        self.create("n1=https://10.0.0.1:2380")
        files = {path: path.read_bytes() for path in self.certs.rglob("*") if path.is_file()}
        self.assertEqual({stat.S_IMODE(path.stat().st_mode) for path in files}, {0o600})
        self.assertEqual(self.create("n1=https://10.0.0.1:2380"), f"kept {self.certs}/n1\nkept {self.certs}/client\n")
        self.assertIn("other addresses", self.create("n0=https://10.0.0.9:2380,n1=https://10.0.0.2:2380", code=CANNOT_CREATE))
        self.assertFalse((self.certs / "n0").exists())
        self.create("n4=https://n4.example.org:2380")
        self.assertEqual({path: path.read_bytes() for path in files}, files)
        verify = [testenv.tool("openssl", "openssl"), "verify", "-x509_strict", "-CAfile", str(self.certs / "ca.crt"),
                  "-verify_hostname", "n4.example.org", str(self.certs / "n4/member.crt")]
        done = subprocess.run(verify, capture_output=True, text=True, check=False, timeout=60)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_users_log_in_with_the_printed_commands(self):
        printed = self.kvctl("cert", "create", f"--initial-cluster=n1=https://127.0.0.1:{free_port()}", "--client=root,alice",
                             f"--output-dir={self.certs}").stdout
        server = self.install("n1")
        self.addCleanup(server.kill)
        server.start().wait_healthy(30)
        port = f":{server.client_port}"
        for saved in self.certs.glob("*/kvctl.conf"):
            saved.write_text(saved.read_text().replace(":2379", port))
        steps = [line.replace(":2379", port) for line in printed.splitlines() if line.startswith(("  export", "  kvctl", "  KVCTL"))]
        steps.insert(-2, "kvctl auth enable")
        environment = testenv.environment(PATH=testenv.shell_path(), KVCTL_TIMEOUT="60s")
        self.assertIn("User: alice", subprocess.check_output(["bash", "-ec", "\n".join(steps)], text=True, env=environment))
        for directory, code in (("client-root", 0), ("client-alice", 77), ("client", 77), ("n1", 77)):
            done = self.kvctl("put", "a", "1", "--timeout=60s", KVCTL_CONFIG=str(self.certs / directory / "kvctl.conf"))
            self.assertEqual(done.returncode, code, (directory, done.stderr))

    def openssl(self, line: str) -> bool:
        return subprocess.run([testenv.tool("openssl", "openssl"), *line.split()], cwd=self.certs,
                              capture_output=True, check=False).returncode == 0

    def test_a_ca_outlasts_its_certificates(self):
        members = "n1=https://10.0.0.1:2380,n2=https://10.0.0.2:2380"
        self.create(members)
        self.assertTrue(self.openssl(f"x509 -in ca.crt -checkend {2 * 3650 * 86400}"))
        for name in ("n1", "n2", "client"):
            shutil.rmtree(self.certs / name)
        self.assertTrue(self.openssl("x509 -in ca.crt -signkey ca.key -days 0 -out ca.crt"))
        self.assertIn("ca.crt expire", self.create(members, code=CANNOT_CREATE))
        self.assertFalse((self.certs / "n1").exists())
        self.assertTrue(self.openssl("x509 -in ca.crt -signkey ca.key -days 30 -out ca.crt"))
        printed = self.create(members)
        self.assertRegex(printed, "valid for only (29|30) days")
        self.assertNotIn("member add", printed)
        self.assertEqual([self.openssl(f"x509 -in n1/member.crt -checkend {days * 86400}") for days in (28, 31)], [True, False])

    def test_files_that_do_not_work_are_not_reported_as_kept(self):
        self.create("n1=https://10.0.0.1:2380")
        shutil.copy(self.certs / "client/client.key", self.certs / "n1/member.key")
        self.assertIn("key of another certificate", self.create("n1=https://10.0.0.1:2380", code=CANNOT_CREATE))

    def test_a_user_of_an_older_cluster_is_told_of_the_missing_setting(self):
        self.create("n1=https://10.0.0.1:2380")
        settings, line = self.certs / "n1/kvd.conf", "client-cert-auth = true"
        self.assertNotIn(line, self.kvctl("cert", "create", "--client=alice", f"--output-dir={self.certs}").stdout)
        settings.write_text(settings.read_text().replace(line, ""))
        self.assertIn(line, self.kvctl("cert", "create", "--client=bob", f"--output-dir={self.certs}").stdout)

    def test_the_names_of_load_balancers_add_up(self):
        def hosts(name: str, *options: str) -> set:
            done = self.kvctl("cert", "create", f"--initial-cluster={name}=https://n.x:2380", f"--output-dir={self.certs}", *options)
            self.assertEqual(done.returncode, 0, done.stderr)
            text = subprocess.check_output(["openssl", "x509", "-noout", "-text", "-in", self.certs / name / "member.crt"], text=True)
            return set(re.findall(r"DNS:([\w*.]+\.x)", text)) - {"n.x"}

        self.assertEqual(hosts("n1", "--load-balancer=a.x", "--load-balancer=b.x,*.c.x,10.0.0.255,::1"), {"a.x", "b.x", "*.c.x"})
        self.assertEqual(hosts("n2", "--load-balancer=d.x", "--client=alice", "--client=bob"), {"a.x", "b.x", "*.c.x", "d.x"})
        self.assertEqual(len(list(self.certs.glob("client-*"))), 2)
        saved = self.certs / ".load-balancer"
        saved.write_text(saved.read_text().replace("a.x\n", ""))
        self.assertEqual(hosts("n3"), {"b.x", "*.c.x", "d.x"})

    def test_invalid_hosts_are_refused(self):
        for host in ("10.0.0.256", "10.0.0", "a..x", "a.x.", "a.x,", "a.*.x", "*", "a.x:2379", ""):
            done = self.kvctl("cert", "create", "--initial-cluster=n1=https://10.0.0.1:2380", f"--output-dir={self.certs}",
                              f"--load-balancer={host}")
            self.assertEqual(done.returncode, USAGE, host)
        self.create("n1=https://10.0.0.256:2380", code=USAGE)
        self.assertFalse(self.certs.exists())

    def test_invalid_lists_are_refused(self):
        for members in ("", "n1", "n1=http://10.0.0.1:2380", "../n1=https://10.0.0.1:2380", "client=https://10.0.0.1:2380"):
            self.assertIn("--initial-cluster", self.create(members, code=USAGE))
        self.assertFalse(self.certs.exists())


if __name__ == "__main__":
    unittest.main(verbosity=1)
