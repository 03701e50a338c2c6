#!/usr/bin/env python3
"""kvctl with the options of etcdctl for connections, limits and large ranges."""

import json
import unittest

from cli_test import LIMIT, NO, NO_PERMISSION, UNAVAILABLE, USAGE, KvctlTestCase

from user_api import UserApi


class Connections(KvctlTestCase):
    def test_limits_for_messages(self):
        self.kvctl("put", "large", "x" * 200, "--max-request-bytes", "100", code=LIMIT)
        self.kvctl("get", "large", code=NO)
        self.kvctl("put", "large", "x" * 200, "--max-request-bytes", "300", "--keepalive-time", "2s", "--keepalive-timeout", "6s")
        self.kvctl("get", "large", "--max-recv-bytes", "100", code=LIMIT)
        self.kvctl("get", "large", "--max-recv-bytes", "300")

    def test_tls_can_be_required(self):
        address = self.server.endpoint.removeprefix("http://")
        self.kvctl("ls", "none", "--endpoints", address, "--insecure-transport", code=NO)
        self.kvctl("ls", "none", "--endpoints", address, "--insecure-transport=false", "--dial-timeout", "1s", code=UNAVAILABLE)

    def test_a_streamed_range_equals_a_plain_one(self):
        self.kvctl("import", stdin="".join(json.dumps({"key": f"s/{i:03}", "value": "v"}) + "\n" for i in range(400)).encode())
        for options in ((), ("--limit", "3"), ("--limit", "399"), ("--limit", "400"), ("--keys-only",), ("--count-only",)):
            command = ("get", "s/", "--prefix", "-w", "json", *options)
            self.assertEqual(self.kvctl(*command, "--stream"), self.kvctl(*command), options)
        self.kvctl("get", "s/", "--prefix", "--stream", "--order", "DESCEND", code=USAGE)


class Tokens(KvctlTestCase):
    flags = ("--bcrypt-cost=4",)

    def test_a_token_replaces_the_password(self):
        self.shell("kvctl user add root:secret && kvctl user grant-role root root && kvctl auth enable")
        with UserApi(self.server.endpoint, "root", "secret") as api:
            token = api.log_in("")
        self.kvctl("put", "k", "v", "--auth-jwt-token", token)
        self.kvctl("put", "k", "v", "--auth-jwt-token", "invalid", code=NO_PERMISSION)
        self.kvctl("put", "k", "v", "--auth-jwt-token", token, "--user", "root:secret", code=USAGE)


if __name__ == "__main__":
    unittest.main()
