"""Backups, the archive, and restores. Whatever is reported as saved is restored, and compared with the history."""

import json
import re
import subprocess
import time
from contextlib import ExitStack, suppress
from datetime import UTC, datetime, timedelta

import testenv
from calls import rows_of
from checkers.record import difference, revisions_at
from findings import Wrong
from history import EVERYTHING
from machine import MemberHost, end, launch
from schedule import operation
from world import Skipped

MARGIN = 0.1  # seconds: times are rounded, and the clock of this machine may be adjusted
EPOCH = datetime.fromtimestamp(0, UTC)


def milliseconds(text: str) -> int:
    return (datetime.fromisoformat(text) - EPOCH) // timedelta(milliseconds=1)


def restore(world, source, *options) -> int:
    """Restores a state and starts a server on it, which must have the keys of the history. Returns its revision."""
    with world.scratch() as directory:
        machine = MemberHost(directory / "restored")
        machine.data_dir.parent.mkdir(parents=True)
        done = world.tool("kvsnap", "restore", source, *options, "--bump-revision=0", "--data-dir", machine.data_dir,
                          "--name", machine.name, "--initial-cluster", f"{machine.name}={machine.peer_url}")
        if world.wrong_clocks and "--at" in options and "clock" in done.stderr:
            raise Skipped(done.stderr)  # it says that the times cannot be trusted
        if done.returncode != 0:
            raise Wrong("not-restorable", f"{source} {' '.join(options)}: exit {done.returncode}: {done.stderr}")
        info = world.tool("kvsnap", "info", machine.data_dir, "-w", "json")
        if info.returncode != 0:
            raise Wrong("not-restorable", f"what was restored from {source} cannot be read: {info.stderr}")
        revision, has_logins = (json.loads(info.stdout)[name] for name in ("revision", "auth_enabled"))
        if revision < world.record.first_revision or has_logins != world.settings.has_logins:
            raise Wrong("no-state", f"{source} has revision {revision}; authentication: {has_logins}")

        def keys():
            if not machine.is_running():
                raise Wrong("not-restorable", f"no server starts from {source}:\n{machine.log_tail(3)}")
            return machine.api.range(EVERYTHING[0], world.patience, range_end=EVERYTHING[1], revision=revision)

        try:
            machine.start()
            rows = rows_of(world.until(keys, f"a server that was restored from {source} serves"))
        finally:
            machine.close()
        world.catch_up(revision)
        if text := difference(rows, world.history.state(EVERYTHING, revision)):
            raise Wrong("restored-wrong", f"{source} {' '.join(options)} at revision {revision}: {text}")
        return revision


def restore_file(world, path, named: int | None = None) -> None:
    if named is None:
        status = world.tool("kvctl", "snapshot", "status", path, "-w", "json")
        if status.returncode != 0:
            raise Wrong("not-restorable", f"{path}: {status.stderr}")
        named = json.loads(status.stdout)["revision"]
    if (revision := restore(world, path)) != named:
        raise Wrong("restored-wrong", f"{path} names revision {named}, and restores revision {revision}")


@operation(every=25)
def backup(world, numbers):
    with world.scratch() as directory:
        world.kvctl("snapshot", "save", "--format", numbers.choice(("kvd", "kvd", "etcd")), directory / "backup",
                    at=world.some_member(numbers))
        restore_file(world, directory / "backup")


