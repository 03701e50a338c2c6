#!/usr/bin/env python3
"""kvd and etcd 3.7 read JSON requests and their deadlines alike.

Each seed is a request in a random spelling, and half of them have one fault. KVD_TEST_SEEDS sets their number.
"""

import base64
import http.client
import json
import os
import random
import subprocess
import sys
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from cluster import Cluster
from waiting import wait_until

LEASES = (-5, 300, 2**53 + 1, 2**63 - 1, -2**63)
KEYS = (b"a", b"ab", b"b\xff\xfe", b"\xfb\xef\xbe\x01")
OPERANDS = ("version", "create_revision", "mod_revision", "value", "lease")


class Speller:
    """Writes a random request. The fault, if any, is at the n-th place where one can be."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.until_fault = self.random.randrange(1, 20) if seed % 2 else 0

    def one_of(self, *choices):
        return self.random.choice(choices)

    def is_faulty(self):
        self.until_fault -= 1
        return self.until_fault == 0

    def integer(self, *values):
        if self.is_faulty():
            return self.one_of("1.5", '"1e-1"', "1e19", str(2**63), str(-2**63 - 1), '""', '" 1"', '"+1"', "01", "1.", '"0x1"', "true",
                               "[1]", "{}", "1.00000000000000000001", '"NaN"', "1e99999999999")
        value = self.one_of(*values)
        sign, digits = "-" * (value < 0), str(abs(value))
        text = self.one_of(str(value), f"{value}.0", f"{value}E+0", f"{value}00e-2" if value else "-0",
                           f"{sign}{digits[0]}.{digits[1:]}0e{len(digits) - 1}")
        return self.one_of(text, f'"{text}"')

    def key(self):
        if self.is_faulty():
            return self.one_of('"Y"', '"YQ="', '"Y Q=="', '"YQ==YQ=="', "7", "false", "{}", '"\\ud800"', "'YQ=='")
        text = self.one_of(base64.b64encode, base64.urlsafe_b64encode)(self.one_of(*KEYS)).decode()
        return self.string(self.one_of(text, text.rstrip("=")))

    def string(self, text):
        return '"' + "".join(f"\\u{ord(letter):04x}" if self.random.random() < 0.05 else letter for letter in text) + '"'

    def flag(self):
        return self.one_of('"true"', "1", "True", "[]") if self.is_faulty() else self.one_of("true", "false", "null")

    def enum(self, names, number=None):
        if self.is_faulty():
            return self.one_of("0.5", "true", "{}", str(2**31))
        number = self.random.randrange(len(names.split())) if number is None else number
        return self.one_of(self.string(names.split()[number]), str(number), f"{number}.0")

    def array(self, element):
        if self.is_faulty():
            return self.one_of("{}", "[null]", "[[]]", "[1]", '""', "[{},]")
        return "[" + ",".join(element() for _ in range(self.random.randrange(3))) + "]"

    def message(self, conflict, **fields):
        """`conflict` is a field that contradicts one of the others."""
        members = [*fields.items(), *([conflict] if self.is_faulty() else [])]
        members += [(self.one_of("other", "Key", ""), self.one_of('{"key":[1,{"key":2}]}', "1e300", "null"))
                    for _ in range(self.one_of(0, 0, 2))]
        self.random.shuffle(members)
        return "{" + self.one_of(",", " ,\r\n\t").join(f"{self.name(name)}:{value}" for name, value in members) + "}"

    def name(self, name):
        first, *others = name.split("_")
        return self.string(self.one_of(name, first + "".join(map(str.title, others))))

    def with_key(self, **fields):
        return self.message(("key", '"eg=="'), key=self.key(), **fields)

    def put(self):
        return self.with_key(value=self.key(), lease=self.integer(0, *LEASES), prev_kv=self.flag())

    def range(self):
        return self.with_key(range_end='"AA=="', limit=self.integer(0, 1, 2, 100), count_only=self.flag(),
                             sort_order=self.enum("NONE ASCEND DESCEND"), min_mod_revision=self.integer(0, 10))

    def delete_range(self):
        return self.with_key(prev_kv=self.flag())

    def compare(self):
        target, other = self.random.sample(range(len(OPERANDS)), 2)
        operand = self.key() if OPERANDS[target] == "value" else self.integer(1, 2, *LEASES)
        return self.message((OPERANDS[other], '"1234"'), key=self.key(), result=self.enum("EQUAL GREATER LESS NOT_EQUAL"),
                            target=self.enum("VERSION CREATE MOD VALUE LEASE", target), **{OPERANDS[target]: operand})

    def operation(self):
        kind = self.one_of("put", "range", "delete_range", "txn")
        return self.message(("request_delete_range", '{"key":"YQ=="}'), **{f"request_{kind}": getattr(self, kind)()})

    def txn(self):
        return self.message(("success", "[]"), compare=self.array(self.compare), success=self.array(self.operation),
                            failure=self.array(self.operation))

    def request(self):
        kind = self.one_of("put", "range", "delete_range", "txn", "txn")
        return f"kv/{kind.replace('_', '')}", getattr(self, kind)()


def post(server, path, body, timeout=""):
    """Returns the status, and the response without what differs between clusters, or the code of the error."""
    with closing(http.client.HTTPConnection(server.endpoint, timeout=60)) as connection:
        connection.request("POST", f"/v3/{path}", body, {"Grpc-Timeout": timeout} if timeout else {})
        response = connection.getresponse()
        answer = json.load(response)
    return response.status, answer | {"header": answer["header"]["revision"]} if response.status == 200 else answer["code"]


class JsonMapping(unittest.TestCase):
    def setUp(self):
        self.etcd, self.kvd = (self.enterContext(Cluster(kind, 1)).servers[0] for kind in ("etcd", "kvd"))
        for lease in LEASES:
            self.assertEqual(self.compare("lease/grant", f'{{"ID":{lease}.0,"TTL":3.6e3}}'), 200)

    def compare(self, *request):
        expected = post(self.etcd, *request)
        self.assertEqual(post(self.kvd, *request), expected, request)
        return expected[0]

    def test_generated_requests(self):
        statuses = []
        for seed in range(int(os.environ.get("KVD_TEST_SEEDS", "1000"))):
            with self.subTest(seed=seed):
                statuses.append(self.compare(*Speller(seed).request()))
            self.assertEqual(len(statuses), seed + 1, "the data may differ from here on")
        self.compare("kv/range", '{"key":"AA==","range_end":"AA=="}')
        self.assertGreater(min(statuses.count(200), statuses.count(400)), len(statuses) / 10)

    def test_the_forms_of_a_timeout(self):
        for timeout in ("1H", "2M", "+60S", "60000m", "60000000000n", "0S", "-1S", "1n"):
            self.compare("kv/put", '{"key":"YQ=="}', timeout)
        for malformed in ("1", "S", "1s", "1.5S", "1 S"):  # release 0.2.0 served these
            self.assertEqual([post(server, "kv/put", '{"key":"YQ=="}', malformed)[0] for server in (self.etcd, self.kvd)], [400, 200])

    def test_a_deadline_ends_calls_that_wait(self):
        def last_line(protocol, path, body):
            return json.loads(subprocess.check_output([testenv.tool("curl", "curl"), "-sS", "--noproxy", "*", "-m60", protocol, "-d", body,
                                                       "-HGrpc-Timeout: 300m", f"{self.kvd.endpoint}/v3/{path}"]).splitlines()[-1])

        self.compare("lock/lock", '{"name":"bA==","lease":-5}')
        waiter = '{"name":"bA==","lease":300}'
        self.assertEqual(post(self.kvd, "lock/lock", waiter, "300m"), (504, 4))
        for protocol in ("--http1.1", "--http2-prior-knowledge"):
            for request in (("election/campaign", waiter), ("election/observe", waiter), ("watch", '{"create_request":{"key":"YQ=="}}')):
                error = last_line(protocol, *request)
                self.assertEqual(error.get("code") or error["error"]["code"], 4, request)
        wait_until(lambda: post(self.kvd, "kv/range", '{"key":"bA==","range_end":"bQ=="}')[1]["count"] == "1", "the waiters have left")


if __name__ == "__main__":
    os.environ.setdefault("KVD_TEST_TOOLS", str(testenv.ROOT / "build" / "deps" / "etcd" / "bin"))
    unittest.main()
