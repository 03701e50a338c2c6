"""Processes of register_node.cc, and clients that record their operations for the checkers of tests/soak."""

import itertools
import queue
import random
import threading
import time
from contextlib import suppress

import testenv
from history import Call, History, Row, only
from server import Server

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


def row_of(revision: int, value: bytes) -> Row:
    """The node counts its writes from 1, whereas the first one of a History has revision 2. It keeps no versions."""
    return Row(value, 0, revision + 1, 0)


def history_of(words: list) -> History:
    """Converts the response to the request `history`."""
    history = History()
    for revision, (key, value) in enumerate(zip(words[::2], words[1::2], strict=True), 1):
        history.append({key: row_of(revision, value)}, 0)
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
        value, seen = str(next(self._values)), self._revisions[key]
        call = Call(time.monotonic(), {} if kind == "get" else {key: value.encode()}, member=self.node.name)
        if kind == "put-if":
            call.condition = (key, seen and seen + 1)
        code, words = self.node.ask(f"put {key.decode()} {value} {seen if call.condition else ''}" if call.puts else f"get {key.decode()}")
        if code != "ok":
            call.is_refused = code in ("unavailable", "limit")  # Node::propose() promises this
            if call.puts and code != "down":
                self.operations.append(call)
            return
        call.done, call.revision = time.monotonic(), int(words[0]) + 1
        revision = self._revisions[key] = int(words[1])
        call.succeeded = not call.condition or words[2] == call.puts[key]
        # Every response has the key's value after the call, so each is also a read at its revision.
        call.reads, call.at, call.rows = only(key), call.revision, {key: row_of(revision, words[2])} if revision else {}
        self.writes += bool(call.puts) and call.succeeded
        self.operations.append(call)