@operation(every=4)
def slow_backup(world, numbers):
    """The readers of some backups stall after the first bytes, so that their members keep an old view of the state."""
    members = world.members
    with world.scratch() as directory, ExitStack() as stack:
        readers = {}
        for machine in numbers.sample(members, numbers.randint(1, min(3, len(members)))):
            process = launch(world.kvctl_command("snapshot", "save", "-", at=machine), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
            readers[directory / machine.name] = stack.enter_context(process)
            stack.callback(end, process)
            world.note(f"stalls at {machine}")
        world.linger(numbers.uniform(2, 15))
        world.note("goes on")
        for path, process in readers.items():
            world.run(["dd", f"of={path}", "bs=1M", "status=none"], stdin=process.stdout).check_returncode()
        if not (saved := [path for path, process in readers.items() if process.wait() == 0]):
            raise Skipped("no backup was saved")
        for path in saved:
            restore_file(world, path)


@operation(every=30)
def local_backup(world, numbers):
    """The daily backup of the package, from the directory of a running member. It must be current."""
    machine, least = world.some_member(numbers), world.acknowledged
    done = world.tool("kvsnap", "backup", machine.data_dir, "--to", world.directory / "backups", on=machine)
    if done.returncode != 0:
        raise Skipped(done.stderr)
    path, revision = re.search(r"^(.*): saved and verified, revision (\d+)", done.stdout, re.MULTILINE).groups()
    if int(revision) < least:
        raise Wrong("stale", f"{path} has revision {revision}, but {least} was acknowledged before")
    restore_file(world, path, int(revision))


@operation(every=30)
def restore_directory(world, numbers):
    """Restores from what a crash would leave of a member's directory."""
    with world.scratch() as directory:
        with world.claim(numbers, where=lambda machine: machine.is_settled) as (machine,):
            machine.copy_data(directory / "copy")
        # With commands that may have been acknowledged, only a chosen revision is restored.
        info = world.tool("kvsnap", "info", directory / "copy", "-w", "json")
        is_uncertain = info.returncode == 0 and "not known to be committed" in info.stderr
        restore(world, directory / "copy", *([f"--rev={json.loads(info.stdout)['revision']}"] if is_uncertain else []))


@operation(every=5)
def archive(world, numbers):
    """Archives the log of some member for a while, alone or as a step of the backup service. All use the same directory."""
    machine = world.some_member(numbers)
    command = [testenv.binary("kvwal"), "archive", machine.data_dir, "--to", world.directory / "backups" / "log", "--follow"]
    if numbers.random() < 0.5:
        settings = machine.directory / "kvd-backup"
        settings.write_text(f"DATA_DIR={machine.data_dir}\nBACKUP_DIR={world.directory}/backups\nKEEP_DAYS=99999\nBACKUP_INTERVAL=1m\n")
        command = [testenv.binary("kvsnap"), "serve", "--config", settings]
        world.note("as the service")
    with open(machine.directory / "archiver.log", "ab") as log:
        process = machine.launch(command, stdout=log, stderr=log)
    try:
        world.linger(numbers.uniform(5, 20))
        if numbers.random() < 0.5:
            process.terminate()
            with suppress(subprocess.TimeoutExpired):
                process.wait(2)
    finally:
        end(process)


def restore_promised(world, numbers, location, *options) -> None:
    """Restores a time that `kvsnap status` calls restorable. Half of them are the first or the last millisecond of a period."""
    status = json.loads(world.tool("kvsnap", "status", location, "-w", "json").stdout or "{}")
    now, ahead = time.time(), time.time() - time.monotonic()
    spans = [(milliseconds(one["from"]), min(milliseconds(one["until"]), int(now * 1000)), one["history"])
             for one in status.get("periods", ())]
    if not (spans := [span for span in spans if span[0] <= span[1]]):
        raise Skipped("no period can be restored")
    first, last, history = numbers.choice(spans)
    at = numbers.choice((first, last, numbers.randint(first, last), numbers.randint(first, last)))
    for named in status["misdated"]:
        begin, until = milliseconds(named["from"]), milliseconds(named["until"])
        if named["reason"] == "clock" and not world.wrong_clocks:
            raise Wrong("not-restorable", f"{location}: all clocks were right, but: {status}")
        if begin <= at <= until:
            raise Skipped("the times are wrong or missing there")
    text = (EPOCH + timedelta(milliseconds=at)).isoformat(timespec="milliseconds").replace("+00:00", "Z")
    revision = restore(world, location, "--at", text, "--history", history, *options)
    moment = at / 1000 - ahead
    possible = range(revisions_at(world.record, moment - MARGIN).start, revisions_at(world.record, moment + MARGIN).stop)
    # A leader whose clock is behind repeats the time of the last entry before its term.
    if any(revisions_at(world.record, begin - MARGIN).start < possible.stop and moment < end + MARGIN for begin, end in world.wrong_clocks):
        return  # nobody knows the right times of these revisions
    if revision not in possible:
        raise Wrong("restored-wrong-time", f"the state at {moment - world.began:.1f} s is restored as revision {revision}, not {possible}")


@operation(every=15)
def restore_archive(world, numbers):
    restore_promised(world, numbers, world.directory / "backups")
