#!/usr/bin/env python3
"""The commands that copy keys keep their TTLs, or say what has become of them."""

import subprocess
import unittest

from cli_test import CONFLICT, DATA
from scripts_test import ScriptTestCase

import testenv

TTL = 172800


class Ttls(ScriptTestCase):
    def environment(self, **extra):
        return super().environment(KVCTL_TIMEOUT="60s", **extra)

    def put_leased(self, key, lease, ttl=TTL):
        self.kvctl("lease", "grant", str(ttl), "--id", lease)
        return int(self.kvctl("put", key, "1", "--lease", lease, "--print-rev"))

    def lease(self, key):
        return f"{self.objects('get', key)[0]['lease']:x}"

    def copies(self, key, options=""):
        lines = [f"kvctl export --prefix {key} {options}", f"kvctl export --hex --prefix {key} {options}"]
        for kind, form in (("kvd", "jsonl"), ("etcd", "json")):
            self.kvctl("snapshot", "save", "--format", kind, str(self.directory / kind))
            lines.append(f"kvsnap dump {self.directory / kind} --prefix {key} -w {form} {options}")
        return [self.shell(line).encode() for line in lines]

    def test_exports_and_dumps_keep_the_lease_and_its_ttl(self):
        self.put_leased("kept", "100")
        for text in self.copies("kept"):
            self.kvctl("lease", "revoke", "100")
            self.kvctl("import", stdin=text)
            self.assertEqual((self.lease("kept"), self.granted_ttl("kept")), ("100", TTL), text)

    def test_a_key_whose_lease_had_ended_does_not_stay(self):
        revision = self.put_leased("ended", "e1")
        self.kvctl("lease", "revoke", "e1")
        for text in self.copies("ended", f"--rev {revision}"):
            self.kvctl("import", "-q", stdin=text)
            self.assertIn("expire in 60s", self.stderr)
            self.assertEqual(self.granted_ttl("ended"), 60)
            self.kvctl("lease", "revoke", "e1")

    def test_without_a_ttl_in_the_input_none_is_invented(self):
        for lease in ("25", "1234567812345678"):
            self.put_leased("bare", lease)
            for options in (("-wjsonl",), ("-wjsonl", "--hex"), ("-wjson",), ("-wjson", "--hex")):
                text = self.kvctl("get", "bare", *options)
                words = ("import", "--format=kvctl" if "-wjsonl" in options else "--format=etcdctl")
                self.kvctl(*words, "--dry-run", stdin=text)
                self.kvctl(*words, stdin=text)
                self.assertEqual(self.lease("bare"), lease, text)
                self.kvctl("lease", "revoke", lease)
                for option in ("--dry-run", "--quiet"):
                    self.kvctl(*words, option, stdin=text, code=DATA)
                    self.assertRegex(self.stderr, '"bare".*--ttl.*--permanent')
                self.assertEqual(self.values("bare"), {})
                self.kvctl(*words, "--permanent", stdin=text)
                self.assertEqual(self.granted_ttl("bare"), 0)
                self.kvctl(*words, "--ttl=1h", stdin=text)
                self.assertEqual((self.lease("bare"), self.granted_ttl("bare")), (lease, 3600), text)

    def test_the_decimal_id_of_an_old_dump_finds_its_lease(self):
        self.put_leased("old", "dec:777")
        self.kvctl("import", "--ttl=5", stdin=b'{"key":"old","value":"2","lease":"777"}')
        self.assertIn("--ttl was not used", self.stderr)
        self.assertEqual(self.granted_ttl("old"), TTL)

    def test_another_lease_with_the_same_id_does_not_shorten_the_ttl(self):
        self.put_leased("short", "7", ttl=600)
        many = "".join(f'{{"key":"many/{lease}","value":"","lease":{lease},"ttl":900}}\n' for lease in range(5000, 5030)).encode()
        self.kvctl("import", stdin=many + b'{"key":"x","value":"","lease":7,"ttl":9000}\n{"key":"y","value":"","lease":7,"ttl":9000}')
        self.assertEqual((self.granted_ttl("x"), self.granted_ttl("short"), self.lease("x")), (9000, 600, self.lease("y")))
        self.assertEqual(self.granted_ttl("many/5029"), 900)

    def test_overwriting_a_key_that_expires_is_reported(self):
        revision = int(self.kvctl("put", "over", "0", "--print-rev"))
        for words in (("restore-keys", "over", f"--rev={revision}"),):
            self.kvctl("put", "over", "1", "--ttl=1h")
            for expected in ("^warning: .*lease.*: 1\n$", "^$"):
                self.kvctl(*words, "-q", stdin=b'{"key":"over","value":"0"}')
                self.assertRegex(self.stderr, expected)
                self.assertEqual((self.values("over"), self.granted_ttl("over")), ({"over": "0"}, 0))

    def test_an_import_takes_no_lease_from_a_key_unless_it_is_told_to(self):
        self.kvctl("put", "held", "1", "--ttl=1h")
        line = b'{"key":"held","value":"0"}'
        self.kvctl("import", stdin=line, code=CONFLICT)
        self.assertEqual((self.values("held"), self.granted_ttl("held")), ({"held": "1"}, 3600))
        self.kvctl("import", "--permanent", stdin=line)
        self.assertEqual((self.values("held"), self.granted_ttl("held")), ({"held": "0"}, 0))

    def test_a_mirror_drops_ttls_only_if_it_is_told_to(self):
        self.put_leased("from/a", "f1")
        words = ["make-mirror", self.server.endpoint, "--prefix=from/", "--dest-prefix=to/"]
        self.kvctl(*words, code=DATA)
        self.assertRegex(self.stderr, '"from/a" has a lease.*--permanent')
        self.assertEqual(self.values("to/"), {})
        mirror = self.enterContext(subprocess.Popen([testenv.binary("kvctl"), *words, "--permanent"], env=self.environment(),
                                                    stderr=subprocess.PIPE))
        self.addCleanup(mirror.kill)
        self.assertIn(b"copied 1 key", mirror.stderr.readline())

    def test_a_user_who_may_only_write_can_import(self):
        for line in ("user add root:r", "user add w:w", "role add w", "role grant-permission w write in", "user grant-role w w",
                     "auth enable"):
            self.kvctl(*line.split())
        self.addCleanup(self.kvctl, "auth", "disable", "--user=root:r")
        self.kvctl("import", "--user=w:w", stdin=b'{"key":"in","value":"1"}')
        self.assertEqual(self.kvctl("get", "in", "-wraw", "--user=root:r"), b"1")


if __name__ == "__main__":
    unittest.main()
