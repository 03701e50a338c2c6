"""A member on a fixed port of the sandbox's own network, and what it has stored."""

import http.client
import json
import shutil
import socket
import subprocess

import testenv

SECONDS = 60 * testenv.time_scale()


class Notifications:
    """A socket like that of systemd, at which a server says that it is ready."""

    def __init__(self, name):
        self.variables = {"NOTIFY_SOCKET": f"@{name}"}
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(f"\0{name}")

    def says_ready(self):
        return b"READY=1" in self.socket.recv(1 << 16)


class Member:
    def __init__(self, program, directory, port):
        self.program, self.directory, self.port = program, directory, port
        self.process = self.connection = self.token = self.store = self.pristine = self.index = self.revision = None

    def start(self, *options):
        clients = f"http://127.0.0.1:{self.port},http://127.0.0.2:{self.port}"
        peers = f"http://127.0.0.1:{self.port + 1}"
        notifications = Notifications(self.directory.name)
        with notifications.socket, open(self.directory.with_suffix(".log"), "w") as log:
            self.process = subprocess.Popen(
                [self.program, f"--name={self.directory.name}", f"--data-dir={self.directory}", f"--listen-client-urls={clients}",
                 f"--advertise-client-urls={clients}", f"--listen-peer-urls={peers}", f"--initial-advertise-peer-urls={peers}",
                 f"--initial-cluster={self.directory.name}={peers}", "--bcrypt-cost=4", "--max-learners=3", *options],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=testenv.environment(**notifications.variables))
            notifications.socket.settimeout(SECONDS)
            try:
                while not notifications.says_ready():
                    pass
            except TimeoutError:
                raise AssertionError(f"the member does not start: {self.directory.with_suffix('.log').read_text()}") from None
        self.connection, self.token = http.client.HTTPConnection("127.0.0.1", self.port, timeout=SECONDS), None

    def stop(self, orderly=False):
        if self.process:
            self.connection.close()
            self.process.terminate() if orderly else self.process.kill()
            self.process.wait()
        self.process = self.store = None

    def serve(self, store):
        """Serves a copy of the data directory `store`, unless it does so already."""
        if self.store == store:
            return
        self.stop()
        shutil.rmtree(self.directory, ignore_errors=True)
        shutil.copytree(store, self.directory, symlinks=True)
        self.start()
        self.store, self.pristine, self.index = store, self.content(), self.last_index()

    def post(self, path, **request):
        """Returns the response, or the error. Logs in as root if that is needed."""
        for may_log_in in (True, False):
            self.connection.request("POST", f"/v3/{path}", json.dumps(request), {"Authorization": self.token} if self.token else {})
            response = json.load(self.connection.getresponse())
            if "code" not in response or not may_log_in or path == "auth/authenticate":
                break
            self.token = None
            self.token = self.post("auth/authenticate", name="root", password="secret").get("token")
        self.revision = response.pop("header", {}).get("revision")
        return response

    def last_index(self):
        return self.post("maintenance/status").get("raftIndex")

    def content(self):
        members = self.post("cluster/member/list").get("members", [])
        members = sorted((one.get("name", ""), one["peerURLs"], one.get("isLearner", False)) for one in members)
        if sum(not is_learner for _, _, is_learner in members) > 1:
            return {"members": members}  # there is no quorum any more
        keys = self.post("kv/range", key="AA==", range_end="AA==").get("kvs", [])
        revision = self.revision
        leases = [self.post("lease/timetolive", ID=one["ID"]) for one in self.post("lease/leases").get("leases", [])]
        users, roles = self.post("auth/user/list").get("users", []), self.post("auth/role/list").get("roles", [])
        return {"members": members, "revision": revision, "keys": keys,
                "leases": sorted((one.get("grantedTTL", ""), one["ID"]) for one in leases),
                "users": {name: self.post("auth/user/get", name=name) for name in users},
                "roles": {name: self.post("auth/role/get", role=name) for name in roles},
                "authentication": self.post("auth/status"), "alarms": self.post("maintenance/alarm"),
                "compacted": [rev for rev in (3, 4, 6, 8) if "code" in self.post("kv/range", key="YQ==", revision=rev)]}

    def changes(self):
        """Returns the parts of the content that have changed since serve()."""
        if self.process.poll() is not None:
            self.store = None
            return {"exit": self.process.returncode}
        before, self.index = self.index, self.last_index()
        if self.index and self.index == before:
            return {}
        changed = {part: now for part, now in self.content().items() if now != self.pristine[part]}
        if changed:
            self.store = None
        return changed
