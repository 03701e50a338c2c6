#!/usr/bin/env python3
"""Tests that the container image can replace etcd's: it has the same paths, command line, environment and signals.

usage: unshare --mount --net image_test.py IMAGE
IMAGE: the OCI layout that `tools/dev image` creates. Requires root, and umoci to unpack it, but no container engine.
"""

import json
import os
import signal
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.request
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv  # noqa: E402

SECONDS = 20
USER = 12345  # an ID that is not in the image's /etc/passwd
# The command line for the container image in etcd's documentation.
DOCUMENTED = """
    /usr/local/bin/etcd --name s1 --data-dir /etcd-data
    --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://0.0.0.0:2379
    --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://0.0.0.0:2380
    --initial-cluster s1=http://0.0.0.0:2380 --initial-cluster-token tkn --initial-cluster-state new
    --log-level info --logger zap --log-outputs stderr
""".split()


def is_healthy() -> bool:
    try:
        with urllib.request.urlopen("http://127.0.0.1:2379/health", timeout=SECONDS) as response:
            return response.status == 200
    except OSError:
        return False


def children(pid: int | str) -> str:
    return Path(f"/proc/{pid}/task/{pid}/children").read_text(encoding="ascii").strip()


class Image:
    """An unpacked image. Its programs cannot see any other files of this machine."""

    def __init__(self, layout: str, directory: Path):
        index = json.loads((Path(layout) / "index.json").read_text(encoding="utf-8"))
        tag = index["manifests"][0]["annotations"]["org.opencontainers.image.ref.name"]
        umoci = testenv.tool("umoci", "umoci")
        subprocess.run([umoci, "unpack", "--image", f"{layout}:{tag}", directory / "bundle"], check=True)
        self.root = directory / "bundle" / "rootfs"
        self.process = json.loads((directory / "bundle" / "config.json").read_text(encoding="utf-8"))["process"]
        self.environment = dict(entry.split("=", 1) for entry in self.process["env"])

    def start(self, arguments: list, user: int = 0, **options) -> subprocess.Popen:
        """Starts a program as the first process of a container. It is the only child of the returned process."""
        working_directory = self.process["cwd"]
        namespaces = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"]
        inside = [f"--root={self.root}", f"--wd={working_directory}", f"--setgid={user}", f"--setuid={user}"]
        environment = self.environment | options.pop("environment", {})
        return subprocess.Popen([*namespaces, *inside, "--", *arguments], env=environment, text=True, **options)

    def run(self, *arguments: str) -> str:
        """Runs a program, which must succeed, and returns its output."""
        with self.start(list(arguments), stdout=subprocess.PIPE) as process:
            output = process.communicate(timeout=SECONDS)[0]
        if process.returncode != 0:
            raise AssertionError(f"{' '.join(arguments)} ended with {process.returncode}")
        return output


class ImageTest(unittest.TestCase):
    """All tests use the same ports, one after the other."""

    @classmethod
    def setUpClass(cls):
        directory = tempfile.TemporaryDirectory(prefix="kvd-image-test-")
        cls.addClassCleanup(directory.cleanup)
        cls.image = Image(LAYOUT, Path(directory.name))

    def serve(self, arguments: list, **options) -> subprocess.Popen:
        """Starts the server, and waits until it is healthy."""
        server = self.image.start(arguments, **options)
        self.addCleanup(self.end, server)
        deadline = time.monotonic() + SECONDS
        while not is_healthy():
            self.assertIsNone(server.poll(), "the server has ended")
            self.assertLess(time.monotonic(), deadline, "the server is not healthy")
            time.sleep(0.05)
        return server

    def end(self, server: subprocess.Popen) -> None:
        """Kills the server if it still runs. --kill-child does not do this, because the server has changed its user."""
        if server.poll() is None:
            os.kill(int(children(server.pid)), signal.SIGKILL)
        server.wait(SECONDS)

    def stop(self, server: subprocess.Popen) -> None:
        """Stops the server like `docker stop`: sends SIGTERM to the first process, for which there is no default action."""
        os.kill(int(children(server.pid)), signal.SIGTERM)
        self.assertEqual(server.wait(SECONDS), 0)

    def create_orphan(self, server: subprocess.Popen) -> None:
        """Leaves an orphaned process, as a command of `docker exec` may do. The server, as the first process, inherits it."""
        first = children(server.pid)
        orphan = ["nsenter", f"--target={first}", "--pid", "sh", "-c", "sleep 600 &"]
        subprocess.run(orphan, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.assertNotEqual(children(first), "", "nobody has inherited it")
        os.kill(int(children(first)), signal.SIGKILL)
        deadline = time.monotonic() + SECONDS
        while children(first):
            self.assertLess(time.monotonic(), deadline, "it has ended and stays as a zombie")
            time.sleep(0.05)

    def test_the_command_line_of_etcds_documentation_as_any_user(self):
        data = self.image.root / "etcd-data"
        data.mkdir()
        os.chown(data, USER, USER)
        server = self.serve(DOCUMENTED, user=USER)
        self.assertEqual(self.image.run("/usr/local/bin/etcdctl", "put", "foo", "bar"), "OK\n")
        self.assertEqual(self.image.run("kvctl", "get", "foo"), "foo\nbar\n")
        self.assertIn('"foo"', self.image.run("kvctl", "export"))  # a command of libkvctl-commands
        self.create_orphan(server)
        self.stop(server)

    def test_the_default_command_with_etcds_environment(self):
        server = self.serve(self.image.process["args"], environment={"ETCD_NAME": "from-environment"})
        self.assertIn("from-environment", self.image.run("etcdctl", "member", "list"))
        self.assertIn("etcdutl version: 3.7", self.image.run("etcdutl", "version"))
        self.stop(server)
        self.assertTrue((self.image.root / "var/lib/etcd/from-environment.etcd").is_dir())

    def test_both_tags_name_one_image(self):
        index = json.loads((Path(LAYOUT) / "index.json").read_text(encoding="utf-8"))["manifests"]
        names = sorted(one["annotations"]["io.containerd.image.name"] for one in index)
        self.assertEqual(names, [names[0], names[0] + "-etcd"])
        self.assertEqual(len({one["digest"] for one in index}), 1)
        for_docker, = json.loads((Path(LAYOUT) / "manifest.json").read_text(encoding="utf-8"))
        self.assertEqual([f"docker.io/library/{tag}" for tag in for_docker["RepoTags"]], names)

    def test_the_name_of_a_program_decides_its_exit_codes(self):
        server = self.serve(["etcd", "--name=names"])
        self.assertEqual([self.image.start([program, "get", "missing"]).wait(SECONDS) for program in ("etcdctl", "kvctl")], [0, 1])
        self.stop(server)


if __name__ == "__main__":
    LAYOUT = sys.argv.pop(1)
    subprocess.run([testenv.tool("ip", "iproute2"), "link", "set", "lo", "up"], check=True)
    unittest.main()
