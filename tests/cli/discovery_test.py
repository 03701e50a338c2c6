#!/usr/bin/env python3
"""Endpoints from DNS SRV records. Runs in mount and network namespaces of its own, with a mock DNS server."""

import json
import os
import socket
import socketserver
import struct
import subprocess
import sys
import tempfile
import threading
import unittest

from as_etcdctl_test import AsEtcdctl
from cli_test import OK, UNAVAILABLE

import testenv
from certificates import Authority
from ports import free_port
from server import Server

INSIDE = "--inside"
A, SRV, UDP_BYTES_MAX = 1, 33, 512
ZONE = {}  # the priority, port and target of each SRV record, by name


def answer(query: bytes, limit: int) -> bytes:
    """Every name that begins with "host" has the address 127.0.0.1."""
    labels, at = [], 12
    while query[at]:
        labels.append(query[at + 1:at + 1 + query[at]].decode())
        at += 1 + query[at]
    name, kind = ".".join(labels), int.from_bytes(query[at + 1:at + 3], "big")
    records = [socket.inet_aton("127.0.0.1")] if kind == A and name.startswith("host") else []
    for priority, port, target in ZONE.get(name, ()) if kind == SRV else ():
        encoded = b"".join(bytes([len(label)]) + label.encode() for label in target.split(".") if label)
        records.append(struct.pack("!HHH", priority, 1, port) + encoded + b"\0")
    body = b"".join(struct.pack("!HHHIH", 0xC00C, kind, 1, 1, len(data)) + data for data in records)
    flags = 0x8580 if name in ZONE or name.startswith("host") else 0x8583
    if at + 5 + len(body) > limit:
        flags, records, body = flags | 0x200, [], b""  # truncated
    return query[:2] + struct.pack("!5H", flags, 1, len(records), 0, 0) + query[12:at + 5] + body


class OverUdp(socketserver.DatagramRequestHandler):
    def handle(self):
        self.wfile.write(answer(self.rfile.read(), UDP_BYTES_MAX))


class OverTcp(socketserver.StreamRequestHandler):
    def handle(self):
        response = answer(self.rfile.read(int.from_bytes(self.rfile.read(2), "big")), 65535)
        self.wfile.write(struct.pack("!H", len(response)) + response)


def serve_dns() -> None:
    subprocess.run([testenv.tool("ip", "iproute2"), "link", "set", "lo", "up"], check=True)
    for path, text in (("/etc/resolv.conf", "nameserver 127.0.0.1\nsearch test\n"), ("/etc/nsswitch.conf", "hosts: files dns\n")):
        with tempfile.NamedTemporaryFile("w") as file:
            file.write(text)
            file.flush()
            subprocess.run([testenv.tool("mount", "mount"), "--bind", file.name, path], check=True)
    for kind, handler in ((socketserver.UDPServer, OverUdp), (socketserver.TCPServer, OverTcp)):
        threading.Thread(target=kind(("127.0.0.1", 53), handler).serve_forever, daemon=True).start()


