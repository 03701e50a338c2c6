"""One of the two clusters, etcd or kvd, with the means of its operator."""

import math
import shutil
import subprocess
import threading
import time
from concurrent.futures import Future
from contextlib import contextmanager
from pathlib import Path

import data
import testenv
from certificates import Authority, Certificates
from clients.base import CallError, Refused, Target, end_of
from clients.grpc_client import GrpcClient
from outcomes import COMPLETE, ERROR, LOST, SILENCE, Failed, Outcome, observe
from ports import free_port
from server import Server

PATIENCE_SECONDS = 60 * testenv.time_scale()
CONNECT_SECONDS = 5  # from the start of a call to its connection; less than the head start of the applications
# A busy machine must cause no election, and let no token expire.
FLAGS = ("--heartbeat-interval=500", "--election-timeout=5000", "--auth-token-ttl=3600", "--bcrypt-cost=4")


def in_background(action, *arguments) -> Future:
    """Runs an action that may never end."""
    future = Future()

    def run():
        try:
            future.set_result(action(*arguments))
        except Exception as error:
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future


def eventually(action):
    deadline = time.monotonic() + PATIENCE_SECONDS
    while True:
        try:
            return action()
        except CallError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.5)


class ServerCertificates(Certificates):
    """Asks clients for no certificate, because etcd's JSON API refuses one together with a login."""

    def flags(self, prefix: str = "") -> tuple:
        return super().flags(prefix) if prefix else (f"--cert-file={self.certificate}", f"--key-file={self.key}")


class Member(Server):
    descriptors = 0

    def command(self) -> list:
        limit = [testenv.tool("prlimit", "util-linux"), f"--nofile={self.descriptors}"] if self.descriptors else []
        return limit + super().command()


