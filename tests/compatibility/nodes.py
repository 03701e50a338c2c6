"""Runs node_program for the nodes 1 to `count`, whose directories and logs are in `root`."""

import shutil
import subprocess
from pathlib import Path

import testenv
from ports import free_port
from waiting import wait_until


class Nodes:
    def __init__(self, root: Path, count: int):
        self.root = root
        self.ports = [str(free_port()) for _ in range(count)]
        self.processes = {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop(*self.processes)

    def start(self, *ids):
        for node in ids:
            self.stop(node)
            command = [testenv.binary("node_program"), self.root / str(node), str(node), *self.ports]
            with (self.root / f"{node}.log").open("a") as log:
                self.processes[node] = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)

    def stop(self, *ids):
        for node in ids:
            if process := self.processes.pop(node, None):
                process.kill()
                process.communicate()

    def logs(self):
        return "".join(f"\n{path.name}:\n{path.read_text()}" for path in sorted(self.root.glob("*.log")))

    def expect(self, node, request, response="done"):
        def responds():
            print(request, file=self.processes[node].stdin, flush=True)
            return self.processes[node].stdout.readline().strip() == response
        wait_until(responds, lambda: f"{response!r} for {request!r} from node {node}{self.logs()}", 90)

    def lose_disk(self, node):
        self.stop(node)
        shutil.rmtree(self.root / str(node))
        self.start(node)
