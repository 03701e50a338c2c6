#!/usr/bin/env python3
"""kvctl while the cluster is down, while it is cut off from the cluster, and when endpoints are slow or silent."""

import contextlib
import signal
import socket
import time
import unittest

from cli_test import NO, OK, UNAVAILABLE
from long_running_test import LOST, LongRunningTestCase

from lossy_proxy import LossyProxy
from ports import free_port
from waiting import wait_until

SERVICE = ("--", "sh", "-c", "echo began; exec sleep 600")


class HeldLink(LossyProxy):
    """Holds back the responses once a request has contained `marker`, until `is_open` is set."""

    def __init__(self, port, marker):
        super().__init__(port, loss=0, seed=0)
        self.marker, self.is_asked, self.is_open = marker, False, False

    def _forward(self, connection, source, to, is_response):
        with contextlib.suppress(OSError):
            while piece := source.recv(65536):
                self.is_asked = self.is_asked or self.marker in piece
                while is_response and self.is_asked and not self.is_open and connection in self._open:
                    time.sleep(0.02)
                to.sendall(piece)
        self._close(connection)


class Outages(LongRunningTestCase):
    def test_only_holders_give_up(self):
        lease = self.kvctl("lease", "grant", "20", "--print-id").decode().strip()
        self.kvctl("put", "queue/first", "in the way")
        holders = [self.start(*line.split(), "--ttl=10", *SERVICE) for line in ("lock held", "elect led me", "lease run")]
        runner, keeper = self.start("register", "goes-on", "me", *SERVICE), self.start("lease", "keep-alive", lease)
        waiters = [self.start(*line.split(), "--ttl=10", "true") for line in ("lock queue", "elect queue me")]
        waiters.append(self.start("wait", "key", "queue/first", "--absent"))
        listener = self.start("elect", "queue", "--listen")
        self.kvctl("put", "jobs/1", "before")
        worker = self.start("consume", "jobs/", "--follow", "--", "echo")
        worker.wait_for(b"before")
        for command in (*holders, runner):
            command.wait_for(b"began")
        keeper.wait_for(b"keepalived")
        listener.wait_for(b"in the way")
        wait_until(lambda: self.waiters("queue") == 3, "both are in the queue")
        queue = self.kvctl("get", "queue/", "--prefix")

        self.server.kill()
        waiters.append(self.start("watch", "queue/first", "--rev=1", "--once", "--keep-going"))
        self.kvctl("lock", "too-late", "true", code=UNAVAILABLE)
        self.assertEqual([holder.end() for holder in holders], [LOST] * 3)
        keeper.wait_for(b"trying again", "err")
        renewals = keeper.out
        self.server.start().wait_healthy()

        keeper.wait_for(lambda said: said.count(b"keepalived") > renewals.count(b"keepalived"))
        self.assertEqual(self.kvctl("get", "queue/", "--prefix"), queue)
        self.kvctl("del", "queue/first")
        self.assertEqual([waiter.end() for waiter in waiters], [OK] * 4)
        listener.wait_for(b"\nme\n")
        self.kvctl("put", "jobs/2", "after")
        worker.wait_for(b"after")
        self.assertEqual(runner.end(signal.SIGTERM), -signal.SIGTERM)

    def test_waiters_and_registrations_come_back_after_their_leases_have_expired(self):
        self.kvctl("put", "back/first", "in the way")
        lines = ("lock back", "elect back me", "register back/service me")
        commands = [self.start(*line.split(), "--ttl=2", *SERVICE) for line in lines]
        commands[2].wait_for(b"began")
        wait_until(lambda: self.waiters("back") == 4, "all have their keys")
        for number, keys in ((signal.SIGSTOP, 1), (signal.SIGCONT, 4)):
            for command in commands:
                command.process.send_signal(number)
            wait_until(lambda keys=keys: self.waiters("back") == keys, f"{keys} keys")
        self.kvctl("del", "back/service")
        self.kvctl("wait", "key", "back/service")
        self.assertEqual([(one.process.poll(), one.out) for one in commands], [(None, b""), (None, b""), (None, b"began\n")])

    def test_a_waiter_whose_lease_is_revoked_gives_up(self):
        self.kvctl("put", "cancel/first", "in the way")
        waiter = self.start("lock", "cancel", "--ttl=600", "echo", "ran")
        wait_until(lambda: self.waiters("cancel") == 2, "it is in the queue")
        key = self.kvctl("get", "cancel/", "--prefix", "--keys-only", "--sort-by=CREATE").split()[1]
        self.kvctl("lease", "revoke", key.removeprefix(b"cancel/"))
        self.kvctl("del", "cancel/first")
        self.assertEqual((waiter.end(), waiter.out), (LOST, b""))

    def test_the_machines_of_a_rollout_come_back_after_their_leases_have_expired(self):
        machines = [self.start("rollout", "run", "roll", "--machine=a", *SERVICE)]
        machines[0].wait_for(b"began")
        machines.append(self.start("rollout", "run", "roll", "--machine=b", *SERVICE))
        for number, keys in ((signal.SIGCONT, 2), (signal.SIGSTOP, 0), (signal.SIGCONT, 2)):
            for machine in machines:
                machine.process.send_signal(number)
            wait_until(lambda keys=keys: time.sleep(0.2) or self.waiters("roll/machines") == keys, f"{keys} keys")
        self.assertEqual(self.kvctl("rollout", "status", "roll"), b"a, running\nb, waiting\n")

    def test_an_interrupted_step_of_a_rollout_is_no_success(self):
        step = self.start("rollout", "run", "cut", "--machine=a", "sh", "-c", "trap 'exit 0' TERM; sleep 600 & echo began; wait")
        step.wait_for(b"began")
        self.assertEqual(step.end(signal.SIGTERM), -signal.SIGTERM)
        self.assertEqual(self.kvctl("rollout", "status", "cut", code=NO), b"a, failed: exit code 143\n")

    def test_the_first_response_counts_whichever_endpoint_it_comes_from(self):
        self.kvctl("put", "marked", "1")
        self.kvctl("lease", "grant", "600", "--id=abcdef")
        requests = (("get marked", b"marked"), ("put marked-{} 1 --if-absent", b"marked"), ("wait key marked", b"marked"),
                    ("lease keep-alive abcdef --once", b"\x08\xef\x9b\xaf\x05"))
        runs = []
        for line, marker in requests:
            for responder in (0, 1):
                links = [self.enterContext(HeldLink(self.server.client_port, marker)) for _ in range(10)]
                endpoints = ",".join(link.endpoint for link in links)
                runs.append((self.start(*line.format(responder).split(), "--timeout=30s", KVCTL_ENDPOINTS=endpoints), links, responder))
        for command, links, responder in runs:
            wait_until(lambda links=links: sum(link.is_asked for link in links) > 1, "a second endpoint is asked")
            [link for link in links if link.is_asked][responder].is_open = True
            self.assertEqual(command.end(), OK, command.err)

    def test_wait_gets_past_an_endpoint_that_hangs(self):
        with socket.create_server(("127.0.0.1", free_port())) as silent:
            self.kvctl("wait", "quorum", KVCTL_ENDPOINTS=f"127.0.0.1:{silent.getsockname()[1]},{self.server.endpoint}")


if __name__ == "__main__":
    unittest.main(verbosity=1)