class Side:
    """Each member has its own volume. One thread starts and restarts all members, which end with that thread."""

    def __init__(self, kind: str, situation, directory: Path, disk_threshold: Future):
        self.kind, self.situation, self.disk_threshold = kind, situation, disk_threshold
        tls = ServerCertificates(**vars(Authority(directory / "certificates").issue("twin"))) if situation.tls else None
        self.ca = str(tls.authority) if tls else ""
        peers = {f"n{i + 1}": free_port() for i in range(situation.members)}
        initial = ",".join(f"{name}={'https' if tls else 'http'}://127.0.0.1:{port}" for name, port in peers.items())
        self.members = [Member(kind, name, directory / name / "disk", free_port(), port, initial, flags=FLAGS, tls=tls,
                               tls_port=free_port()) for name, port in peers.items()]
        self.member = self.members[0]  # the one that the applications use
        self.root, self.loaded_revision, self.steps = "", 0, {}
        self.last_outage, self.outage_is_over = None, True
        self.crowded_from = self.crowded_until = math.inf
        self.has_backup = False  # whether an application reads a snapshot
        self.finishing = threading.Event()  # once it is set, applications go on at full speed, and end
        self.last_progress = time.monotonic()

    @property
    def port(self) -> int:
        return self.member.tls_port if self.ca else self.member.client_port

    def start(self) -> None:
        for member in self.members:
            member.directory.mkdir(parents=True)
            subprocess.run([testenv.tool("mount", "mount"), "-t", "tmpfs", "-o", "size=2g", "tmpfs", member.directory], check=True)
            member.log_path.symlink_to(member.directory.parent / "log")
            member.descriptors = self.situation.descriptors
            member.start()
        self.all_serve()
        leader = self.leader()
        self.member = next((one for one in self.members if (one is leader) == self.situation.at_leader), leader)
        self.write(data.ALL, 20)
        self.loaded_revision = self.revision()
        if self.situation.login:
            self.enable_login()

    def stop(self) -> None:
        for member in self.members:
            member.kill()

    def enable_login(self) -> None:
        for name in ("root", "app"):
            self.call("Auth/UserAdd", name=name, password=name)
            self.call("Auth/RoleAdd", name=name)
            self.call("Auth/UserGrantRole", user=name, role=name)
        for prefix in ("data/", "events/", "own/"):
            self.permit(prefix)
        self.call("Auth/AuthEnable")
        self.root = "root"

    def note_progress(self) -> None:
        self.last_progress = time.monotonic()

    def step(self, name: str, action, *arguments) -> None:
        """Runs a step of the operator, and records its outcome for the judge."""
        assert name not in self.steps, name
        self.steps[name] = observe(action, *arguments)

    @contextmanager
    def outage(self, kind: str):
        self.outage_is_over, self.last_outage = False, kind
        yield
        self.step(f"members serve after the {kind}", self.all_serve)
        self.outage_is_over = True

    @contextmanager
    def crowded(self):
        """The time in which there are more connections than kvd accepts."""
        self.steps["connect at the limit"] = Outcome(COMPLETE)
        self.crowded_from = time.monotonic() - CONNECT_SECONDS
        yield
        self.step("members serve after the crowd", self.all_serve)
        self.crowded_until = time.monotonic()

    def note_refusal(self, error: CallError, began: float) -> bool:
        """Returns whether a call has failed only to connect at the limit. That is judged as a step, and the call may be repeated."""
        if at_limit := isinstance(error, Refused) and self.crowded_from <= began <= self.crowded_until:
            self.steps["connect at the limit"] = Outcome(ERROR, str(error))
        return at_limit

    @contextmanager
    def connect(self, member=None):
        member = member or self.member
        client = GrpcClient(Target(member.client_port, user=self.root)).using(deadline=PATIENCE_SECONDS)
        try:
            client.login()
            yield client
        except CallError as error:
            if not member.is_running():
                raise Failed(LOST, f"{member.name} has stopped with status {member.exit_status()}\n{member.log_tail(2)}") from None
            if str(error).startswith("DEADLINE_EXCEEDED"):
                raise Failed(SILENCE, str(error)) from None
            raise
        finally:
            client.channel.close()

    def call(self, method: str, member=None, **fields):
        with self.connect(member) as client:
            return client.call(method, **fields)

    def serves(self, member) -> None:
        def read():
            with self.connect(member) as client:
                data.check(client.get("data/small/"), data.SMALL if self.loaded_revision else {})

        eventually(read)

    def all_serve(self) -> None:
        for member in sorted(self.members, key=Member.is_running):
            self.serves(member)

    def id_of(self, member) -> int:
        return self.call("Maintenance/Status", member).header.member_id

    def leader(self) -> Member:
        leader = self.call("Maintenance/Status").leader
        return next(member for member in self.members if self.id_of(member) == leader)

    def revision(self) -> int:
        return self.call("KV/Range", key=b"none").header.revision

    def write(self, sizes: dict, keys_per_request: int = 1) -> None:
        keys = list(sizes)
        with self.connect() as client:
            for start in range(0, len(keys), keys_per_request):
                puts = [{"key": key.encode(), "value": data.value(key, sizes[key])} for key in keys[start : start + keys_per_request]]
                client.call("KV/Txn", success=[{"request_put": put} for put in puts])

    def accepts_writes(self) -> None:
        eventually(lambda: self.write({"probe": 100}))

    def delete(self, prefix: str) -> None:
        self.call("KV/DeleteRange", key=prefix.encode(), range_end=end_of(prefix))

    def compact(self) -> None:
        self.call("KV/Compact", revision=self.revision())

    def permit(self, prefix: str) -> None:
        permission = {"permType": "READWRITE", "key": prefix.encode(), "range_end": end_of(prefix)}
        self.call("Auth/RoleGrantPermission", name="app", perm=permission)

    def forbid(self, prefix: str) -> None:
        self.call("Auth/RoleRevokePermission", role="app", key=prefix.encode(), range_end=end_of(prefix))

    def set_free_space(self, size: int) -> None:
        """Resizes the volumes, which takes no memory, unlike a file that fills them."""
        for member in self.members:
            total = shutil.disk_usage(member.directory).used + size
            subprocess.run([testenv.tool("mount", "mount"), "--options-mode=ignore", "-o", f"remount,size={total}", member.directory],
                           check=True)
