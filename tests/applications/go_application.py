"""Builds and directs go/main.go, an application with etcd's Go client. KVD_TEST_GO_CLIENT selects another version of the client."""

import base64
import fcntl
import functools
import json
import os
import subprocess
import threading
from pathlib import Path
from types import SimpleNamespace

import testenv
from certificates import Certificates
from waiting import wait_until

SOURCE = Path(__file__).resolve().parent / "go" / "main.go"
BUILT = testenv.ROOT / "build" / "applications"
VERSION = os.environ.get("KVD_TEST_GO_CLIENT", "")
# Go's tools refuse the tags of etcd 3.4, so this names the commit of the release.
PSEUDO_VERSIONS = {"3.4.13": "v0.5.0-alpha.5.0.20200910180754-dd1b699fc489"}
PATIENCE = 60  # seconds; the calls themselves have no deadline


@functools.cache
def program() -> Path:
    BUILT.mkdir(parents=True, exist_ok=True)
    with open(BUILT / "application.lock", "wb") as lock:  # several tests may build it at the same time
        fcntl.flock(lock, fcntl.LOCK_EX)
        return build()


def build() -> Path:
    go, path = testenv.tool("go", "golang"), BUILT / f"application{VERSION}"
    if not VERSION:
        subprocess.run([go, "build", "-buildvcs=false", "-o", path, SOURCE], cwd=testenv.ROOT / "tests/twin/clients/go", check=True)
        return path
    module, source = BUILT / f"module{VERSION}", SOURCE.read_text(encoding="utf-8")
    required = f"go.etcd.io/etcd/client/v3 v{VERSION}"
    if VERSION in PSEUDO_VERSIONS:
        required = f"go.etcd.io/etcd {PSEUDO_VERSIONS[VERSION]}"
        source = source.replace("etcd/client/v3", "etcd/clientv3")
    module.mkdir(exist_ok=True)
    (module / "main.go").write_text(source, encoding="utf-8")
    (module / "go.mod").write_text(f"module application\n\ngo 1.27.0\n\nrequire {required}\n", encoding="utf-8")
    subprocess.run([go, "build", "-mod=mod", "-buildvcs=false", "-o", path], cwd=module, check=True)
    return path


class Request:
    """The replies to a request, so far. They have the fields of `reply` in go/main.go, in lower case."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.replies: list[SimpleNamespace] = []

    def __repr__(self) -> str:
        return f"{self.name}: {self.replies}"

    def outcome(self) -> SimpleNamespace:
        wait_until(lambda: self.replies, f"a reply to {self.name}", PATIENCE)
        return self.replies[0]

    def result(self) -> SimpleNamespace:
        reply = self.outcome()
        assert not reply.error, f"{self.name} failed after {reply.seconds:.1f} s: {reply.error}"
        return reply

    def assert_is_alive(self) -> None:
        last = self.replies[-1]
        assert not last.error, f"{self.name} failed after {last.seconds:.1f} s: {last.error}"

    def wait_for_another(self) -> None:
        """Waits for the next renewal of a session."""
        count = len(self.replies)
        wait_until(lambda: len(self.replies) > count or self.replies[-1].error, self.__repr__, PATIENCE)
        self.assert_is_alive()

    def expect_events(self, revisions: list[int]) -> None:
        """Waits until a watch has delivered the last of these revisions. It must have delivered each of them once, and no other."""
        wait_until(lambda: any(one.error or one.revision == revisions[-1] for one in self.replies), self.__repr__, PATIENCE)
        self.assert_is_alive()
        delivered = [one.revision for one in self.replies if one.key]
        assert delivered == revisions, f"{self.name} delivered the revisions {delivered} instead of {revisions}"


class GoApplication:
    """One process with one client. Use it as a context manager. `log` gets the client's warnings, which show each retry."""

    def __init__(self, endpoints: list[str], log: Path, user: str = "", tls: Certificates | None = None) -> None:
        files = [tls.authority, tls.certificate, tls.key] if tls else []
        with open(log, "ab") as errors:
            self._process = subprocess.Popen([program(), ",".join(endpoints), user, *files], stdin=subprocess.PIPE,
                                             stdout=subprocess.PIPE, stderr=errors, text=True, env=testenv.environment())
        self._requests: list[Request] = []
        self._lock = threading.Lock()  # guards the input of the process, and additions to _requests
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def __enter__(self) -> GoApplication:
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._reader.join()
        self._process.__exit__(None, None, None)

    def begin(self, op: str, key: str = "", body: bytes = b"", **fields: object) -> Request:
        """`fields` are those of `request` in go/main.go."""
        request = Request(f"{op} {key or fields.get('method', '')}".strip())
        with self._lock:
            line = json.dumps({"id": len(self._requests), "op": op, "key": key, "body": base64.b64encode(body).decode(), **fields})
            self._requests.append(request)
            print(line, file=self._process.stdin, flush=True)
        return request

    def call(self, op: str, key: str = "", body: bytes = b"", **fields: object) -> SimpleNamespace:
        return self.begin(op, key, body, **fields).result()

    def open(self, op: str, key: str = "", **fields: object) -> Request:
        """Begins a watch or a session, and waits for its first reply."""
        request = self.begin(op, key, b"", **fields)
        request.result()
        return request

    def _read(self) -> None:
        for line in self._process.stdout or ():
            reply = SimpleNamespace(**{name.lower(): value for name, value in json.loads(line).items()})
            reply.body = base64.b64decode(reply.body or "")
            self._requests[reply.id].replies.append(reply)
