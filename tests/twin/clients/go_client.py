"""etcd's Go client, in a process of go/main.go."""

import base64
import itertools
import json
import subprocess
import threading
from concurrent.futures import Future
from pathlib import Path

import testenv
from clients.base import CallError, Client, Row, Target

PROGRAM = testenv.ROOT / "build" / "twin" / "go_client"


def build() -> None:
    subprocess.run([testenv.tool("go", "golang"), "build", "-buildvcs=false", "-o", PROGRAM], cwd=Path(__file__).parent / "go", check=True)


def rows(result: list) -> list:
    return [Row(*one) for one in result]


class GoClient(Client):
    def __init__(self, target: Target):
        self.process = subprocess.Popen([PROGRAM], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.ids, self.waiting, self.writing = itertools.count(), {}, threading.Lock()
        threading.Thread(target=self.read_replies, daemon=True).start()
        self.call("connect", endpoint=f"127.0.0.1:{target.port}", ca=target.ca, user=target.user, ping=target.ping_seconds)

    def read_replies(self) -> None:
        for line in self.process.stdout:
            reply = json.loads(line)
            self.waiting.pop(reply["ID"]).set_result(reply)
        for future in list(self.waiting.values()):
            future.set_exception(RuntimeError(f"{PROGRAM} has ended"))

    def call(self, op: str, **fields):
        with self.writing:
            number = next(self.ids)
            future = self.waiting[number] = Future()
            self.process.stdin.write(json.dumps({"id": number, "op": op, "deadline": self.deadline, **fields}).encode() + b"\n")
            self.process.stdin.flush()
        reply = future.result()
        if reply["Error"]:
            raise CallError(reply["Error"])
        return reply["Result"]

    def stream(self, op: str, convert, **fields):
        number = self.call(op, **fields)
        return self.paced(map(convert, iter(lambda: self.call("next", stream=number), None)))

    def login(self) -> None:
        """The library logs in whenever it needs a token."""

    def get(self, prefix, by_revision=False):
        return rows(self.call("get", key=prefix, sorted=by_revision))

    def put(self, key, value, lease=0):
        self.call("put", key=key, value=base64.b64encode(value).decode(), lease=lease)

    def delete(self, key):
        self.call("delete", key=key)

    def grant(self, ttl):
        return self.call("grant", ttl=ttl)

    def renew(self, lease):
        """The library renews leases by itself, so this only asks whether it has given up."""
        return self.call("alive", lease=lease)

    def lock(self, name, lease):
        return self.call("lock", key=name, lease=lease)

    def range_stream(self, prefix):
        return self.stream("range_stream", rows, key=prefix)

    def watch(self, prefix, revision):
        return self.stream("watch", rows, key=prefix, revision=revision)

    def snapshot(self):
        return self.stream("snapshot", base64.b64decode)
