#!/usr/bin/env python3
"""Measures configuration as files: kvctl apply beside an import of the same keys, and the peak memory of kvctl export.

Both writers fill a new prefix on three members, and take turns at going first. Exits with 1 if the median of apply is more than
twice that of import, or if an export needs more than 150 MB.
"""

import argparse
import json
import statistics
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))

import commands
import memory
import testenv
from cluster import Cluster

APPLY_FACTOR_MAX = 2


def values(count: int, size: int) -> dict[str, str]:
    return {f"setting_{number:06}": f"value {number} ".ljust(size, "x") for number in range(count)}


def write_lines(path: Path, prefix: str, keys: dict[str, str]) -> str:
    with path.open("w") as lines:
        lines.writelines(json.dumps({"key": prefix + name, "value": value}) + "\n" for name, value in keys.items())
    return str(path)


def time_writers(kvctl: list[str], directory: Path, keys: dict[str, str], rounds: int) -> dict[str, float]:
    """Returns the medians in ms."""
    source = directory / "source"
    source.mkdir()
    for name, value in keys.items():
        (source / name).write_text(value)
    times: dict[str, list[float]] = {"import": [], "apply": []}
    for number in range(rounds):
        lines = write_lines(directory / "lines", f"import{number}/", keys)
        for words in sorted((["import", lines], ["apply", str(source), f"apply{number}/"]), reverse=number % 2 == 1):
            times[words[0]].append(commands.run([*kvctl, *words], testenv.environment())[0])
    return {name: statistics.median(all_times) for name, all_times in times.items()}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--files", type=int, default=1000, help="number of files to apply (default: 1000)")
    parser.add_argument("--keys", type=int, default=100_000, help="number of keys to export (default: 100000)")
    parser.add_argument("--value-bytes", type=int, default=1000, help="size of each value (default: 1000)")
    parser.add_argument("--rounds", type=int, default=11, help="runs of apply and of import (default: 11)")
    parser.add_argument("--server", choices=("kvd", "etcd"), default="kvd")
    options = parser.parse_args()
    faults = []
    with Cluster(options.server, 3) as cluster:
        kvctl = [testenv.binary("kvctl"), "--endpoints", cluster.endpoints, "--quiet", "--timeout=60s"]
        medians = time_writers(kvctl, cluster.directory, values(options.files, options.value_bytes), options.rounds)
        print("| command | time, ms | peak, MB |\n|---|---|---|")
        for name, median in medians.items():
            print(f"| `kvctl {name}`, {options.files:,} keys | {median:.1f} | |", flush=True)
        if medians["apply"] > APPLY_FACTOR_MAX * medians["import"]:
            faults.append(f"apply: takes more than {APPLY_FACTOR_MAX} times as long as import")
        lines = write_lines(cluster.directory / "lines", "large/", values(options.keys, options.value_bytes))
        commands.run([*kvctl, "import", lines], testenv.environment())
        for kind in ("dir", "env"):
            words = [*kvctl, "export", "large/", "--format", kind, "--to", str(cluster.directory / kind)]
            for turn in ("new", "replaced"):
                usage = memory.run_measured(words, cluster.directory)
                name = f"`kvctl export --format {kind}`, {options.keys:,} keys, {turn}"
                print(f"| {name} | {1000 * usage.seconds:.0f} | {usage.peak_mb:.0f} |", flush=True)
                faults += memory.faults_of(name, usage, None)
    print(*faults, sep="\n", file=sys.stderr)
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
