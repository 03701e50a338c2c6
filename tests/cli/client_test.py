#!/usr/bin/env python3
"""kvctl copes with servers and proxies: small limits, counts that ignore filters, compactions, etcd's gRPC proxy."""

import json
import re
import unittest

from cli_test import DATA, LIMIT
from long_running_test import Command, LongRunningTestCase

import testenv
from cluster import Cluster
from ports import free_port
from waiting import wait_until


def lines(prefix: str, count: int, size: int) -> bytes:
    return "".join(json.dumps({"key": f"{prefix}{i:03}", "value": "v" * size}) + "\n" for i in range(count)).encode()


class SmallLimits(LongRunningTestCase):
    flags = ("--max-txn-ops=7", "--max-request-bytes=20000")

    def keys(self, prefix: str) -> list:
        return json.loads(self.kvctl("get", prefix, "--prefix", "--allow-missing", "-w", "json")).get("kvs", [])

    def test_import_and_restore_keys_split_their_batches(self):
        for mode, count, size in (("overwrite", 250, 1), ("create", 250, 1), ("overwrite", 20, 9000)):
            prefix = f"{mode}{size}/"
            self.kvctl("import", "--mode", mode, stdin=lines(prefix, count, size))
            self.assertEqual([key["version"] for key in self.keys(prefix)], [1] * count)
            before, revision = self.kvctl("get", prefix, "--prefix"), self.revision()
            self.kvctl("del", prefix, "--prefix")
            self.kvctl("restore-keys", prefix, "--rev", str(revision))
            self.assertEqual(self.kvctl("get", prefix, "--prefix"), before)

    def test_a_single_key_that_is_too_large_is_an_error(self):
        self.kvctl("import", stdin=lines("large/", 2, 30000), code=LIMIT)

    def test_a_mirror_splits_only_revisions_that_do_not_fit(self):
        sizes = (3, 7, 2, 6, 7, 40)
        with Cluster(self.kind, 1) as source:
            for number, size in enumerate(sizes):
                self.kvctl("import", stdin=lines(f"m/{number}/", size, 1), KVCTL_ENDPOINTS=source.endpoints)
            for prefix, revision in (("copied/", "0"), ("followed/", "1")):
                self.start("make-mirror", self.server.endpoint, "--prefix=m/", "--dest-prefix", prefix, "--rev", revision,
                           KVCTL_ENDPOINTS=source.endpoints)
            wait_until(lambda: len(self.keys("copied/")) == len(self.keys("followed/")) == sum(sizes), "all keys")
        for number in range(len(sizes) - 1):
            self.assertEqual(len({key["mod_revision"] for key in self.keys(f"followed/{number}/")}), 1)


class DefaultLimits(LongRunningTestCase):
    def test_a_count_respects_filters(self):
        revisions = [int(self.kvctl("put", f"n/{key}", "v", "--print-rev")) for key in "abcdea"]
        for option, count in (("min-mod", 3), ("max-mod", 3), ("min-create", 2), ("max-create", 4)):
            words = ("get", "n/", "--prefix", "--count-only", "--limit=1", f"--{option}-rev={revisions[3]}")
            self.assertEqual(int(self.kvctl(*words)), count, option)
            self.kvctl("txn", stdin=f"\n{' '.join(words)}\n\n\n".encode(), code=DATA)
            self.assertIn("filters on revisions", self.stderr)

    def watch_responses(self) -> int:
        page = self.server.http("/metrics", timeout=30)[1]
        return int(re.search(r'grpc_server_msg_sent_total\{grpc_method="Watch",grpc_service="etcdserverpb[^}]*\} (\d+)', page)[1])

    def test_a_quiet_watch_survives_a_compaction_and_a_restart(self):
        first = self.kvctl("put", "quiet", "before", "--print-rev").decode().strip()
        watch = self.start("watch", "quiet", "--rev", first)
        watch.wait_for(b"before")
        for value in "123":
            self.kvctl("put", "busy", value)
        self.kvctl("compaction", str(self.revision()))
        sent = self.watch_responses()
        wait_until(lambda: self.watch_responses() > sent, "a progress notification")
        self.server.terminate()
        self.server.start().wait_healthy()
        self.kvctl("put", "quiet", "after")
        self.assertEqual(watch.wait_for(b"after\n"), b"PUT\nquiet\nbefore\nPUT\nquiet\nafter\n")

    def test_leases_are_renewed_through_the_grpc_proxy_of_etcd(self):
        proxy = f"127.0.0.1:{free_port()}"
        self.started.append(Command(
            [testenv.tool("etcd", "etcd-server"), "grpc-proxy", "start", "--endpoints", self.server.endpoint, "--listen-addr", proxy,
             "--advertise-client-url", proxy, "--data-dir", str(self.directory / "proxy")], self.environment()))
        self.kvctl("wait", "key", "none", "--absent", KVCTL_ENDPOINTS=proxy)
        holders = [self.start(*words, "--ttl=5", "--", "sleep", "6", KVCTL_ENDPOINTS=proxy)
                   for words in (("lock", "job"), ("elect", "primary", "me"), ("lease", "run"))]
        lease = self.kvctl("lease", "grant", "60").split()[1]
        # The proxy drops a response that arrives before it has counted the request, and asks again after a third of the TTL.
        self.assertIn(b"TTL(60)", self.kvctl("lease", "keep-alive", "--once", "--timeout=28s", lease, KVCTL_ENDPOINTS=proxy))
        self.kvctl("snapshot", "save", self.directory / "saved", KVCTL_ENDPOINTS=proxy)
        for holder in holders:
            self.assertEqual(holder.end(), 0, holder.err)


if __name__ == "__main__":
    unittest.main()
