#!/usr/bin/env python3
"""--glob selects the same keys in get, ls, del and watch. KVD_TEST_SERVER=etcd runs the tests with etcd."""

import json
import unittest

from cli_test import NO, USAGE, KvctlTestCase

KEYS = ("app/a/port", "app/a/port2", "app/b/c/port", "app/b/\0/port", "app/b/host", "app/*", "apple/port", "web/port")
PATTERNS = {"app/*/port": ["app/a/port", "app/b/\0/port", "app/b/c/port"], "app/[b-z]/h???": ["app/b/host"], r"app/\*": ["app/*"],
            "app/a/port": ["app/a/port"], "*e*/port": ["apple/port", "web/port"]}


class Glob(KvctlTestCase):
    def environment(self, **extra):
        return super().environment(**{"KVCTL_TIMEOUT": "60s"} | extra)

    def setUp(self):
        self.kvctl("del", "", "--prefix", "--all")
        self.start = int(self.kvctl("put", "other", "v", "--print-rev"))
        self.store(KEYS)

    def store(self, keys):
        self.kvctl("import", stdin="".join(json.dumps({"key": key, "value": key}) + "\n" for key in keys).encode())

    def keys(self, *words, field="key"):
        return [json.loads(line)[field] for line in self.kvctl(*words, "-w", "jsonl").splitlines()]

    def test_all_commands_select_the_same_keys(self):
        for pattern, wanted in PATTERNS.items():
            with self.subTest(pattern):
                self.assertEqual(self.keys("get", "--glob", pattern), wanted)
                self.assertEqual(self.keys("ls", "--glob", pattern, field="name"), wanted)
                self.assertEqual(sorted(self.keys("watch", "--glob", pattern, f"--rev={self.start}", f"--count={len(wanted)}")), wanted)
                self.assertEqual(self.keys("del", "--glob", pattern, "--all", "--dry-run"), wanted)
                self.assertEqual(int(self.kvctl("del", "--glob", pattern, "--all")), len(wanted))
                self.assertEqual(self.keys("get", "", "--prefix"), sorted({"other", *KEYS} - set(wanted)))
                self.store(wanted)

    def test_limits_orders_and_counts_apply_to_the_matches(self):
        get, wanted = ("get", "--glob", "app/*/port"), PATTERNS["app/*/port"]
        self.assertEqual(self.keys(*get, "--limit=2"), wanted[:2])
        self.assertEqual(self.keys(*get, "--limit=2", "--order=DESCEND"), wanted[:0:-1])
        for more in ((), ("--min-mod-rev=1",)):
            self.assertEqual(self.kvctl(*get, "--count-only", *more), b"3\n")
            response = json.loads(self.kvctl(*get, "--limit=1", "-w", "json", *more))
            self.assertEqual((len(response["kvs"]), response["count"], response["more"]), (1, 3, True))
        for command in ("get", "ls"):
            self.assertEqual(self.kvctl(command, "--glob", "app/*/none", code=NO), b"")

    def test_many_matches_are_found_across_pages_and_deleted_in_one_revision(self):
        self.store(f"many/{number:04}" for number in range(1000))
        self.assertEqual(len(json.loads(self.kvctl("get", "--glob", "many/?9??", "-w", "json"))["kvs"]), 100)
        before = int(self.kvctl("put", "other", "v", "--print-rev"))
        response = json.loads(self.kvctl("del", "--glob", "many/*[0-2]", "--prev-kv", "-w", "json"))
        self.assertEqual((response["deleted"], len(response["prev_kvs"])), (300, 300))
        self.assertEqual(int(self.kvctl("put", "other", "v", "--print-rev")), before + 2)

    def test_a_deletion_needs_a_literal_beginning_and_one_pattern(self):
        for words in (("*",), ("?pp/*",), ("[a-z]*",), ("",), ("app/a*", "app/b*"), ("app/*", "--prefix"), ("app/*", "--if-present")):
            self.kvctl("del", "--glob", *words, code=USAGE)
        self.shell("(exec -a etcdctl kvctl del --glob '*')", code=128)
        self.assertEqual(len(self.keys("get", "", "--prefix")), len(KEYS) + 1)

    def test_only_matching_changes_run_the_command_of_a_watch(self):
        watch = ("watch", "--glob", "app/*/host", "--on-change", "--count=2")
        given = self.kvctl(*watch, "--", "sh", "-c",
                           "cat; { kvctl put app/b/port new; sleep 0.5; kvctl put app/b/host new; } >&2 &")
        self.assertEqual([json.loads(line)["value"] for line in given.splitlines()], ["app/b/host", "new"])


if __name__ == "__main__":
    unittest.main()
