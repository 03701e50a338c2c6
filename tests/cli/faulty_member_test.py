#!/usr/bin/env python3
"""kvctl with all endpoints of a cluster, when the first one is silent."""

import time
import unittest

from cli_test import OK
from long_running_test import LongRunningTestCase
from outages_test import SERVICE, HeldLink

from waiting import wait_until


class SilentMember(LongRunningTestCase):
    def link(self):
        """A way to the server that falls silent when `is_open` is cleared."""
        link = self.enterContext(HeldLink(self.server.client_port, b""))
        link.is_open = True
        return link

    def test_commands_do_not_wait_for_the_dial_timeout(self):
        silent = self.link()
        silent.is_open = False
        lease = self.kvctl("lease", "grant", "600", "--print-id").decode().strip()
        lines = ("put dial 1", "get dial", "watch dial --rev=1 --once", f"lease keep-alive {lease} --once", "lock dial-lock true",
                 "elect dial-election me true", "wait quorum", f"snapshot save {self.directory}/dial.snap")
        for line in lines:
            self.kvctl(*line.split(), KVCTL_ENDPOINTS=f"{silent.endpoint},{self.server.endpoint}", KVCTL_DIAL_TIMEOUT="1h",
                       KVCTL_TIMEOUT="1h")

    def test_long_running_commands_continue_at_the_next_endpoint(self):
        link = self.link()
        endpoints = {"KVCTL_ENDPOINTS": f"{link.endpoint},{self.server.endpoint}"}
        self.kvctl("put", "queue/first", "in the way")
        watch = self.start("watch", "queue/first", "--rev=1", **endpoints)
        alone = self.start("watch", "queue/first", "--rev=1", KVCTL_ENDPOINTS=link.endpoint)
        patient = self.start("watch", "queue/first", "--rev=1", "--keepalive-time=1h", **endpoints)
        waiter = self.start("lock", "queue", "true", **endpoints)
        holder = self.start("lock", "held", "--ttl=10", *SERVICE, **endpoints)
        holder.wait_for(b"began")
        for command in (watch, alone, patient):
            command.wait_for(b"in the way")
        wait_until(lambda: self.waiters("queue") == 2, "the waiter is in the queue")

        link.is_open = False
        silent_since = time.monotonic()
        self.kvctl("del", "queue/first")
        watch.wait_for(b"DELETE")
        self.assertEqual(waiter.end(), OK, waiter.err)
        # Keepalive pings would give another reason. On an overloaded machine, the watch may never have used the link.
        self.assertNotIn("keepalive", watch.err)
        time.sleep(max(0.0, silent_since + 8 - time.monotonic()))  # a holder without a renewal gives up after 7.5 s
        self.assertIsNone(holder.process.poll(), holder.err)

        link.is_open = True
        for command in (alone, patient):
            command.wait_for(b"DELETE")
            self.assertNotIn("stopped responding", command.err)
        self.assertEqual(watch.out, alone.out)


if __name__ == "__main__":
    unittest.main(verbosity=1)
