#!/usr/bin/env python3
"""Every server can listen on a port from free_port, whatever its socket options are, and whatever other tests do meanwhile."""

import socket
import subprocess
import sys
import unittest
from pathlib import Path
from unittest import mock

import ports


def chosen_among(*candidates: int) -> int:
    """Returns what free_port chooses if chance offers it these ports first."""
    offers, randint = list(candidates), ports.random.randint
    with mock.patch.object(ports.random, "randint", lambda *limits: offers.pop(0) if offers else randint(*limits)):
        return ports.free_port()


class FreePort(unittest.TestCase):
    def setUp(self):
        self.addCleanup(ports.release_ports)

    def test_a_port_on_which_a_server_listens_is_passed_over(self):
        port = ports.free_port()
        with socket.create_server(("127.0.0.1", port)):
            ports.release_ports()
            self.assertNotEqual(chosen_among(port), port)

    def test_a_port_with_a_connection_in_time_wait_is_passed_over(self):
        port = ports.free_port()
        with socket.create_server(("127.0.0.1", port)) as server, socket.create_connection(("127.0.0.1", port)) as client:
            server.accept()[0].close()
            self.assertEqual(client.recv(1), b"")
        ports.release_ports()
        with socket.socket() as plain:
            plain.bind(("127.0.0.1", chosen_among(port)))
            self.assertNotEqual(plain.getsockname()[1], port)

    def test_the_port_of_another_test_is_not_bound_even_for_a_moment(self):
        program, bound = "import ports; print(ports.free_port(), flush=True); input()", []
        sys.addaudithook(lambda event, arguments: event == "socket.bind" and bound.append(arguments[1][1]))
        with subprocess.Popen([sys.executable, "-Bc", program], cwd=Path(__file__).parent, text=True, stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE) as other:
            port = int(other.stdout.readline())
            chosen = chosen_among(port)
            other.communicate("\n")
        self.assertIn(chosen, bound)
        self.assertNotIn(port, bound)


if __name__ == "__main__":
    unittest.main()
