"""What the clients and operations of a run share: the machines, the record, and ways to wait, to run tools and to take turns."""

import collections
import itertools
import random
import shutil
import signal
import subprocess
import threading
import time
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple

import stopwatch
import testenv
import wire
from api import grpc
from findings import Wrong
from history import Record
from machine import PASSWORD, ROOT, MemberHost, end, launch
from network import LossyNetwork
from schedule import REVISIONS_KEPT, Settings

MACHINES = 8
SANITIZER_EXIT = 99
CALL_SECONDS = 3 * testenv.time_scale()
# Writers wait if the history is more revisions than this behind, so that automatic compaction cannot overtake it.
MAX_LAG = 200
IMPAIRED = "is impaired"  # a trouble that may or may not keep the member from serving


class Skipped(Exception):
    """The operation is not possible now, or has failed without claiming a success."""


class Aborted(Exception):
    """The run ends early because of a finding."""


class Listed(NamedTuple):
    """An entry of the list of members."""

    id: str
    name: str
    peer_url: str
    is_learner: bool


class Trouble(NamedTuple):
    machine: MemberHost
    what: str
    since: float


@contextmanager
def period(periods: list):
    """Adds the times at which the block begins and ends."""
    times = [time.monotonic(), float("inf")]
    periods.append(times)
    try:
        yield
    finally:
        times[1] = time.monotonic()


class ClientWorld:
    """What writers, readers and watches share: the members, the record, and ways to wait. tests/chaos uses it with its own cluster."""

    max_lag = MAX_LAG

    def __init__(self, settings: Settings, patience: float):
        self.settings, self.patience = settings, patience
        self.members = []  # replaced, never changed in place
        self.record = Record()
        self.history = self.record.history
        self.acknowledged = self.compacted = 0  # the highest revision that a client was told, or that anyone tried to compact
        self.written_bytes = 0  # of the writes that were sent, and not refused
        self.completed = collections.Counter()  # operations, and events of clients
        self.ends_at = 0.0  # the schedule, by the stopwatch
        self.is_over, self.is_aborted = threading.Event(), threading.Event()  # the schedule; the whole run
        self._serials = itertools.count(1)

    def sleep(self, seconds: float) -> None:
        if self.is_aborted.wait(seconds):
            raise Aborted

    def until(self, condition, what: str, kind: str = "stuck", pause: float = 0.1):
        """Returns the first true result of `condition()`. Faults may delay it for any time, so patience only counts after the last."""
        began, error = stopwatch.now(), ""
        while True:
            try:
                if result := condition():
                    return result
            except (grpc.RpcError, Skipped) as failure:
                error = f"; last error: {failure.details() if isinstance(failure, grpc.RpcError) else failure}"
            waited = stopwatch.now() - max(began, self.ends_at)
            if waited > (self.patience / 2 if self.is_aborted.is_set() else self.patience):
                raise Wrong(kind, f"not within {stopwatch.now() - began:.0f} s: {what}{error}")
            self.sleep(pause)

    def revision_at(self, machine: MemberHost) -> int:
        """Makes a linearizable read."""
        return machine.api.range(b"none", timeout=CALL_SECONDS).header.revision

    def value(self, numbers: random.Random) -> bytes:
        """Returns a value that has not been used, of a size that the seed has chosen."""
        least, most = self.settings.value_bytes
        size = least + int(numbers.random() * (most - least))
        random_bytes = size // numbers.choice((1, 1, 2, 10))  # so that some commands are compressed, and some of these padded
        prefix = b"k8s\0" if size >= 1024 and size % 2 else b""  # as in Kubernetes, so that the dictionary is used
        return b"%s%d|%s" % (prefix, next(self._serials), numbers.randbytes(random_bytes).ljust(size, b"."))

    def catch_up(self, revision: int) -> None:
        self.until(lambda: self.history.revision >= revision, f"a watch of all keys reaches revision {revision}", pause=0.02)

    def maybe_compacted(self) -> int:
        """Returns the highest revision up to which the cluster can have been compacted."""
        return max(self.compacted, self.history.revision + 2 * MAX_LAG - REVISIONS_KEPT if self.settings.compacts_itself else 0)