class Discovery(AsEtcdctl):
    def setUp(self):
        self.port = self.server.client_port
        ZONE.clear()
        ZONE["_etcd-client._tcp.a.test"] = [(2, self.port, "host2.test"), (1, self.port, "host1.test")]

    def endpoints(self, program, *options: str, **variables) -> list | None:
        done = self.run_raw([program, "endpoint", "status", "-w", "json", *options], KVCTL_ENDPOINTS="", **variables)
        return [status["Endpoint"] for status in json.loads(done.stdout)] if done.returncode == OK else None

    def both_find(self, wanted: list | None, *options: str, **variables) -> None:
        self.assertEqual(self.endpoints(self.program, *options, **variables), wanted, options)
        if testenv.etcd_is("3.7"):
            done = self.run_raw([testenv.tool("etcdctl", "etcd-client"), "put", "k", "v", *options], **variables)
            self.assertEqual(done.returncode == OK, wanted is not None, (options, done.stderr))

    def test_records_are_used_in_the_order_of_their_priority(self):
        wanted = [f"http://host{number}.test.:{self.port}" for number in (1, 2)]
        self.both_find(wanted, "-d", "a.test")
        self.both_find(wanted, "-d", "a")
        self.both_find(wanted, ETCDCTL_DISCOVERY_SRV="a.test.")

    def test_dns_overrides_given_endpoints_except_in_commands_for_each_endpoint(self):
        closed, here = "--endpoints=127.0.0.1:1", f"--endpoints={self.server.endpoint}"
        for program in (self.program, testenv.tool("etcdctl", "etcd-client")):
            self.assertEqual(self.run_raw([program, "put", "k", "v", "-d", "a.test", closed]).returncode, OK)
            # Without records, etcdctl fails. Release 0.2.0 used the endpoints.
            done = self.run_raw([program, "put", "k", "v", "-d", "none.test", here])
            self.assertEqual(done.returncode == OK, program == self.program, done)
            self.assertEqual(self.endpoints(program, "-d", "a.test", here), [self.server.endpoint])
            self.assertEqual(self.run_raw([program, "defrag", "-d", "a.test", here]).stdout.count(b"Finished"), 1)

    def test_a_named_service_whose_records_do_not_fit_in_a_datagram(self):
        hosts = [f"host{number}.{'x' * 60}.test" for number in range(7)]
        ZONE["_etcd-client-prod._tcp.a.test"] = [(number, self.port, host) for number, host in enumerate(hosts)]
        self.both_find([f"http://{host}.:{self.port}" for host in hosts], "-d", "a.test", "--discovery-srv-name", "prod")

    def test_secure_discovery_needs_tls_and_a_certificate_for_the_host(self):
        authority = Authority(self.directory)
        files = authority.issue("server", "DNS:b.test,DNS:host.test,IP:127.0.0.1")
        server = Server("kvd", "tls", self.directory / "tls", free_port(), free_port(), tls=files, tls_port=free_port())
        self.addCleanup(server.kill)
        server.start().wait_healthy()
        tls = ("--cacert", authority.path("ca.pem"), "--cert", authority.path("server.pem"), "--key", authority.path("server.key"))
        ZONE["_etcd-client-ssl._tcp.a.test"] = [(1, server.tls_port, "host.test")]
        ZONE["_etcd-client-ssl._tcp.b.test"] = [(1, server.tls_port, "host2.test")]
        wanted = [f"https://host.test.:{server.tls_port}"]
        self.both_find(wanted + [f"http://host{number}.test.:{self.port}" for number in (1, 2)], "-d", "a.test", *tls)
        self.both_find(wanted, "-d", "a.test", "--insecure-discovery=false", *tls)
        self.both_find(None, "-d", "b.test", "--insecure-discovery=false", "--command-timeout=1s", *tls)

    def test_there_is_no_fallback_to_the_default_endpoint(self):
        ZONE["_etcd-client._tcp.closed.test"] = [(1, self.port, ".")]
        for options in (("-d", "none.test"), ("-d", "closed.test"), ("-d", "a.test", "--insecure-discovery=false")):
            self.kvctl("put", "k", "v", *options, code=UNAVAILABLE, KVCTL_ENDPOINTS="")
            self.assertIn("has no SRV records", self.stderr)

    def test_given_endpoints_are_used_if_dns_names_no_server(self):
        done = subprocess.run(["etcdctl", "put", "k", "v"], executable=testenv.binary("kvctl"), capture_output=True, check=False,
                              env=testenv.environment(ETCDCTL_ENDPOINTS=self.server.endpoint, ETCDCTL_DISCOVERY_SRV="none.test"))
        self.assertEqual(done.stdout, b"OK\n", done)
        self.assertIn(b"has no SRV records; using ETCDCTL_ENDPOINTS instead", done.stderr)

    def test_kvctl_prefers_given_endpoints_but_not_a_saved_context(self):
        self.kvctl("put", "k", "v", "-d", "none.test", "--insecure-discovery=false", "--endpoints", self.server.endpoint)
        self.kvctl("put", "k", "v", "-d", "a.test", KVCTL_ENDPOINTS="127.0.0.1:1")
        saved = self.directory / "kvctl.conf"
        saved.write_text("endpoints = 127.0.0.1:1\nuser = without-password\n")
        self.kvctl("get", "k", "-d", "a.test", KVCTL_ENDPOINTS="", KVCTL_CONFIG=str(saved))


if __name__ == "__main__":
    if INSIDE not in sys.argv:
        unshare = testenv.tool("unshare", "util-linux")
        os.execv(unshare, [unshare, "--mount", "--net", sys.executable, "-B", __file__, INSIDE, *sys.argv[1:]])
    sys.argv.remove(INSIDE)
    serve_dns()
    os.environ.setdefault("KVD_TEST_TOOLS", str(testenv.ROOT / "build/deps/etcd/bin"))
    unittest.main()
