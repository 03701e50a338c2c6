"""The remote copy of the backups: a directory that is reached through rclone, with files that age has encrypted."""

import json
import threading

import testenv
from findings import Wrong
from live_files import files_now
from machine import end, launch
from operators.backups import restore_promised
from schedule import operation
from world import Skipped

MAKING_KEY = threading.Lock()


def upload_command(world) -> list:
    if not (world.directory / "backups" / "log").is_dir():
        raise Skipped("nothing is archived")
    keygen, key = testenv.tool("age-keygen", "age"), world.directory / "key.txt"
    with MAKING_KEY:
        if not key.exists():
            world.run([keygen, "-o", key]).check_returncode()
    return [testenv.binary("kvsnap"), "upload", world.directory / "backups", "--remote", world.directory / "remote",
            "--encrypt-to", world.run([keygen, "-y", key]).stdout.strip()]


def last_entry(world, location) -> int:
    periods = json.loads(world.tool("kvsnap", "status", location, "-w", "json").stdout or "{}").get("periods", ())
    return max((period["last"] for period in periods), default=0)


@operation(every=30)
def upload(world, numbers):
    """Uploads and merges for a while, and is killed at any moment."""
    with open(world.directory / "uploader.log", "ab") as log:
        process = launch([*upload_command(world), "--follow", "--interval=150ms"], stdout=log, stderr=log)
        try:
            world.linger(numbers.uniform(3, 15))
            if process.poll() is not None:
                raise Wrong("tool-crashed", f"the uploader has ended with {process.returncode}; see {log.name}")
        finally:
            end(process)


@operation(every=19)
def restore_remote(world, numbers):
    """Restores what `kvsnap status` finds on the remote. Before that, it may lose a file, and be completed and pruned."""
    remote, command = world.directory / "remote", upload_command(world)
    files = sorted(files_now(remote, "**/*.age"))
    if files and numbers.random() < 0.5:
        lost = numbers.choice(files)
        world.note(f"loses {lost.name}")
        lost.unlink(missing_ok=True)
    if not files or numbers.random() < 0.5:
        least = last_entry(world, world.directory / "backups")
        is_uploaded = world.run([*command, f"--keep-days={numbers.choice((0, 14))}"]).returncode == 0
        if is_uploaded and (found := last_entry(world, f"rclone:{remote}")) < least:
            raise Wrong("not-restorable", f"the upload has succeeded, but the remote ends with entry {found}, not {least}")
    restore_promised(world, numbers, f"rclone:{remote}", "--identity", str(world.directory / "key.txt"))
