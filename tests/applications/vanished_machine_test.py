#!/usr/bin/env python3
"""Measures after how long clients with various keepalive settings leave a machine that has vanished, and prints a table.

The member runs in a network namespace, which then drops all packets. Runs on demand, for a minute, as root, with etcdctl 3.7 first in PATH.
"""

import os
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import stopwatch
import testenv
from waiting import wait_until

CLIENT, MEMBER, MEMBER_MAC = "10.0.0.1", "10.0.0.2", "02:00:00:00:00:02"
ENDPOINT = f"{MEMBER}:2379"
INSIDE = "KVD_TEST_HAS_ITS_OWN_NETWORK"
SLACK_SECONDS = 2 * testenv.time_scale()
# The interval and the timeout of the pings, in seconds. The last pair of Go is that of Kubernetes' API server.
GO_SETTINGS = ((10, 1), (10, 3), (30, 10))
GRPCIO_SETTINGS = ((5, 1), (5, 3))
GRPCIO = """
import sys, time, grpc
endpoint, interval, timeout, sends = sys.argv[1:]
options = {"keepalive_time_ms": 1000 * int(interval), "keepalive_timeout_ms": 1000 * int(timeout), "http2.max_pings_without_data": 0,
           "enable_http_proxy": 0}
channel = grpc.insecure_channel(endpoint, [(f"grpc.{name}", value) for name, value in options.items()])
def requests():
    while True:
        yield b""
        time.sleep(0.3 if sends else 3600)
for _ in channel.stream_stream("/etcdserverpb.Lease/LeaseKeepAlive")(requests()):
    pass
"""


def has_connection(client: subprocess.Popen) -> bool:
    listed = subprocess.run(["ss", "-Htnp", "state", "established"], capture_output=True, text=True, check=True)
    return f"pid={client.pid}," in listed.stdout


class VanishedMachine(unittest.TestCase):
    def launch(self, *command: str) -> subprocess.Popen:
        process = self.enterContext(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                                                     env=testenv.environment()))
        self.addCleanup(process.kill)
        return process

    def test_clients_leave_within_the_times_of_the_guide(self) -> None:
        machine = self.launch("unshare", "-n", "cat")
        wait_until(lambda: os.readlink(f"/proc/{machine.pid}/ns/net") != os.readlink("/proc/self/ns/net"), "the namespace exists")
        there = ["nsenter", "-n", "-t", str(machine.pid)]
        for place, words in (([], f"link add near type veth peer name far address {MEMBER_MAC} netns {machine.pid}"),
                             ([], f"address add {CLIENT}/24 dev near"), ([], "link set near up"),
                             ([], f"neighbour add {MEMBER} lladdr {MEMBER_MAC} dev near"),
                             (there, f"address add {MEMBER}/24 dev far"), (there, "link set far up"), (there, "link set lo up")):
            subprocess.run([*place, "ip", *words.split()], check=True)
        directory = self.enterContext(tempfile.TemporaryDirectory())
        self.launch(*there, testenv.binary("kvd"), f"--data-dir={directory}/data", f"--listen-client-urls=http://{ENDPOINT}",
                    f"--advertise-client-urls=http://{ENDPOINT}")
        etcdctl = ["etcdctl", f"--endpoints={ENDPOINT}"]
        wait_until(lambda: subprocess.run([*etcdctl, "get", "k"], capture_output=True, check=False).returncode == 0, "it serves")

        clients = {}
        for interval, timeout in GO_SETTINGS:
            for sends in (False, True):
                command = ("watch", "--interactive") if sends else ("watch", "k")
                clients["Go", interval, timeout, sends] = self.launch(*etcdctl, f"--keepalive-time={interval}s",
                                                                      f"--keepalive-timeout={timeout}s", *command)
        for interval, timeout in GRPCIO_SETTINGS:
            for sends in (False, True):
                clients["grpcio", interval, timeout, sends] = self.launch(sys.executable, "-c", GRPCIO, ENDPOINT, str(interval),
                                                                          str(timeout), "yes" if sends else "")

        def make_go_clients_send() -> None:
            for (library, _, _, sends), client in clients.items():
                if library == "Go" and sends:
                    client.stdin.write(b"watch k\n")
                    client.stdin.flush()

        make_go_clients_send()
        for key, client in clients.items():
            wait_until(lambda client=client: has_connection(client), f"{key} is connected")
        time.sleep(1)
        subprocess.run([*etcdctl, "put", "k", "v"], capture_output=True, check=True)  # the worst case: an event restarts the interval
        time.sleep(0.3)
        subprocess.run([*there, "ip", "address", "flush", "dev", "far"], check=True)
        began = stopwatch.now()
        make_go_clients_send()
        took = {}
        while len(took) < len(clients) and stopwatch.now() - began < 60:
            for key, client in clients.items():
                if key not in took and not has_connection(client):
                    took[key] = stopwatch.now() - began
            time.sleep(0.1)
        for key in clients:
            library, interval, timeout, sends = key
            print(f"{library:6} every {interval:2} s, timeout {timeout:2} s, {'sends' if sends else 'waits'}: {took.get(key, 60):4.1f} s")
            with self.subTest(key):
                self.assertLess(took.get(key, 60), timeout + (0 if sends else interval) + SLACK_SECONDS)


if __name__ == "__main__":
    if not os.environ.get(INSIDE):
        os.environ[INSIDE] = "1"
        os.execvp("unshare", ["unshare", "-n", sys.executable, "-B", *sys.argv])
    unittest.main()
