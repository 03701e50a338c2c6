"""One run: founds a cluster, runs the clients and the schedule against it, and checks the result."""

import collections
import faulthandler
import random
import re
import threading
import time
import traceback

import stopwatch
from aftermath import cause_of_fork, examine, is_silent
from api import grpc
from checkers.losses import before_fork, check_losses, lost_writes
from checkers.record import check_calls, check_leases, check_lock_calls
from checkers.watches import check_watches
from clients.keys import load
from clients.watches import follow_history
from ending import FINAL_CHECKS
from findings import Finding, Wrong, known_fault, unexplained
from operators.restarts import is_waiting_to_join, raised_version
from operators.users import enable_logins
from schedule import OPERATIONS
from world import Aborted, Skipped, World

MAX_FINDINGS_OF_A_CHECK = 5
RESTART_SECONDS = 1


class Run:
    def __init__(self, world: World, seed: int, clients: list, steps: list, options):
        self.world, self.seed, self.clients, self.steps = world, seed, clients, steps
        self.seconds, self.is_strict, self.required = options.seconds, options.strict, collections.Counter(dict(options.require))
        self.findings = []
        self.begun = collections.Counter()
        self.forgotten = None  # the writes that are lost, if a reverted member has forked the history
        self._gives_up_at = 0.0  # waiting for what --require asks for
        self._is_finished = threading.Event()

    def execute(self) -> None:
        world = self.world
        with world.network:
            historian = self._thread("history", self._repeat, follow_history, self._is_finished)
            try:
                self._supervise([self._thread("start", self._attempt, self._found, historian)])
                if not world.is_aborted.is_set():
                    self._run_schedule()
                for check in FINAL_CHECKS:
                    if not world.is_aborted.is_set():
                        self._supervise([self._thread(check.__name__.replace("_", "-"), self._attempt, check)])
                if world.record.reversions and (self.findings or lost_writes(world.record)):
                    examine(world)
            finally:
                faulthandler.dump_traceback_later(2 * world.patience)  # shows why, if the end hangs
                self._is_finished.set()
                self._abort()
                world.close()
                if historian.ident:
                    historian.join()
        faulthandler.cancel_dump_traceback_later()
        self._check_record()

    def _found(self, world: World, numbers, historian) -> None:
        world.members = [world.spare() for _ in range(world.settings.members)]
        for machine in world.members:
            machine.joins = False
            world.start(machine)
        for machine in world.members:
            world.until(lambda one=machine: world.revision_at(one), "the cluster is founded")
            world.first_command_version = raised_version(world, machine)
        if world.settings.has_logins:
            enable_logins(world)
        historian.start()
        load(world, numbers)
        for machine in world.members:
            world.until(lambda one=machine: world.revision_at(one), f"{machine} has the first keys")
            machine.votes = machine.is_settled = True
        world.record.first_revision = world.acknowledged

    def _run_schedule(self) -> None:
        world = self.world
        world.began = world.record.began = time.monotonic()
        world.ends_at = stopwatch.now() + self.seconds
        self._gives_up_at = world.ends_at + 3 * world.patience
        threads = [self._thread(f"{one.name} {number + 1}", self._repeat, one.function, world.is_over)
                   for one in self.clients for number in range(one.threads)]
        threads += [self._thread(name, self._follow_steps, name) for name in sorted({step.name for step in self.steps})]
        self._supervise(threads)

    def _thread(self, name: str, target, *arguments) -> threading.Thread:
        return threading.Thread(target=target, args=(random.Random(f"{self.seed} {name} choices"), *arguments), name=name, daemon=True)

    def _supervise(self, threads: list) -> None:
        """Runs the threads. Meanwhile it does the job of systemd, and ends the schedule in time."""
        world = self.world
        for thread in threads:
            thread.start()
        while any(thread.is_alive() for thread in threads):
            time.sleep(0.05)
            if world.ends_at and stopwatch.now() > world.ends_at and not world.is_over.is_set():
                self._end_schedule()
            for machine in world.servers:
                if machine.lock.acquire(blocking=False):
                    try:
                        self._check_server(machine)
                    finally:
                        machine.lock.release()

    def _missing(self) -> dict:
        return {name: count for name, count in self.required.items() if self.world.completed[name] < count}

    def _end_schedule(self) -> None:
        """A slow machine gets more time for what --require asks for."""
        world = self.world
        if not self._missing():
            world.is_over.set()
        elif stopwatch.now() < self._gives_up_at:
            world.ends_at = stopwatch.now()
        else:
            self._report("schedule", "stuck", f"this has not happened often enough: {self._missing()}")

    def _check_server(self, machine) -> None:
        if machine.is_running():
            return
        if machine.has_run_out_of_space():
            if not machine.is_held and time.monotonic() > machine.started + RESTART_SECONDS:
                is_on = machine.is_on  # one that is being removed is needed until it ends by itself
                self.world.crashes.append(time.monotonic())
                self.world.completed["out-of-space"] += 1
                self.world.start(machine)
                machine.is_on = is_on
            return
        if not machine.is_on:
            return
        if is_waiting_to_join(machine):
            self.world.start(machine)
            return
        machine.is_on = False
        self._report("servers", "ended", f"{machine} has ended with {machine.exit_status()}:\n{machine.log_tail(3)}", breaks=True)

    def _repeat(self, numbers, function, until: threading.Event) -> None:
        while not until.is_set() and not self.world.is_aborted.is_set():
            if not self._attempt(numbers, function):
                time.sleep(0.05)

    def _follow_steps(self, numbers, name: str) -> None:
        """An operation does not overlap itself: a step that is due waits for the one before it."""
        world, operation = self.world, OPERATIONS[name]

        def step(seconds: float) -> None:
            if not world.is_over.wait(seconds):
                world.note("begins")
                self.begun[name] += 1
                if self._attempt(numbers, operation.function):
                    world.completed[name] += 1
                    world.note("is complete")

        for at in (one.at for one in self.steps if one.name == name):
            step(at - world.now())
        while operation.every and self.required and not world.is_over.is_set():  # the schedule may be prolonged
            step(max(0, self.seconds - world.now()) + operation.every * numbers.random())

    def _attempt(self, numbers, function, *arguments) -> bool:
        name = threading.current_thread().name
        try:
            function(self.world, numbers, *arguments)
            return True
        except (grpc.RpcError, Skipped) as error:
            if function in FINAL_CHECKS or function == self._found:
                self._report(name, "test-error", f"it has given up: {error}")
            elif name in OPERATIONS:
                self.world.note(f"gives up: {error.details() if isinstance(error, grpc.RpcError) else error}".strip())
        except Aborted:
            pass
        except Wrong as wrong:
            self._report(name, wrong.kind, wrong.text)
        except Exception:
            if not self._is_finished.is_set():  # the connections are closed then
                self._report(name, "test-error", traceback.format_exc())
        return False

    def _report(self, source: str, kind: str, text: str, breaks: bool = False) -> None:
        finding = Finding(self.world.now(), source, kind, text.strip())
        self.findings.append(finding)
        self.world.note(f"FINDING {finding}")
        fault = known_fault(finding, set(self.begun))
        if breaks or self.is_strict or fault is None or fault.breaks_cluster:
            self._abort()

    def _abort(self) -> None:
        self.world.is_aborted.set()
        self.world.is_over.set()

    def _check_record(self) -> None:
        world, record, found = self.world, self.world.record, []
        if not self.findings and not (any(call.rows for call in record.calls) and world.acknowledged > record.first_revision):
            found.append(("record", "test-error", "nothing was written or read"))
        for machine in world.servers:
            if report := machine.sanitizer_reports():
                found.append(("servers", "sanitizer", report))
            if diverged := re.search(r".*event=state-diverged.*", machine.log()):
                self.findings.append(Finding(world.now(), "servers", "forked", diverged[0]))
        if cause := cause_of_fork(world):
            self.forgotten, self.findings = lost_writes(record), unexplained(self.findings, cause.copied - world.began)
            record = before_fork(record, cause.revision)
            if is_silent(world, cause):
                found.append(("servers", "silent-loss", f"no member reports the loss of {len(self.forgotten)} writes"))
        found += [("record", *fault) for check in (check_losses, check_calls, check_leases, check_lock_calls, check_watches)
                  for fault in list(check(record))[:MAX_FINDINGS_OF_A_CHECK]]
        self.findings += [Finding(world.now(), *one) for one in found]
