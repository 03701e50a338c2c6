"""Processes of register_node.cc, and clients that record their operations for checks.py."""

import itertools
import queue
import random
import threading
import time
from contextlib import suppress

import testenv
from checks import Version
from server import Server
from workload import Operation

KEYS = (b"a", b"b", b"c")
RESPONSE_SECONDS = 10  # the node's own timeout is much shorter
PAUSE_SECONDS = 0.02


class Node(Server):
    """Its name is its ID. It listens on `listen_port`, and the others reach it at `peer_port`."""

    listen_port = 0
    joins = False
    known = ()  # the members in its options
    _tags = itertools.count()
    _waiting: dict | None = None  # for each tag, a queue for the response

    def command(self) -> list:
        others = [word for node in self.known if node is not self for word in (node.name, str(node.peer_port))]
        return [self.program, str(self.data_dir), "joins" if self.joins else "new", self.name, str(self.listen_port), *others]

    def start(self) -> Node:
        super().start()
        self._waiting = {}
        threading.Thread(target=self._read, args=(self.process, self._waiting), daemon=True).start()
        return self

    @staticmethod
    def _read(process, waiting: dict) -> None:
        for line in process.stdout:
            if line.endswith(b"\n"):  # otherwise it was killed while it wrote
                tag, code, *words = line.split()
                waiting.pop(int(tag), queue.SimpleQueue()).put((code.decode(), words))
        with suppress(OSError):
            process.stdin.close()
        process.stdout.close()
        for response in list(waiting.values()):
            response.put(("no-response", []))

    def ask(self, request: str) -> tuple:
        """Returns "ok" or the code of the error, and the further words of the response."""
        if self._waiting is None or not self.is_running():
            return "down", []
        tag, response = next(self._tags), queue.SimpleQueue()
        self._waiting[tag] = response
        with suppress(OSError, ValueError, queue.Empty):  # ValueError: the pipe is closed
            self.process.stdin.raw.write(f"{tag} {request}\n".encode())
            return response.get(timeout=RESPONSE_SECONDS * testenv.time_scale())
        return "no-response", []

    def roles(self) -> tuple:
        """Returns the names of the leader and of the voters, as far as this node knows them."""
        leader, *voters = [word.decode() for word in self.ask("roles")[1]] or ["0"]
        return leader, set(voters)


def history_of(words: list) -> dict:
    """Converts the response to the request `history`."""
    history = {key: [] for key in KEYS}
    for revision, (key, value) in enumerate(zip(words[::2], words[1::2], strict=True), 1):
        chain = history[key]
        chain.append(Version(revision, len(chain) + 1, chain[0].revision if chain else revision, value))
    return history


class Client:
    """Uses one node all the time, also while it is cut off, joins or has been removed."""

    _values = itertools.count()

    def __init__(self, node: Node, seed: str):
        self.node, self.random = node, random.Random(seed)
        self.operations = []
        self.writes = 0  # that were acknowledged
        self._revisions = dict.fromkeys(KEYS, 0)

    def run(self, stopping: threading.Event) -> None:
        while not stopping.wait(PAUSE_SECONDS):
            self._make_operation(self.random.choice(("put", "put-if", "get")), self.random.choice(KEYS))

    def _make_operation(self, kind: str, key: bytes) -> None:
        value = str(next(self._values))
        operation = Operation(kind, key, value.encode(), time.monotonic())
        condition = self._revisions[key] if kind == "put-if" else ""
        code, words = self.node.ask(f"get {key.decode()}" if kind == "get" else f"put {key.decode()} {value} {condition}")
        if code != "ok":
            operation.applied = code not in ("unavailable", "limit")  # Node::propose() promises this
            if kind != "get" and code != "down":
                self.operations.append(operation)
            return
        operation.done, operation.store_revision = time.monotonic(), int(words[0])
        operation.revision = self._revisions[key] = int(words[1])
        if kind == "put" or words[2] == operation.value:
            self.writes += 1
        else:  # a put whose condition does not hold is a read, and its value must never appear
            operation.kind, operation.value = "get", words[2]
        self.operations.append(operation)
