"""The JSON API, through Python's http.client and through curl. With TLS, curl uses HTTP/2."""

import http.client
import json
import select
import ssl
import subprocess
from base64 import b64decode, b64encode
from contextlib import contextmanager, suppress

import testenv
from clients.base import CallError, Client, Refused, Target, end_of, row

PART_BYTES = 32768
# How a closed connection appears. Without TLS, kvd first sends a GOAWAY frame, which is no valid HTTP/1.1.
CLOSED_ERRORS = (ConnectionResetError, BrokenPipeError, ssl.SSLEOFError, ssl.SSLZeroReturnError, http.client.BadStatusLine)
CLOSED_STATUSES = (1, 35, 52, 55, 56)  # of curl


def rows(kvs) -> list:
    return [row(b64decode(kv["key"]), b64decode(kv.get("value", "")), int(kv["mod_revision"])) for kv in kvs]


def events(response: dict) -> list:
    if response.get("canceled"):
        raise CallError(f"watch cancelled: {'compacted' if response.get('compact_revision') else response.get('cancel_reason')}")
    return rows(event["kv"] for event in response.get("events", []))


def parse(line: bytes) -> dict:
    try:
        message = json.loads(line)
    except ValueError:
        raise CallError(f"invalid JSON of {len(line)} bytes: {line[:80]}") from None
    if "error" in message or "code" in message:
        raise CallError(str(message.get("message") or message["error"]))
    return message.get("result", message)


class JsonClient(Client):
    """A subclass has post(path, body), which sends a request and returns an iterator over the parts of the response."""

    def __init__(self, target: Target):
        self.target, self.headers = target, {}

    def parts_of(self, body: bytes):
        for start in range(0, len(body), PART_BYTES):
            if start:
                self.pace(PART_BYTES)
            yield body[start : start + PART_BYTES]

    def begin(self, path: str, fields: dict):
        return self.paced(self.post(f"/v3/{path}", json.dumps(fields, default=lambda data: b64encode(data).decode()).encode()))

    def call(self, path: str, **fields) -> dict:
        return parse(b"".join(self.begin(path, fields)))

    def stream(self, path: str, **fields):
        def lines(parts):
            line = []
            for part in parts:
                *ends, rest = part.split(b"\n")
                for end in ends:
                    yield b"".join([*line, end])
                    line = []
                line.append(rest)
            yield b"".join(line)

        return map(parse, filter(None, lines(self.begin(path, fields))))

    def login(self) -> None:
        if user := self.target.user:
            self.headers["Authorization"] = self.using(headers={}).call("auth/authenticate", name=user, password=user)["token"]

    def get(self, prefix, by_revision=False):
        order = {"sort_order": "DESCEND", "sort_target": "MOD"} if by_revision else {}
        return rows(self.call("kv/range", key=prefix.encode(), range_end=end_of(prefix), **order).get("kvs", []))

    def put(self, key, value, lease=0):
        self.call("kv/put", key=key.encode(), value=value, lease=str(lease))

    def delete(self, key):
        self.call("kv/deleterange", key=key.encode())

    def grant(self, ttl):
        return int(self.call("lease/grant", TTL=ttl)["ID"])

    def renew(self, lease):
        return int(self.call("lease/keepalive", ID=str(lease)).get("TTL", 0)) > 0

    def lock(self, name, lease):
        return b64decode(self.call("lock/lock", name=name.encode(), lease=str(lease))["key"]).decode()

    def watch(self, prefix, revision):
        request = {"key": prefix.encode(), "range_end": end_of(prefix), "start_revision": revision}
        return map(events, self.stream("watch", create_request=request))

    def snapshot(self):
        return (b64decode(message.get("blob", "")) for message in self.stream("maintenance/snapshot"))


@contextmanager
def call_errors(connection, is_new: bool = False):
    try:
        yield
    except (OSError, http.client.HTTPException) as error:
        connection.close()
        raise (Refused if is_new and isinstance(error, CLOSED_ERRORS) else CallError)(repr(error)) from None


class HttpClient(JsonClient):
    """Like the usual HTTP libraries, it reuses idle connections unless the server has closed them."""

    def __init__(self, target: Target):
        super().__init__(target)
        self.idle = []
        self.tls = ssl.create_default_context(cafile=target.ca) if target.ca else None

    def close(self) -> None:
        while self.idle:
            self.idle.pop().close()

    def connection(self):
        with suppress(IndexError):
            while True:
                connection, closed = self.idle.pop(), select.poll()
                closed.register(connection.sock, select.POLLIN)
                if not closed.poll(0):
                    connection.sock.settimeout(self.deadline)
                    return connection
        if self.tls:
            return http.client.HTTPSConnection("127.0.0.1", self.target.port, timeout=self.deadline, context=self.tls)
        return http.client.HTTPConnection("127.0.0.1", self.target.port, timeout=self.deadline)

    def post(self, path, body):
        connection = self.connection()
        is_new = connection.sock is None
        with call_errors(connection, is_new):
            connection.request("POST", path, self.parts_of(body), {**self.headers, "Content-Length": len(body)})
        return self.response(connection, is_new)

    def response(self, connection, is_new: bool):
        with call_errors(connection, is_new):
            response = connection.getresponse()
        with call_errors(connection), response:
            while part := response.read1(PART_BYTES):
                yield part
        if connection.sock:
            self.idle.append(connection)


class CurlClient(JsonClient):
    """A script that runs curl in a pipeline."""

    def post(self, path, body):
        command = [testenv.tool("curl", "curl"), "--disable", "-sSN", "--noproxy", "*", "--max-time", str(self.deadline or 0)]
        command += ["-X", "POST", "--upload-file", "-"] if len(body) > PART_BYTES else ["--data-binary", "@-"]
        command += [f"-H{name}: {value}" for name, value in self.headers.items()]
        command += ["--cacert", self.target.ca] if self.target.ca else []
        command.append(f"{'https' if self.target.ca else 'http'}://127.0.0.1:{self.target.port}{path}")
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0)
        with suppress(BrokenPipeError), process.stdin:  # curl says why it has ended
            process.stdin.writelines(self.parts_of(body))
        return self.response(process)

    @staticmethod
    def response(process):
        is_new = True
        try:
            while part := process.stdout.read(PART_BYTES):
                is_new = False
                yield part
            if process.wait():
                raise (Refused if is_new and process.returncode in CLOSED_STATUSES else CallError)(process.stderr.read().decode().strip())
        finally:
            process.kill()
