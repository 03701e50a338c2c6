#!/usr/bin/env python3
"""Disks with little space: committed work is done, other work waits and says so, and no member stops."""

import contextlib
import os
import shutil
import signal
import subprocess
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from api import Api, grpc, rpc_pb2 as pb
from cluster import Cluster
from live_files import files_now
from mounts import enter_namespace
from waiting import wait_until

MIB = 1 << 20
SECONDS = 60 * testenv.time_scale()
SHORT_LOG = ("--snapshot-count=4", "--snapshot-catchup-entries=1")


@contextlib.contextmanager
def on_volumes(members=1, megabytes=400, flags=(), log_megabytes=0):
    """Yields a cluster whose members have their own volumes, and checks that all run at the end."""
    cluster = Cluster("kvd", members, flags)
    with contextlib.ExitStack() as mounts:
        for server in cluster.servers:
            for name, size in (("data", megabytes), ("wal", log_megabytes))[: 2 if log_megabytes else 1]:
                path = server.directory / name
                path.mkdir(parents=True)
                subprocess.run([testenv.tool("mount", "mount"), "-t", "tmpfs", "-o", f"size={size}m", "tmpfs", path], check=True)
                mounts.callback(subprocess.run, [testenv.tool("umount", "mount"), "--lazy", path], check=True)
                server.flags += (f"--{name}-dir={path}/kvd",)
        with cluster:
            wait_until(lambda: all(files_now(one.data_dir, "**/generation-*") for one in cluster.servers), "the current format")
            for server in cluster.servers:  # finishes the copies that a new member makes
                with Api(server.endpoint) as api:
                    api.put(b"probe", b"", SECONDS)
                    api.maintenance.Defragment(pb.DefragmentRequest(), timeout=SECONDS)
            yield cluster
            for server in cluster.servers:
                assert "fatal-error" not in server.log() and server.terminate() == -signal.SIGTERM, server.log_tail()
            mounts.close()


def leave_free(server, size):
    """Lets another file take the rest of the volume, and waits until the member has noticed."""
    with (server.data_dir / "other").open("ab") as file:
        def is_reached():
            free = shutil.disk_usage(server.data_dir).free
            length = os.fstat(file.fileno()).st_size + free - size
            file.truncate(length)
            with contextlib.suppress(OSError):  # the member has taken space meanwhile
                os.posix_fallocate(file.fileno(), 0, length)
            return not server.is_running() or abs(server.metric("kvd_disk_free_bytes") - size) < MIB

        wait_until(is_reached, f"{size} bytes are free")


def is_admitted(call):
    try:
        call()
    except grpc.RpcError as error:
        if error.details() != "etcdserver: mvcc: database space exceeded":
            raise
        return False
    return True


def accepts_puts(api):
    return is_admitted(lambda: api.put(b"probe", b"", SECONDS))


def put_megabytes(api, megabytes):
    for number in range(megabytes):
        api.put(b"%d/%d" % (number % 4, number), os.urandom(MIB), SECONDS)


def put_long_keys(api, prefix, lease=0):
    """Their tombstones take 4 MB."""
    for _ in range(10):
        puts = [pb.RequestOp(request_put=pb.PutRequest(key=prefix + os.urandom(4000), lease=lease)) for _ in range(100)]
        api.kv.Txn(pb.TxnRequest(success=puts), timeout=SECONDS)


def delete(api, first, end):
    return api.kv.DeleteRange(pb.DeleteRangeRequest(key=first, range_end=end), timeout=SECONDS)


def compact(api):
    revision = api.range(b"probe", SECONDS).header.revision
    api.kv.Compact(pb.CompactionRequest(revision=revision, physical=True), timeout=SECONDS)


def count(api, first=b"0", end=b"9"):
    return api.range(first, SECONDS, range_end=end, count_only=True, serializable=True).count


def table_sizes(data):
    """Returns the size of each table outside of the generations."""
    sizes = {}
    for table in data.glob("member/snap/db/snap/*/*.ldb"):
        with contextlib.suppress(FileNotFoundError):  # LevelDB has compacted it meanwhile
            sizes[table] = table.stat().st_size
    return sizes


