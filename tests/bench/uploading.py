#!/usr/bin/env python3
"""Measures how many seconds of a busy cluster are at risk while its service lists, merges and prunes a remote with two weeks of files.

The remote is rclone's SFTP server on loopback, behind a relay that adds the latency. The old files have only a name and one byte. The
oldest day of them has expired. At the end, the last time that the service has reported is restored from the remote.
"""

import argparse
import asyncio
import json
import os
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from archiving import backup_service, uploaded_until
from cluster import Cluster
from load import arguments, bench
from ports import free_port
from waiting import wait_until

DAY, KEPT_DAYS = 86400, 14
REMOTE = "far:kvd"
WRITES_PER_SECOND = 1000


async def relay(port: int, target: int, round_trip: float) -> None:
    loop = asyncio.get_running_loop()

    async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(ConnectionError):
            while data := await reader.read(1 << 16):
                loop.call_later(round_trip / 2, lambda late=data: writer.is_closing() or writer.write(late))
        loop.call_later(round_trip, writer.close)

    async def connect(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        far_reader, far_writer = await asyncio.open_connection("127.0.0.1", target)
        await asyncio.gather(forward(reader, far_writer), forward(far_reader, writer))

    await (await asyncio.start_server(connect, "127.0.0.1", port)).serve_forever()


def listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def running(*command: object) -> Iterator[None]:
    with subprocess.Popen(list(map(str, command)), env=testenv.environment(), stdout=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.kill()


def run(*command: object) -> str:
    return subprocess.check_output(list(map(str, command)), env=testenv.environment(), text=True).strip()


def write_old_files(folder: Path, cluster: str, piece_seconds: int) -> list:
    """Each piece has one entry, and each day begins with a backup. Returns the pieces that have expired."""
    (folder / "log").mkdir(parents=True)
    begin, pieces = int(time.time()) - (KEPT_DAYS + 1) * DAY - 60, []
    for index, at in enumerate(range(begin, begin + (KEPT_DAYS + 1) * DAY, piece_seconds), 1):
        if (at - begin) % DAY == 0:
            (folder / f"{time.strftime('%Y-%m-%dT%H%M%SZ', time.gmtime(at))}-{cluster}-{index}-{index}.snap.1.age").write_text("x")
        pieces.append(folder / f"log/{cluster}-{index}-{index}-{at}000.kvlog.1.age")
        pieces[-1].write_text("x")
    return pieces[:DAY // piece_seconds]


def measure(cluster: Cluster, stack: ExitStack, options: argparse.Namespace) -> None:
    kvsnap, rclone = testenv.binary("kvsnap"), testenv.tool("rclone", "rclone")
    data, backups, storage, key = cluster.servers[0].data_dir, *(cluster.directory / name for name in ("backups", "storage", "key"))
    # The real entries come after those in the old names.
    bench(cluster, "put", total=(KEPT_DAYS + 2) * DAY // options.piece_seconds + 20000, key_space=20000, connections=8, streams=64)
    expired = write_old_files(storage / "kvd", json.loads(run(kvsnap, "info", data, "-w", "json"))["cluster"], options.piece_seconds)
    near, far = free_port(), free_port()
    os.environ.update(RCLONE_CONFIG="", RCLONE_CONFIG_FAR_TYPE="sftp", RCLONE_CONFIG_FAR_HOST="127.0.0.1", RCLONE_CONFIG_FAR_PORT=str(near),
                      RCLONE_CONFIG_FAR_USER="kvd", RCLONE_CONFIG_FAR_PASS=run(rclone, "obscure", password := os.urandom(8).hex()))
    stack.enter_context(running(rclone, "serve", "sftp", storage, "--quiet", f"--addr=127.0.0.1:{far}", "--user=kvd", f"--pass={password}",
                                f"--cache-dir={cluster.directory}/cache"))
    wait_until(lambda: listens(far), "the remote")
    threading.Thread(target=asyncio.run, args=(relay(near, far, options.latency / 1000),), daemon=True).start()
    run(kvsnap, "backup", data, "--to", backups)
    load = {"rate": WRITES_PER_SECOND, "key_space": 20000, "duration": "1h"}
    stack.enter_context(running(*arguments("put", cluster.endpoints, load)))
    began = time.time()
    stack.enter_context(backup_service(cluster, REMOTE=REMOTE, KEEP_DAYS=KEPT_DAYS))
    wait_until(lambda: uploaded_until(cluster) > began, "the first listing", seconds=600)
    print(f"the first listing and upload have ended after {time.time() - began:.0f} s", flush=True)
    worst, ends = 0.0, time.monotonic() + options.seconds
    while time.monotonic() < ends:
        worst = max(worst, time.time() - uploaded_until(cluster))
        time.sleep(0.25)
    print(f"at most {worst:.1f} s were at risk in {options.seconds} s;"
          f" {sum(not path.exists() for path in expired):,} of {len(expired):,} expired files were deleted", flush=True)
    if options.restore:
        print(run(kvsnap, "restore", f"rclone:{REMOTE}", "--identity", key, f"--at=@{int(uploaded_until(cluster))}",
                  "--data-dir", cluster.directory / "restored"))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=120, help="how long to measure (default: 120)")
    parser.add_argument("--latency", type=float, default=20, help="the round trip to the remote, in ms (default: 20)")
    parser.add_argument("--piece-seconds", type=int, choices=(5, 300), default=300, help="300 for merged files (default), 5 for unmerged")
    parser.add_argument("--restore", action=argparse.BooleanOptionalAction, default=True, help="restore at the end")
    options = parser.parse_args()
    with Cluster("kvd", 3, flags=("--snapshot-count=5000", "--snapshot-catchup-entries=1000")) as cluster, ExitStack() as stack:
        measure(cluster, stack, options)


if __name__ == "__main__":
    main()
