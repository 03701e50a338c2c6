"""A member stays reachable for its clients, but is held up: its disk is slow or hangs, or it has much to catch up with."""

import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from api import grpc
from clients.keys import write_batch
from faults.processes import verify_directory
from machine import end, launch
from schedule import operation
from world import IMPAIRED, Skipped

SYNCS, WRITES = "fsync,fdatasync", "pwrite64"
HANG_MICROSECONDS = 600_000_000  # the calls go on as soon as strace has ended
MISSED_BATCHES = 12


@contextmanager
def hanging(process: int, calls: str, microseconds: int = HANG_MICROSECONDS) -> Iterator[None]:
    """These system calls of the process wait for so long, or until the block ends."""
    command = ["strace", "-f", "-o/dev/null", "-p", process, f"--trace={calls}", f"--inject={calls}:delay_enter={microseconds}"]
    strace = launch(command, stderr=subprocess.PIPE, text=True)
    with strace.stderr:
        try:
            if "attached" not in (line := strace.stderr.readline()):
                raise Skipped(line)
            yield
        finally:
            end(strace)


def can_trace() -> bool:
    if not shutil.which("strace"):
        return False
    sleeper = launch(["sleep", "600"])
    try:
        with hanging(sleeper.pid, SYNCS):
            return True
    except Skipped:
        return False
    finally:
        end(sleeper)


@operation(every=40, needs=("strace",))
def hung_disk(world, numbers):
    with world.claim(numbers) as (machine,):
        if not machine.is_running():
            raise Skipped("its server has ended")
        with hanging(machine.process.pid, numbers.choice((SYNCS, WRITES, f"{SYNCS},{WRITES}"))), world.trouble([machine], IMPAIRED):
            world.linger(numbers.uniform(2, 12))


@operation(every=25, needs=("strace",))
def slow_disk(world, numbers):
    """A member is ahead of its log for a while. Half of the time, it is killed then."""
    with world.claim(numbers) as (machine,):
        if not machine.is_running():
            raise Skipped("its server has ended")
        with hanging(machine.process.pid, SYNCS, numbers.randrange(50_000, 600_000)), world.trouble([machine], IMPAIRED):
            world.linger(numbers.uniform(2, 10))
            if numbers.random() < 0.5:
                return
            world.crashes.append(time.monotonic())
            machine.stop()
        with world.trouble([machine], "is down"):
            if world.has_offline_tools and machine.is_settled:
                verify_directory(world, machine)
        world.start(machine)


@operation(every=40)
def fall_behind(world, numbers):
    """A member misses many writes, and then gets them over a slow link."""
    with world.claim(numbers) as (machine,):
        world.crashes.append(time.monotonic())
        machine.stop()
        with world.trouble([machine], "is down"), suppress(grpc.RpcError):  # it may have been needed for a quorum
            world.linger(2)  # for an election
            for _ in range(MISSED_BATCHES):
                if not world.is_over.is_set():
                    write_batch(world, numbers)
        world.start(machine)
    way = world.network.incoming[machine]
    way.bytes_per_second = 200_000
    try:
        with world.trouble([machine], IMPAIRED):
            world.linger(numbers.uniform(3, 8))
    finally:
        way.bytes_per_second = 0
