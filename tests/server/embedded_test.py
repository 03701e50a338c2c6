#!/usr/bin/env python3
"""A member that a program embeds (tests/support/embedded_member.cc) behaves like the kvd beside it."""

import shutil
import socket
import ssl
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from cluster import Cluster
from divergence_test import alter_value, kvctl
from ports import free_port
from waiting import wait_until


def read_inside(server, key):
    server.process.stdin.raw.write(f"{key}\n".encode())
    return server.process.stdout.readline().decode().strip()


def tls_alert(server, port, has_certificate):
    context = ssl.create_default_context(cafile=server.tls.authority)
    context.maximum_version = ssl.TLSVersion.TLSv1_2  # a client then learns of a refusal during the handshake
    if has_certificate:
        context.load_cert_chain(server.tls.certificate, server.tls.key)
    try:
        with socket.create_connection(("127.0.0.1", port), 60) as plain, context.wrap_socket(plain, server_hostname="localhost"):
            return None
    except ssl.SSLError as error:
        return error.reason


class Embedded(unittest.TestCase):
    def start(self, size, **options):
        cluster = Cluster("kvd", size, **options)
        cluster.servers[0].program, cluster.servers[0].has_pipes = testenv.binary("embedded_member"), True
        return self.enterContext(cluster).servers

    def test_a_ca_alone_requires_certificates_on_both_ports(self):
        for server in self.start(2, tls=True, flags=("--client-cert-auth=false", "--peer-client-cert-auth=false")):
            for port in (server.tls_port, server.peer_port):
                self.assertIsNone(tls_alert(server, port, True))
                self.assertIsNotNone(tls_alert(server, port, False))

    def test_it_announces_a_new_address_and_replaces_a_diverged_state(self):
        embedded, other, _ = self.start(3)
        wait_until(lambda: kvctl(other.endpoint, "put", "k", "right").returncode == 0, "a key is written")
        wait_until(lambda: read_inside(embedded, "k") == "right", "it serves")
        embedded.process.communicate()
        embedded.peer_port = free_port()
        embedded.start()
        wait_until(lambda: f":{embedded.peer_port}" in kvctl(other.endpoint, "member", "list").stdout, "the address is listed")
        embedded.process.communicate()
        alter_value(embedded, "k", "wrong")
        embedded.start().wait_for_log("event=member-replaced")
        wait_until(lambda: read_inside(embedded, "k") == "right", "its own client works again")
        embedded.process.communicate()
        self.assertEqual(embedded.exit_status(), 0)

    def test_with_few_files_and_an_outdated_initial_cluster_it_replaces_a_lost_disk_before_it_returns(self):
        embedded, other, _ = self.start(3)
        wait_until(lambda: kvctl(other.endpoint, "put", "k", "v").returncode == 0, "a key is written")
        embedded.process.communicate()
        embedded.peer_port = free_port()
        command = [one for one in embedded.command() if not one.startswith("--initial-advertise-peer-urls")]
        embedded.command = lambda: [testenv.tool("prlimit", "util-linux"), "--nofile=256", *command, "--io-threads=1"]
        embedded.start().wait_for_log("may open only 256 files")
        wait_until(lambda: f":{embedded.peer_port}" in kvctl(other.endpoint, "member", "list").stdout, "the address is listed")
        embedded.process.communicate()
        shutil.rmtree(embedded.data_dir)
        embedded.start().wait_for_log("event=member-replaced")
        self.assertNotIn("learner", read_inside(embedded, "k"))
        wait_until(lambda: read_inside(embedded, "k") == "v", "it has the data")


if __name__ == "__main__":
    unittest.main(warnings="ignore")
