#!/usr/bin/env python3
"""Kills leaders while an API server fills its cache of secrets by RangeStream. The cache must then have exactly what the store has.

This needs kube-apiserver 1.37 or newer. `tools/dev suites kubernetes-caches` builds it, and runs this test.
"""

import base64
import os
import re
import signal
import subprocess
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import control_plane_test
import machines
from control_plane import ControlPlane, Node, eventually

SECRETS, SECRET_BYTES = 400, 100_000
PATH = "/api/v1/namespaces/default/secrets"
BEGUN_BYTES = 2 << 20  # no other kind of object has as many
SLOW_LINK = ("tbf", "rate", "100mbit", "burst", "256k", "latency", "100ms")  # or the fill could end between two looks at it


def received_bytes(process: subprocess.Popen) -> int:
    """Returns the most that one connection of the process has received from the store."""
    sockets = machines.run("nsenter", f"--net=/proc/{process.pid}/ns/net", "ss", "-HOtinp", "dport = 2379")
    return max(map(int, re.findall(rf"pid={process.pid},.* bytes_received:(\d+)", sockets)), default=0)


class CacheFill(control_plane_test.Stages):
    def test_the_cache_is_complete_after_leaders_were_killed_during_its_fill(self):
        self.plane = ControlPlane(self)
        self.plane.create()
        for name in "bc":
            self.plane.join(name, whole=False)
        print("kube-apiserver", self.plane.api.call("GET", "/version")["gitVersion"], flush=True)
        self.deploy()
        self.secrets = {}
        for number in range(SECRETS):
            name, data = f"large-{number:03}", {"value": base64.b64encode(os.urandom(SECRET_BYTES)).decode()}
            self.plane.create_object(PATH, {"metadata": {"name": name}, "data": data})
            self.secrets[name] = data
        # The API server is connected only to the member on its own node, a.
        self.interrupt_a_fill("a", compact=False)
        self.interrupt_a_fill("b", compact=False)
        self.interrupt_a_fill("b", compact=True)

    def interrupt_a_fill(self, leader: str, compact: bool) -> None:
        """Meanwhile, a secret that was already sent and one that was not are deleted in the store."""
        deleted, other = (min(self.secrets), max(self.secrets)), self.plane.nodes["c"]
        with self.stage(f"leader on {leader} killed{', history compacted' if compact else ''}",
                        replaced=tuple(f"secrets/default/{name}" for name in deleted)):
            api_server = self.pause_during_a_fill()
            self.kill_as_leader(self.plane.nodes[leader])
            for name in deleted:
                other.type(f"kvctl --timeout 60s del /registry/secrets/default/{name}")
                del self.secrets[name]
            if compact:
                other.type(f"kvctl --timeout 60s compaction {eventually(self.plane.status, 'a status')['c']['header']['revision']}")
            api_server.send_signal(signal.SIGCONT)
            eventually(self.plane.api.is_ready, "the API server is ready")
            eventually(lambda: self.cached_secrets() == self.secrets, "the cache has the secrets of the store")
            self.assertIsNone(api_server.poll(), "the API server has ended, so another one has filled the cache")

    def cached_secrets(self) -> dict:
        return {item["metadata"]["name"]: item["data"] for item in self.plane.api.items(f"{PATH}?resourceVersion=0")}

    def pause_during_a_fill(self) -> subprocess.Popen:
        """Restarts the API server, and stops it when it has received a part of the secrets."""
        pods = self.plane.first.kubelet.pods
        qdisc = ("nsenter", f"--net=/proc/{pods['etcd'].process.pid}/ns/net", "tc", "qdisc")
        machines.run(*qdisc, "add", "dev", "lo", "root", *SLOW_LINK)
        old = pods["kube-apiserver"].process
        old.kill()
        process = eventually(lambda: (new := pods["kube-apiserver"].process) is not old and new, "a new API server")
        deadline = time.monotonic() + 120
        while received_bytes(process) < BEGUN_BYTES:
            self.assertLess(time.monotonic(), deadline, "the API server does not read the secrets")
        process.send_signal(signal.SIGSTOP)
        machines.run(*qdisc, "del", "dev", "lo", "root")
        time.sleep(0.5)  # the member goes on until the window of the stream is full
        received = received_bytes(process)
        print(f"paused the API server after {received / 1e6:.0f} MB", flush=True)
        self.assertLess(received, SECRETS * SECRET_BYTES * 0.75, "the fill is nearly complete")
        return process

    def kill_as_leader(self, node: Node) -> None:
        if (leader := self.plane.leader()) is not node:
            leader.type(f"kvctl move-leader {int(eventually(self.plane.status, 'a status')[node.name]['header']['member_id']):x}")
        self.assertIs(self.plane.leader(), node)
        node.kubelet.pods["etcd"].process.kill()


if __name__ == "__main__":
    machines.enter_namespaces()
    unittest.main(warnings="ignore")
