#!/usr/bin/env python3
"""Measures the model of a disk with fio, and prints a table of what it should do and what it does. It needs root."""

import json
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import mounts
import testenv
from block_devices import CLOUD_VOLUME, BlockDevice, block_devices
from disk_case import DELAY_SECONDS
from results import header, number, row

SECONDS = 2  # of each row
SMALL, LARGE, DEEP = 4096, 1 << 20, 32  # bytes, bytes, requests


def fio(device: BlockDevice, direction: str, size: int, depth: int) -> dict:
    output = subprocess.check_output([
        testenv.tool("fio", "fio"), "--name=check", f"--filename={device.path}", "--size=64M", "--direct=1", "--ioengine=libaio",
        f"--rw=rand{direction}", f"--bs={size}", f"--iodepth={depth}", "--time_based", f"--runtime={SECONDS}", "--output-format=json"])
    return dict(json.loads(output)["jobs"][0][direction])


def median_ms(found: dict) -> float:
    return float(found["clat_ns"]["percentile"]["50.000000"]) / 1e6


def main() -> None:
    def show(name: str, wanted: float, found: float) -> None:
        print(row(name, number(wanted), number(found)), flush=True)

    speed = CLOUD_VOLUME
    with block_devices(1, speed) as (device,):
        print(header("", "model", "fio"))
        for direction in ("write", "read"):
            show(f"one {direction} of 4 KiB at a time: median, ms", 1000 * speed.latency_seconds,
                 median_ms(fio(device, direction, SMALL, 1)))
        show(f"{DEEP} writes of 4 KiB at a time: requests per second", speed.requests_per_second, fio(device, "write", SMALL, DEEP)["iops"])
        show("4 writes of 1 MiB at a time: MB per second", speed.bytes_per_second / 1e6, fio(device, "write", LARGE, 4)["bw_bytes"] / 1e6)
        device.delay(DELAY_SECONDS)
        show(f"slow disk, {DEEP} writes of 4 KiB at a time: median, ms", 1000 * (speed.latency_seconds + DELAY_SECONDS),
             median_ms(fio(device, "write", SMALL, DEEP)))


if __name__ == "__main__":
    mounts.enter_namespace()
    main()