class LowDisk(unittest.TestCase):
    def test_deletion_revocation_expiry_compaction_and_restart_use_the_reserve(self):
        with on_volumes() as cluster, Api(cluster.endpoints) as api:
            server = cluster.servers[0]
            for lease, ttl in ((0, 0), (1, 600), (2, 4)):
                if lease:
                    api.lease.LeaseGrant(pb.LeaseGrantRequest(ID=lease, TTL=int(ttl * testenv.time_scale())), timeout=SECONDS)
                put_long_keys(api, b"%d/" % lease, lease)
            leave_free(server, 23 * MIB)
            wait_until(lambda: not accepts_puts(api), "puts are refused")
            self.assertEqual(delete(api, b"0", b"1").deleted, 1000)
            api.lease.LeaseRevoke(pb.LeaseRevokeRequest(ID=1), timeout=SECONDS)
            wait_until(lambda: count(api) == 0, "the lease expires")
            server.kill()
            leave_free(server, 20 * MIB)
            server.start().wait_for_log("event=serving")
            with Api(server.endpoint) as restarted:  # the old channel is ready until it notices the kill
                compact(restarted)
                wait_until(lambda: accepts_puts(restarted), "writes resume")

    def test_a_lease_whose_keys_have_filled_the_disk_can_end(self):
        # The revocation writes 100 MB, and a request may take 5 s plus two election timeouts.
        with on_volumes(megabytes=300, log_megabytes=400, flags=("--election-timeout=20000",)) as cluster, Api(cluster.endpoints) as api:
            api.lease.LeaseGrant(pb.LeaseGrantRequest(ID=1, TTL=6000), timeout=SECONDS)
            while is_admitted(lambda: put_long_keys(api, b"0", 1)):
                pass
            self.assertGreater(count(api), 10000)
            api.lease.LeaseRevoke(pb.LeaseRevokeRequest(ID=1), timeout=SECONDS)
            self.assertEqual(count(api), 0)
            wait_until(lambda: cluster.servers[0].metric("kvd_disk_required_bytes") < 100 * MIB, "the reserve shrinks")
            compact(api)
            wait_until(lambda: accepts_puts(api), "writes resume")

    def test_a_deletion_that_does_not_fit_is_refused_and_a_smaller_one_works(self):
        with on_volumes() as cluster, Api(cluster.endpoints) as api:
            put_long_keys(api, b"0")
            leave_free(cluster.servers[0], 3 * MIB)
            wait_until(lambda: not accepts_puts(api), "puts are refused")
            self.assertFalse(is_admitted(lambda: delete(api, b"0", b"1")))
            cluster.servers[0].wait_for_log("event=request-exceeds-disk")
            self.assertEqual(count(api), 1000)
            self.assertGreater(delete(api, b"0", b"0\x20").deleted, 0)

    def test_deleting_until_refused_and_compacting_empties_a_disk_full_of_long_keys(self):
        with on_volumes(megabytes=150) as cluster, Api(cluster.endpoints) as api:
            first_seen = {}

            def fill():
                while is_admitted(lambda: put_long_keys(api, b"0")):
                    pass
                # The first refusals end when the log is released. If one generation has nearly all keys, the reserve
                # is as large as they are, and only 13,000 are certain to fit beside two segments of the log.
                keys, now = count(api), time.monotonic()
                return keys > 16000 or (keys > 13000 and now > first_seen.setdefault(keys, now) + 3)

            wait_until(fill, "the keys fill the disk")
            for end in [b"0" + bytes([byte]) for byte in range(4, 256, 4)] + [b"1"]:
                def deletes_part(end=end):
                    return is_admitted(lambda: delete(api, b"0", end))

                if not deletes_part():
                    compact(api)
                    wait_until(deletes_part, "deletions resume")
            compact(api)
            wait_until(lambda: accepts_puts(api), "writes resume")
            self.assertEqual(count(api), 0)

    def test_the_space_of_a_few_deleted_keys_comes_back(self):
        with on_volumes(log_megabytes=400) as cluster, Api(cluster.endpoints) as api:
            put_megabytes(api, 60)
            api.maintenance.Defragment(pb.DefragmentRequest(), timeout=SECONDS)
            server = cluster.servers[0]
            leave_free(server, 100 * MIB)
            leave_free(server, server.metric("kvd_disk_required_bytes") - 5 * MIB)
            wait_until(lambda: not accepts_puts(api), "puts are refused")
            delete(api, b"0", b"1")
            compact(api)
            wait_until(lambda: accepts_puts(api), "writes resume")
            self.assertEqual(count(api), 45)

    def test_a_copy_waits_for_room_but_dead_generations_need_none(self):
        with on_volumes(log_megabytes=400) as cluster, Api(cluster.endpoints) as api:
            server = cluster.servers[0]
            put_megabytes(api, 28)
            api.maintenance.Defragment(pb.DefragmentRequest(), timeout=SECONDS)
            leave_free(server, 4 * MIB)
            delete(api, b"0", b"1")
            compact(api)
            with self.assertRaisesRegex(grpc.RpcError, "not defragmented: .*No space left"):
                api.maintenance.Defragment(pb.DefragmentRequest(), timeout=SECONDS)
            server.wait_for_log("event=rewrite-postponed")
            delete(api, b"0", b"9")
            compact(api)
            wait_until(lambda: accepts_puts(api), "writes resume")

    def test_dead_rows_in_a_nearly_full_write_buffer_are_released(self):
        with on_volumes(log_megabytes=400) as cluster, Api(cluster.endpoints) as api:
            put_megabytes(api, 23)
            leave_free(cluster.servers[0], 11 * MIB)
            wait_until(lambda: not accepts_puts(api), "puts are refused")
            delete(api, b"0", b"9")
            compact(api)
            wait_until(lambda: accepts_puts(api), "writes resume")

    def test_the_log_is_released_as_soon_as_the_state_can_be_flushed(self):
        with on_volumes() as cluster, Api(cluster.endpoints) as api:
            server = cluster.servers[0]
            put_megabytes(api, 100)
            delete(api, b"0", b"9")
            compact(api)
            api.maintenance.Defragment(pb.DefragmentRequest(), timeout=SECONDS)
            leave_free(server, 0)
            server.wait_for_log("event=log-release-postponed")
            leave_free(server, 14 * MIB)
            wait_until(lambda: accepts_puts(api), "writes resume", 60)

    def test_a_defragmentation_during_a_backup_leaves_the_reserve_free(self):
        with on_volumes(log_megabytes=400) as cluster, Api(cluster.endpoints) as api, Api(cluster.endpoints) as reader:
            server = cluster.servers[0]
            put_megabytes(api, 110)
            api.maintenance.Defragment(pb.DefragmentRequest(), timeout=SECONDS)
            for number in range(0, 110, 12):
                delete(api, b"0/%d" % number, b"")
            compact(api)
            backup = reader.maintenance.Snapshot(pb.SnapshotRequest())
            next(backup)
            leave_free(server, 120 * MIB)
            with self.assertRaisesRegex(grpc.RpcError, "a snapshot that is being read .*No space left"):
                api.maintenance.Defragment(pb.DefragmentRequest(), timeout=SECONDS)
            self.assertTrue(accepts_puts(api))
            backup.cancel()
            wait_until(lambda: shutil.disk_usage(server.data_dir).free > 110 * MIB, "the old files are removed")

            def defragments():
                error = api.maintenance.Defragment.future(pb.DefragmentRequest(), timeout=SECONDS).exception()
                self.assertTrue(error is None or "a snapshot that is being read" in error.details(), error)
                return error is None

            wait_until(defragments, "the member has noticed the end of the backup")

    def test_a_skipped_index_is_saved_when_space_returns(self):
        with on_volumes(log_megabytes=400) as cluster, Api(cluster.endpoints) as api:
            server = cluster.servers[0]
            leave_free(server, 85 * MIB)
            for _ in range(135):  # an index is due after 128 MiB; these values compress well
                api.put(b"0", bytes(MIB), SECONDS)
            self.assertFalse(any(server.data_dir.glob("kvd/member/snap/db/snap/*/index")))
            leave_free(server, 200 * MIB)
            wait_until(lambda: accepts_puts(api) and any(server.data_dir.glob("kvd/member/snap/db/snap/*/index")), "the index is saved")

    def test_the_migration_after_an_upgrade_waits_for_room(self):
        with on_volumes() as cluster:
            server = cluster.servers[0]
            server.terminate()
            data = server.data_dir / "kvd"
            shutil.rmtree(data)
            release = testenv.ROOT / "tests/compatibility/releases/fead8ac.tar.xz"
            subprocess.run(["tar", "-xf", release, "--no-same-owner", "-C", server.data_dir, "./stopped"], check=True)
            (server.data_dir / "stopped").rename(data)
            server.flags += SHORT_LOG
            with Api(server.start().wait_healthy().endpoint) as api:
                put_megabytes(api, 40)
                api.maintenance.Defragment(pb.DefragmentRequest(), timeout=SECONDS)
                leave_free(server, 20 * MIB)
                subprocess.run([testenv.binary("kvctl"), "--endpoints", server.endpoint, "downgrade", "cancel"],
                               capture_output=True, env=testenv.environment(), check=True)
                server.wait_for_log("event=rewrite-postponed")
                server.wait_for_log("event=data-directory-migrated")
                old_tables = [table for table, size in table_sizes(data).items() if size > MIB]
                self.assertTrue(old_tables)
                leave_free(server, 60 * MIB)  # enough for small steps
                wait_until(lambda: not any(table.exists() for table in old_tables), "the migration goes on by itself", 60)
                leave_free(server, 80 * MIB)  # a generation of 40 MiB has a reserve of 64
                wait_until(lambda: accepts_puts(api), "writes resume")
                api.maintenance.Defragment(pb.DefragmentRequest(), timeout=SECONDS)
                self.assertLess(sum(table_sizes(data).values()), MIB)
                self.assertEqual(count(api), 40)

    def test_the_log_shrinks_to_fit_its_own_small_volume(self):
        with on_volumes(log_megabytes=80) as cluster, Api(cluster.endpoints) as api:
            for _ in range(120):
                wait_until(lambda: is_admitted(lambda: put_megabytes(api, 1)), "the log has room")

    def test_a_burst_of_large_writes_stops_no_member(self):
        with on_volumes(megabytes=100) as cluster, Api(cluster.endpoints) as api:
            value = os.urandom(MIB)
            calls = [api.kv.Put.future(pb.PutRequest(key=b"0/%d" % n, value=value), timeout=SECONDS) for n in range(150)]
            admitted = sum(is_admitted(call.result) for call in calls)
            self.assertGreater(admitted, 10)
            self.assertEqual(count(api), admitted)

    def test_a_follower_uses_its_reserve_and_waits_for_room_for_a_snapshot(self):
        with on_volumes(3, flags=SHORT_LOG) as cluster, Api(cluster.leader().endpoint) as api:
            follower = cluster.follower()
            leave_free(follower, 22 * MIB)
            put_megabytes(api, 6)
            with Api(follower.endpoint) as local:
                wait_until(lambda: count(local) == 6, "the follower applies the writes")
            follower.terminate()
            put_megabytes(api, 48)
            leave_free(follower, 30 * MIB)
            follower.start().wait_for_log("event=snapshot-receive-failed", "No space left")
            follower.wait_for_log("event=serving")
            leave_free(follower, 92 * MIB)  # less than twice the snapshot
            with Api(follower.endpoint) as local:
                wait_until(lambda: count(local) == 48, "the follower catches up", 150)

    def test_a_member_outlives_a_disk_without_a_free_byte_and_reports_an_unwritten_marker(self):
        with on_volumes() as cluster, Api(cluster.endpoints) as api:
            server = cluster.servers[0]
            put_megabytes(api, 2)
            api.maintenance.Defragment(pb.DefragmentRequest(), timeout=SECONDS)
            leave_free(server, 0)
            delete(api, b"0", b"9")
            compact(api)
            server.wait_for_log("event=rewrite-postponed")
            (server.data_dir / "kvd/member/snap/db/confirm").touch()
            server.wait_for_log("event=marker-write-failed", "No space left")
            leave_free(server, 100 * MIB)
            wait_until(lambda: accepts_puts(api), "writes resume")


if __name__ == "__main__":
    enter_namespace()
    unittest.main()