class World(ClientWorld):
    def __init__(self, settings: Settings, directory: Path, patience: float, has_loop_disks: bool, old_program: str):
        super().__init__(settings, patience)
        self.directory = directory
        self.servers = [MemberHost(directory / f"m{n + 1}", settings.flags, has_loop_disks) for n in range(MACHINES)]
        self.network = LossyNetwork(self)
        self.spares = collections.deque(self.servers)
        self.old_program = self.program = old_program  # `program` is for new members; empty for the build under test
        self.first_command_version = 0
        self.has_offline_tools = (testenv.bin_dir() / "kvsnap").exists()  # the build with ThreadSanitizer has none
        self.accounts = {}
        self.go_token, self.first_turns = "", itertools.count()  # of the clients in retrying.py
        self.authorities = []  # of the certificates for peers; the last is the current one
        self.troubles = set()
        self.crashes = []  # times
        self.wrong_clocks = []  # periods
        self.began = time.monotonic()
        self.changing_members = threading.Lock()
        self.lock = threading.RLock()  # guards members, spares, is_at_risk, _claimed, and the votes of machines
        self.is_at_risk = False
        self._claimed = set()
        self._names = itertools.count(1)
        self._journal = open(directory / "journal", "w", buffering=1, encoding="utf-8")

    def close(self) -> None:
        for machine in self.servers:
            machine.close()
        self._journal.close()

    def now(self) -> float:
        return time.monotonic() - self.began

    def note(self, text: str) -> None:
        """Writes a line of the journal, with the time of day as in the members' logs."""
        clock = datetime.now(UTC).time().isoformat("milliseconds")
        self._journal.write(f"{clock} {self.now():6.1f} s  {threading.current_thread().name}: {text}\n")

    # Waiting

    def linger(self, seconds: float) -> None:
        """Lets a fault or a slow reader last, at most until the schedule is over."""
        self.is_over.wait(seconds)
        self.sleep(0)

    def turn(self, take, insists: bool = False):
        """Waits until `take()`, which runs under the lock, returns something. Unless it `insists`, only until the schedule is over."""
        while True:
            with self.lock:
                if taken := take():
                    return taken
            if self.is_over.is_set() and not insists:
                raise Skipped("it has not had its turn")
            self.sleep(0.05)

    # Machines

    @contextmanager
    def claim(self, numbers: random.Random, most: int = 1, where=lambda machine: True, insists: bool = False):
        """Yields between one and `most` members that no other operation has claimed. It prefers the leader half of the time."""
        leader = self.leader() if numbers.random() < 0.5 else None

        def take() -> list:
            free = [machine for machine in self.members if machine not in self._claimed and where(machine)]
            numbers.shuffle(free)
            taken = sorted(free, key=lambda machine: machine is not leader)[:most]
            self._claimed.update(taken)
            return taken

        machines = self.turn(take, insists)
        self.note(f"takes {', '.join(map(str, machines))}")
        try:
            yield machines
        finally:
            with self.lock:
                self._claimed.difference_update(machines)

    @contextmanager
    def risk(self):
        """Lets a voter lose its data or its vote. Only one at a time may, and only of three, or the quorum could be lost for good."""

        def take() -> bool:
            if self.is_at_risk or self.voters() < 3:
                return False
            self.is_at_risk = True
            return True

        self.turn(take)
        try:
            yield
        finally:
            self.is_at_risk = False

    @contextmanager
    def trouble(self, machines: list, what: str):
        """Marks a period in which most clients avoid the machines. Unless these are only IMPAIRED, `kvctl doctor` must not be clean."""
        troubles = {Trouble(machine, what, time.monotonic()) for machine in machines}
        self.troubles.update(troubles)
        try:
            yield
        finally:
            self.troubles.difference_update(troubles)

    def voters(self) -> int:
        return sum(machine.votes for machine in self.members)

    def spare(self, like: MemberHost | None = None) -> MemberHost:
        """Returns an unused machine, set up for a new member, or for the same member as `like`."""
        machine = self.turn(lambda: self.spares and self.spares.popleft())
        machine.name = like.name if like else f"n{next(self._names)}"
        machine.program, machine.joins = (like.program, like.joins) if like else (self.program, True)
        return machine

    def admit(self, machine: MemberHost) -> None:
        """Starts the server of a machine that has become a member."""
        with self.lock:
            self.members = [*self.members, machine]
            self._claimed.add(machine)
        self.start(machine)
        with self.lock:
            self._claimed.discard(machine)

    def retire(self, machine: MemberHost) -> None:
        machine.replace_data()
        with self.lock:
            machine.votes = machine.is_settled = False
            self.members = [member for member in self.members if member is not machine]
            self.spares.append(machine)

    def start(self, machine: MemberHost) -> None:
        """Starts a server with a configuration that lists the present members."""
        urls = {member.name: member.peer_url for member in (*self.members, machine)}
        machine.initial_cluster = ",".join(f"{name}={url}" for name, url in urls.items())
        machine.start()
        self.note(f"has started {machine}")

    def some_member(self, numbers=random) -> MemberHost:
        """Seldom chooses one that is in trouble, or clients would spend their time waiting."""
        members, troubled = self.members, {trouble.machine for trouble in set(self.troubles)}
        weights = [0.03 if one in troubled or not one.is_on else 1 if one.is_settled else 0.2 for one in members]
        return numbers.choices(members, weights)[0]

    def leader(self) -> MemberHost | None:
        for machine in self.members:
            with suppress(grpc.RpcError):
                status = machine.api.status(timeout=0.3)
                if status.leader == status.header.member_id:
                    return machine
        return None

    def listed(self) -> list:
        """Returns the members according to a linearizable request."""
        response = self.some_member().api.raw("/etcdserverpb.Cluster/MemberList", wire.int_field(1, 1), CALL_SECONDS)
        members = [dict(wire.decode(value)) for field, value in wire.decode(response) if field == 2]
        return [Listed(f"{one[1]:x}", one.get(2, b"").decode(), one.get(3, b"").decode(), bool(one.get(5))) for one in members]

    def entries_of(self, machine: MemberHost) -> list:
        return [entry for entry in self.listed() if entry.peer_url == machine.peer_url]

    # Tools

    @contextmanager
    def scratch(self):
        directory = self.directory / f"scratch-{next(self._serials)}"
        directory.mkdir()
        try:
            yield directory
        except (Skipped, Aborted):
            shutil.rmtree(directory)
            raise
        shutil.rmtree(directory)  # after a finding, it stays

    def kvctl_command(self, *words, at: MemberHost | None = None) -> list:
        members = [at] if at else random.sample(members := self.members, len(members))
        login = [f"--user={ROOT}:{PASSWORD}"] if self.settings.has_logins else []
        return [testenv.binary("kvctl"), f"--endpoints={','.join(one.endpoint for one in members)}",
                f"--timeout={3 * CALL_SECONDS:.0f}s", *login, *words]

    def kvctl(self, *words, at: MemberHost | None = None) -> str:
        """Returns the output of a command that has succeeded. Raises Skipped for one that has not."""
        done = self.run(self.kvctl_command(*words, at=at))
        if done.returncode != 0:
            raise Skipped(done.stderr.strip())
        return done.stdout

    def tool(self, program: str, *words, on: MemberHost | None = None) -> subprocess.CompletedProcess:
        return self.run([testenv.binary(program), *words], on)

    def run(self, command: list, on: MemberHost | None = None, **options) -> subprocess.CompletedProcess:
        process = (on.launch if on else launch)(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, errors="replace", **options)
        line = " ".join([Path(command[0]).name, *(str(word) for word in command[1:] if not str(word).startswith(("--user", "--timeout")))])

        def output() -> tuple | None:
            with suppress(subprocess.TimeoutExpired):
                return process.communicate(timeout=0.5)

        try:
            stdout, stderr = self.until(output, f"{line} ends", pause=0)
        finally:
            end(process)
        self.note(f"{line}: exit {process.returncode} {stderr.strip()[:400]}")
        if process.returncode == SANITIZER_EXIT or process.returncode < 0 and process.returncode != -signal.SIGKILL:
            raise Wrong("tool-crashed", f"{line}: exit {process.returncode}: {stderr}")
        return subprocess.CompletedProcess(command, process.returncode, stdout, stderr)
