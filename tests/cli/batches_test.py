#!/usr/bin/env python3
"""The commands that ask for many leases, or for the times of many changes, together."""

import json
import unittest

from cli_test import DATA, NO
from scripts_test import ScriptTestCase

from api import Api, rpc_pb2
from ports import free_port
from waiting import wait_until

LEASES = 600  # more than are sent together


def ttl_of(number: int) -> int:
    return 100_000 * (number + 1)


def leased_lines(prefix: str, first_id: int, count: int) -> list:
    return [{"key": f"{prefix}{number:04}", "value": "v", "lease": first_id + number, "ttl": ttl_of(number)} for number in range(count)]


def as_input(lines: list) -> bytes:
    return "".join(json.dumps(line) + "\n" for line in lines).encode()


class PatientTestCase(ScriptTestCase):
    def environment(self, **extra):
        return super().environment(**({"KVCTL_TIMEOUT": "60s"} | extra))


class Leases(PatientTestCase):
    def test_each_key_has_the_ttl_of_its_own_lease(self):
        lines = leased_lines("own/", 1000, LEASES)
        self.kvctl("import", stdin=as_input(lines))
        self.assertEqual(self.objects("export", "own/"), lines)
        listed = self.objects("ls", "-l", "own/")
        self.assertEqual([round(one["ttl"], -5) for one in listed], [line["ttl"] for line in lines])

        revision = str(self.objects("get", "own/0007")[0]["mod_revision"])
        self.kvctl("lease", "revoke", "dec:1007")
        ended = [one["key"] for one in self.objects("export", "own/", "--rev", revision) if one.get("lease_ended")]
        self.assertEqual(ended, ["own/0007"])
        self.assertEqual([one["name"] for one in self.objects("ls", "-l", "own/", "--rev", revision) if one["ttl"] == 0], ["0007"])

        self.kvctl("import", stdin=as_input(lines))
        self.assertIn("exists already, in", self.stderr)
        self.assertRegex(self.stderr, r'full TTL: 1 \(the first: "own/0007"\)')
        self.assertEqual(self.objects("export", "own/"), lines)

    def test_a_lease_with_the_same_id_and_another_ttl_is_not_used(self):
        self.kvctl("import", stdin=as_input(leased_lines("first/", 5000, 50)))
        self.kvctl("import", stdin=as_input(leased_lines("second/", 5001, 50)))
        self.assertEqual([one["ttl"] for one in self.objects("export", "second/")], [ttl_of(number) for number in range(50)])

    def test_a_lease_without_a_ttl_stops_the_import_before_any_write(self):
        lines = leased_lines("refused/", 7000, 50)
        del lines[-1]["ttl"]
        self.kvctl("import", stdin=as_input(lines), code=DATA)
        self.assertEqual(self.values("refused/"), {})

    def test_an_endpoint_that_is_down_is_passed_over(self):
        endpoints = f"--endpoints=127.0.0.1:{free_port()},{self.server.endpoint}"
        lines = leased_lines("down/", 8000, 50)
        self.kvctl("import", endpoints, stdin=as_input(lines))
        self.assertEqual(self.objects("export", "down/", endpoints), lines)


class History(PatientTestCase):
    def test_the_log_is_complete_across_its_parts(self):
        if self.kind == "kvd":
            wait_until(lambda: self.server.metric("kvd_command_version") >= 6, "the times of changes are stored")
        self.kvctl("put", "quiet/a", "1")
        self.kvctl("del", "quiet/a")
        with Api(self.server.endpoint) as api:
            for _ in range(11):
                puts = [api.kv.Put.future(rpc_pb2.PutRequest(key=b"busy/%d" % number), timeout=60) for number in range(100)]
                last = max(put.result().header.revision for put in puts)
        self.kvctl("put", "quiet/a", "2")
        self.kvctl("put", "later", "x")

        busy = self.objects("log", "--prefix", "busy/", "--limit=0")
        self.assertEqual([one["mod_revision"] for one in busy], list(range(last, last - 1100, -1)))
        self.assertEqual(self.objects("log", "--prefix", "busy/", "--limit=300"), busy[:300])
        self.assertEqual([one.get("version") for one in self.objects("log", "--prefix", "quiet/")], [1, None, 1])
        self.assertEqual([one.get("value") for one in self.objects("log", "quiet/a")], ["2", None, "1"])
        self.assertEqual(self.objects("log", "never", code=NO), [])
        self.assertEqual({"time" in one for one in busy}, {self.kind == "kvd"})
        if self.kind != "kvd":
            return
        # The newest change with a time is the state of that time.
        for place in (0, 500, 1000, 1099):
            newest = next(one for one in busy if one["time"] == busy[place]["time"])
            found = self.objects("log", "--prefix", "busy/", "--limit=1", "--at", newest["time"])
            self.assertEqual(found, [newest])


if __name__ == "__main__":
    unittest.main()
