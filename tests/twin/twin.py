"""Runs generated scenarios on etcd and on kvd, and fails if an application fares worse with kvd. See tests/twin/README.md."""

import argparse
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))

import judge
import testenv
from clients import go_client
from runbooks import runner
from runbooks.catalog import PROCEDURES
from scenarios import SEEDS_PER_SITUATION, batches, scenario

PAIR_SECONDS_MAX = 900 * testenv.time_scale()


def run_pair(seeds: list) -> tuple:
    """Returns the seeds, the directory of the logs, and the outcomes by server, seed and call."""
    directory = Path(tempfile.mkdtemp(prefix=f"twin-{seeds[0]}-"))
    command = [testenv.tool("setpriv", "util-linux"), "--pdeathsig", "KILL", testenv.tool("unshare", "util-linux"), "--mount",
               sys.executable, "-B", Path(__file__).with_name("pair.py"), directory, *map(str, seeds)]
    environment = os.environ | {"GRPC_CLIENT_CHANNEL_BACKUP_POLL_INTERVAL_MS": "200", "GRPC_ENABLE_FORK_SUPPORT": "0"}
    with open(directory / "log", "wb") as log:
        try:
            return seeds, directory, json.loads(subprocess.check_output(command, stderr=log, env=environment, timeout=PAIR_SECONDS_MAX))
        except subprocess.SubprocessError as error:
            print(error, (directory / "log").read_text(errors="replace")[-3000:], sep="\n")
            return seeds, directory, {"etcd": {}, "kvd": {}}


class Report:
    def __init__(self, verbose: bool):
        self.verbose, self.counts, self.failed = verbose, defaultdict(Counter), set()

    def add(self, seeds: list, outcomes: dict) -> None:
        etcd, kvd, situation = outcomes["etcd"], outcomes["kvd"], scenario(seeds[0]).situation
        for seed in seeds:
            for dimension, value in scenario(seed).dimensions():
                self.counts[dimension][value] += 1
        actors = [("operator", seeds[0], f"the operator; {situation}"), *((str(seed), seed, scenario(seed)) for seed in seeds)]
        for actor, seed, title in actors:
            for call, verdict, on_etcd, on_kvd in judge.compare(situation.meanwhile, etcd.get(actor, {}), kvd.get(actor, {})):
                self.counts["outcome on etcd"][on_etcd.kind] += 1
                self.counts["outcome on kvd"][on_kvd.kind] += 1
                self.counts["verdict"][verdict] += 1
                if verdict not in judge.PASSING:
                    self.failed.add(seed)
                if verdict not in judge.PASSING or (self.verbose and verdict != judge.SAME):
                    print(f"{verdict}: {call} in seed {seed} ({title})\n    etcd: {on_etcd}\n    kvd:  {on_kvd}")

    def print_counts(self) -> None:
        for name, counts in self.counts.items():
            print(f"{name:16}", ", ".join(f"{value}: {count}" for value, count in sorted(counts.items())))


def parse_options():
    parser = argparse.ArgumentParser(prog="tools/dev twin", description=__doc__)
    which = parser.add_mutually_exclusive_group(required=True)
    which.add_argument("--seed", type=int, nargs="+", metavar="S", help="run these seeds")
    which.add_argument("--seeds", type=int, metavar="N", help="run N consecutive seeds")
    which.add_argument("--procedures", nargs="*", metavar="NAME", help="run these procedures of operators, or pages of them (default: all)")
    parser.add_argument("--first", type=int, default=0, metavar="M", help="the first of the consecutive seeds (default: 0)")
    parser.add_argument("--bin", type=Path, metavar="DIR", help="the directory of kvd (default: the release build)")
    parser.add_argument("--jobs", type=int, default=3, metavar="J",
                        help=f"pairs of clusters at a time, each with up to {SEEDS_PER_SITUATION} scenarios (default: 3)")
    parser.add_argument("--print", action="store_true", help="print the scenarios, and run nothing")
    parser.add_argument("--verbose", action="store_true", help="also print the differences and errors that pass")
    options = parser.parse_args()
    if options.jobs < 1 or (options.seeds is not None and options.seeds < 1):
        parser.error("--seeds and --jobs must be at least 1")
    return options


def main() -> int:
    options = parse_options()
    seeds = sorted(set(options.seed or range(options.first, options.first + (options.seeds or 0))))
    procedures = [] if seeds else runner.select(options.procedures)
    if options.print:
        print(*(f"{seed}: {scenario(seed)}" for seed in seeds), *(f"{name}: {PROCEDURES[name].__doc__}" for name in procedures), sep="\n")
        return 0
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # the pairs end with this process
    os.environ["KVD_BIN_DIR"] = str((options.bin or testenv.bin_dir()).resolve())
    os.environ.setdefault("KVD_TEST_TOOLS", str(testenv.ROOT / "build" / "deps" / "etcd" / "bin"))
    if not testenv.etcd_is("3.7"):
        sys.exit(f"the twin test needs etcd 3.7, not {testenv.etcd_version()}: tools/dev etcd builds it")
    print(f"{testenv.binary('kvd')} against etcd {testenv.etcd_version()}", flush=True)
    if procedures:
        return runner.run_all(procedures, options.jobs, options.verbose)
    go_client.build()
    report, began = Report(options.verbose), time.monotonic()
    with ThreadPoolExecutor(options.jobs) as pool:
        for done in as_completed([pool.submit(run_pair, batch) for batch in batches(seeds)]):
            batch, directory, outcomes = done.result()
            report.add(batch, outcomes)
            if passed := report.failed.isdisjoint(batch):
                shutil.rmtree(directory)
            result = "passed" if passed else f"FAILED, logs in {directory}"
            print(f"seeds {batch[0]} to {batch[-1]} ({scenario(batch[0]).situation}): {result}", flush=True)
    report.print_counts()
    print(f"{len(seeds)} scenarios in {time.monotonic() - began:.0f} s; failed seeds:", *sorted(report.failed) or ["none"])
    return 1 if report.failed else 0


if __name__ == "__main__":
    sys.exit(main())
