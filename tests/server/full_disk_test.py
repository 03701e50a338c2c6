#!/usr/bin/env python3
"""A disk that is full: a small tmpfs, which the test mounts in its own mount namespace.

No acknowledged write is lost, the error names the cause, the server starts again although there is no more space, and accepts
writes again when there is. If other programs have used up the disk, the server says what to do, and starts once there is space.
"""

import contextlib
import http.client
import os
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv  # noqa: E402
from api import Api, grpc, rpc_pb2 as pb  # noqa: E402
from cluster import Cluster  # noqa: E402
from mounts import enter_namespace  # noqa: E402
from waiting import wait_until  # noqa: E402

SMALL_MEGABYTES, ROOMY_MEGABYTES = 160, 512
VALUE = os.urandom(1 << 16)  # cannot be compressed
WRITES_MAX = 40 * SMALL_MEGABYTES


class FullDisk(unittest.TestCase):
    def mount(self, path: Path, megabytes: int, *options: str) -> None:
        mount = testenv.tool("mount", "mount")
        what = [mount, "-t", "tmpfs", "-o", ",".join([f"size={megabytes}m", *options]), "tmpfs", str(path)]
        subprocess.run(what, check=True)

    def test_a_file_system_that_reports_no_size_is_not_full(self):
        with Cluster("kvd", 1) as cluster:
            server = cluster.servers[0]
            server.kill()
            disk = cluster.directory / "disk"
            disk.mkdir()
            self.mount(disk, 0)  # without a limit
            self.assertEqual(os.statvfs(disk).f_blocks, 0)
            server.flags += (f"--data-dir={disk}/data",)
            server.start().wait_healthy()
            self.assertTrue(self.is_accepted(server))
            server.terminate()
            subprocess.run([testenv.tool("umount", "mount"), str(disk)], check=True)

    def test_a_restore_does_not_use_the_space_that_a_member_needs(self):
        with Cluster("kvd", 1) as cluster:
            server, disk, backup = cluster.servers[0], cluster.directory / "disk", cluster.directory / "backup"
            with Api(server.endpoint) as api:
                for number in range(36):
                    api.kv.Put(pb.PutRequest(key=b"%d" % number, value=os.urandom(1 << 20)), timeout=60 * testenv.time_scale())
            subprocess.run([testenv.binary("kvctl"), "--endpoints", server.endpoint, "snapshot", "save", backup],
                           capture_output=True, env=testenv.environment(), check=True)
            disk.mkdir()
            self.mount(disk, 64)
            done = subprocess.run([testenv.binary("kvsnap"), "restore", backup, "--data-dir", disk / "data"],
                                  capture_output=True, text=True, env=testenv.environment(), check=False)
            left = list(disk.iterdir())
            subprocess.run([testenv.tool("umount", "mount"), str(disk)], check=True)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn("including the reserve", done.stderr)
            self.assertNotIn(str(backup), done.stderr, "the backup is not to blame")
            self.assertEqual(left, [])

    def test_a_full_disk_loses_no_acknowledged_write(self):
        with Cluster("kvd", 1) as cluster:
            server = cluster.servers[0]
            server.kill()
            disk = cluster.directory / "disk"
            disk.mkdir()
            self.mount(disk, SMALL_MEGABYTES)
            # The log file of the server stays outside, where there is space.
            server.flags += (f"--data-dir={disk}/data",)
            server.start().wait_healthy()
            acknowledged = []
            for attempt in range(3):
                keys, refusal = self.fill(server, attempt)
                print(f"  {len(keys)} writes of {len(VALUE)} bytes, then: {refusal.code().name} {refusal.details()}")
                self.assertIn(refusal.code(), (grpc.StatusCode.RESOURCE_EXHAUSTED, grpc.StatusCode.UNAVAILABLE), refusal)
                acknowledged += keys
                self.assert_cause_is_logged(server)
                server.kill()
                self.start_on_full_disk(server)
                self.assert_keys_exist(server, acknowledged)
            self.assertGreater(len(acknowledged), 100)
            wait_until(lambda: "event=space-low" in server.log(), server.log_tail)

            def is_diagnosed_when_filled() -> bool:  # a restart or a shorter log may have released some space
                while self.is_accepted(server):
                    pass
                return "error: n1: its disk is nearly full: " in self.diagnosis(server)

            wait_until(is_diagnosed_when_filled, "kvctl doctor reports the full disk")
            self.assert_starts_when_another_program_frees_space(server, disk)
            with Api(server.endpoint) as api:
                api.kv.DeleteRange(pb.DeleteRangeRequest(key=acknowledged.pop()), timeout=30)
            self.mount(disk, ROOMY_MEGABYTES, "remount")
            wait_until(lambda: self.is_accepted(server), "keys can be added again")
            self.assert_keys_exist(server, acknowledged)
            server.terminate()
            subprocess.run([testenv.tool("umount", "mount"), str(disk)], check=True)

    def test_a_member_that_refuses_writes_is_neither_healthy_nor_ready(self):
        with Cluster("kvd", 1) as cluster:
            server = cluster.servers[0]
            server.kill()
            disks = [cluster.directory / "data-disk", cluster.directory / "log-disk"]
            for disk in disks:
                disk.mkdir()
                self.mount(disk, 96, "nr_inodes=400")
            server.flags += (f"--data-dir={disks[0]}/data", f"--wal-dir={disks[1]}/wal")
            server.start().wait_healthy()
            for disk in disks:
                for lacking in ("inodes", "B"):
                    with self.subTest(disk=disk.name, lacking=lacking):
                        other = disk / "other"
                        other.mkdir()
                        if lacking == "inodes":
                            for number in range(os.statvfs(disk).f_favail - 20):
                                (other / str(number)).touch()
                        else:
                            with (other / "large").open("wb") as file:
                                os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(disk).free - 26 * 2**20)
                        wait_until(lambda: self.statuses(server) == [503, 503, 200], "it is alive, but not healthy or ready")
                        self.assertFalse(self.is_accepted(server))
                        diagnosis = self.diagnosis(server)
                        self.assertRegex(diagnosis, "(?m)^error: n1: it refuses writes")
                        self.assertRegex(diagnosis, f"(?m)^error: n1: its disk is nearly full: .*{lacking} are free")
                        shutil.rmtree(other)
                        wait_until(lambda: self.statuses(server) == [200, 200, 200], "it is healthy again")
                        self.assertTrue(self.is_accepted(server))
            server.terminate()
            subprocess.run([testenv.tool("umount", "mount"), *disks], check=True)

    @staticmethod
    def statuses(server) -> list:
        return [server.http(path)[0] for path in ("/health", "/readyz", "/livez")]

    @staticmethod
    def start_on_full_disk(server) -> None:
        def serves() -> bool:
            with contextlib.suppress(OSError, http.client.HTTPException):
                return server.http("/health?exclude=NOSPACE")[0] == 200
            return False

        server.start()
        wait_until(serves, server.log_tail)

    @staticmethod
    def diagnosis(server) -> str:
        command = [testenv.binary("kvctl"), "doctor", "--endpoints", server.endpoint]
        return subprocess.run(command, capture_output=True, text=True, timeout=60 * testenv.time_scale(), check=False,
                              env=testenv.environment()).stdout

    def assert_starts_when_another_program_frees_space(self, server, disk: Path) -> None:
        """If other programs have used the space that the server keeps free, it says what to do, and loses nothing."""
        server.kill()
        other = disk / "other"
        with contextlib.suppress(OSError), other.open("wb", buffering=0) as file:
            while file.write(VALUE):
                pass
        self.assertEqual(server.start().wait_exit(), 74, server.log_tail())
        self.assertRegex(server.log(), r"No space left on device.*; free space on this disk, or enlarge it, and start this member again")
        other.unlink()
        self.start_on_full_disk(server)

    @staticmethod
    def is_accepted(server) -> bool:
        with Api(server.endpoint) as api:
            try:
                return bool(api.put(b"again", VALUE, timeout=30))
            except grpc.RpcError as error:
                if error.code() != grpc.StatusCode.RESOURCE_EXHAUSTED:
                    raise
                return False

    def fill(self, server, attempt: int) -> tuple:
        """Writes until a write fails. Returns (the acknowledged keys, the error)."""
        acknowledged = []
        with Api(server.endpoint) as api:
            for number in range(WRITES_MAX):
                key = b"fill/%d/%06d" % (attempt, number)
                try:
                    api.put(key, key + VALUE, timeout=30 * testenv.time_scale())
                except grpc.RpcError as error:
                    return acknowledged, error
                acknowledged.append(key)
        raise AssertionError(f"{WRITES_MAX} writes fit on {SMALL_MEGABYTES} MB")

    def assert_cause_is_logged(self, server) -> None:
        """The log names the cause. If the server has ended, its exit code is that of a disk error."""
        wait_until(lambda: "No space left" in server.log(), server.log_tail)
        if not server.is_running():
            self.assertEqual(server.exit_status(), 74, server.log_tail())

    def assert_keys_exist(self, server, acknowledged: list) -> None:
        with Api(server.endpoint) as api:
            for at in range(0, len(acknowledged), 100):
                some = acknowledged[at : at + 100]
                answer = api.range(some[0], range_end=some[-1] + b"\0", timeout=60)
                self.assertEqual([kv.key for kv in answer.kvs if kv.key in some], some)
                self.assertTrue(all(kv.value == kv.key + VALUE for kv in answer.kvs))


if __name__ == "__main__":
    enter_namespace()
    unittest.main(verbosity=1)
