"""Kills, pauses, power cuts, a lack of descriptors and wrong clocks."""

import glob
import resource
import time

from findings import Wrong
from operators.restarts import stop
from schedule import operation
from world import period

FAKETIME = next(iter(glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")), None)


def verify_directory(world, machine) -> None:
    """The tools must accept whatever a crash has left."""
    for program in ("kvwal", "kvsnap"):
        done = world.tool(program, "verify", machine.data_dir)
        if done.returncode != 0:
            raise Wrong("not-verified", f"{program} verify of {machine}: exit {done.returncode}: {done.stdout}{done.stderr}")


def crash(world, numbers, how) -> None:
    """Hits one member, two or all, at times again while they start."""
    with world.claim(numbers, numbers.choice((1, 1, 1, 2, 5))) as machines:
        for is_again in range(numbers.choice((1, 1, 2))):
            world.linger(is_again * numbers.uniform(0, 0.5))
            world.completed["leader-crash"] += world.leader() in machines
            world.crashes.append(time.monotonic())
            for machine in machines:
                machine.pause()
            for machine in machines:
                how(machine)
            with world.trouble(machines, "is down"):
                if world.has_offline_tools and machines[0].is_settled and numbers.random() < 0.3:
                    verify_directory(world, machines[0])
                world.linger(numbers.uniform(0, 4 / len(machines)))
            for machine in machines:
                world.start(machine)


@operation(every=20)
def kill(world, numbers):
    crash(world, numbers, lambda machine: machine.stop())


@operation(every=25, needs=("loops",))
def power_cut(world, numbers):
    crash(world, numbers, lambda machine: machine.cut_power())


@operation(every=20)
def pause(world, numbers):
    with world.claim(numbers) as (machine,):
        machine.pause()
        try:
            with world.trouble([machine], "is paused"):
                world.linger(numbers.uniform(0.2, 6))
        finally:
            machine.resume()


@operation(every=40)
def no_descriptors(world, numbers):
    """A member can open no file and no connection, for less time than its databases wait. A start would fail at once."""
    with world.claim(numbers, where=lambda one: "event=serving" in one.log().rpartition("---- start")[2]) as (machine,):
        process = machine.process.pid
        usual = resource.prlimit(process, resource.RLIMIT_NOFILE)
        resource.prlimit(process, resource.RLIMIT_NOFILE, (3, usual[1]))
        try:
            with world.trouble([machine], "has no descriptors"):
                world.linger(numbers.uniform(0.2, 6))
        finally:
            resource.prlimit(process, resource.RLIMIT_NOFILE, usual)


@operation(every=40, needs=("faketime",))
def wrong_clock(world, numbers):
    """A member runs for a while with a wrong time of day. Other faults may hit it meanwhile."""

    def restart(machine, environment: dict) -> None:
        stop(world, machine)
        machine.environment = environment
        world.start(machine)

    offset = numbers.choice(("+2h", "-2h", "+365d", "-365d"))
    with period(world.wrong_clocks):
        with world.claim(numbers) as (machine,):
            world.note(f"sets the clock to {offset}")
            restart(machine, {"LD_PRELOAD": FAKETIME, "FAKETIME": offset, "FAKETIME_DONT_FAKE_MONOTONIC": "1"})
        world.linger(numbers.uniform(3, 12))
        machine.environment = {}
        with world.claim(numbers, where=lambda one: one is machine or machine not in world.members, insists=True) as claimed:
            if claimed == [machine]:
                restart(machine, {})
