#!/usr/bin/env python3
"""Runs generated invocations of etcdctl and etcdutl with this build and with etcd 3.7, on equal stores, and reports where they differ.

Both must have the same exit code and output, and leave the same keys, leases and files. Where etcdctl warns, or refuses a change, this
build must at least warn, also under the name kvctl.
"""

import argparse
import collections
import dataclasses
import re
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "support"))

import exceptions
import slips
import tables
import testenv
from comparison import ERRORS_OF_ETCD, Comparison, Finding, has_succeeded, lacks_warning
from invocations import Generator
from sandbox import ETCD, Sandbox

# They load the cluster for a minute; tests/cli/as_etcdctl_test.py tests the one that kvctl has.
LONG_COMMANDS = ("check perf", "check datascale")
# After so many seconds, a command counts as one that goes on. A difference is confirmed with more patience.
SECONDS_IF_ENDLESS, SECONDS, SECONDS_TO_CONFIRM = 0.5, 7, 8


def programs():
    """Returns the commands of each program, and how often it is chosen. Commands with many options are chosen more often."""
    etcdctl = tables.of_etcd_tool(ETCD / "etcdctl", "etcdctl", tables.of_tool(testenv.binary("kvctl"), "kvctl"))
    etcdutl = tables.of_etcd_tool(ETCD / "etcdutl", "etcdutl", tables.of_tool(testenv.binary("kvsnap"), "etcdutl"))
    weighted = [command for command in etcdctl if command.name not in LONG_COMMANDS for _ in range(1 + len(command.options) // 3)]
    return {"etcdctl": (weighted, 92), "etcdutl": (etcdutl, 8)}


class Shard:
    """Judges invocations one after the other, with one sandbox for etcd's tools and one for ours."""

    def __init__(self, stack, shared, comparison):
        self.of_etcd, self.ours = (stack.enter_context(Sandbox(shared, is_etcd)) for is_etcd in (True, False))
        self.comparison = comparison

    def compare(self, invocation, seconds):
        expected, actual = (sandbox.call("observe", invocation, seconds) for sandbox in (self.of_etcd, self.ours))
        aspects = self.comparison.aspects_that_differ(invocation, expected, actual)
        findings = [Finding(invocation, aspect, expected, actual, self.comparison) for aspect in aspects]
        if invocation.program == "etcdctl" and (expected["warns"] or expected["exit"] in ERRORS_OF_ETCD):
            as_kvctl = dataclasses.replace(invocation, program="kvctl")
            findings += [Finding(one, "warns", expected, seen, self.comparison)
                         for one, seen in ((invocation, actual), (as_kvctl, self.ours.call("observe", as_kvctl, seconds)))
                         if lacks_warning(expected, seen)]
        return "same" if has_succeeded(invocation, expected) else "refused alike", findings

    def judge(self, invocation):
        """Returns the verdict, and the findings that are no exceptions."""
        is_endless = invocation.may_go_on() and invocation.command
        for attempt, seconds in enumerate((SECONDS_IF_ENDLESS, SECONDS_TO_CONFIRM / 2) if is_endless else (SECONDS, SECONDS_TO_CONFIRM)):
            verdict, findings = self.compare(invocation, seconds * testenv.time_scale())
            excuses = [next((one for one in exceptions.KNOWN if one.applies(finding)), None) for finding in findings]
            if all(excuses):
                return (f"exception: {excuses[0].row}" if excuses else verdict) + " (at the second attempt)" * attempt, []
        return "DIFFERENT", [finding for finding, excuse in zip(findings, excuses, strict=True) if not excuse]


def judge_all(invocations, shared, comparison, jobs):
    """Returns the verdicts, and prints the findings."""
    waiting = collections.deque(sorted(invocations, key=lambda one: one.store))  # a member restarts for each other store

    def work(_):
        verdicts = []
        with ExitStack() as stack:
            shard = Shard(stack, shared, comparison)
            while True:
                try:
                    invocation = waiting.popleft()
                except IndexError:
                    return verdicts
                verdict, findings = shard.judge(invocation)
                verdicts.append(verdict)
                for finding in findings:
                    print(finding, flush=True)

    with ThreadPoolExecutor(jobs) as pool:
        return collections.Counter(verdict for verdicts in pool.map(work, range(jobs)) for verdict in verdicts)


def main():
    parser = argparse.ArgumentParser(prog="tools/dev compare", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seeds", type=int, default=500, metavar="N", help="number of invocations (default: 500)")
    parser.add_argument("--first", type=int, default=1, metavar="M", help="the first seed (default: 1)")
    parser.add_argument("--seed", type=int, nargs="+", metavar="S", help="only these seeds")
    parser.add_argument("--slips", action="store_true", help="instead of seeds, try the slips in slips.py")
    parser.add_argument("--only", default="", metavar="REGEX", help="only the invocations whose text matches")
    parser.add_argument("--jobs", type=int, default=4, metavar="N", help="invocations at the same time (default: 4)")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="kvd-compare-") as directory:
        shared = Path(directory)
        (shared / "here").mkdir()
        with Sandbox(shared, is_etcd=False) as sandbox:
            facts = sandbox.call("make_fixture")
        seeds, commands = options.seed or range(options.first, options.first + options.seeds), programs()
        invocations = slips.invocations(facts) if options.slips else [Generator(seed, commands, facts).invocation() for seed in seeds]
        verdicts = judge_all([one for one in invocations if re.search(options.only, str(one))], shared, Comparison(facts), options.jobs)
    print(f"{verdicts.total()} invocations", *(f"  {count:5} {one}" for one, count in verdicts.most_common()), sep="\n")
    if verdicts.total() >= 100 and not options.only and not options.slips and verdicts["same"] < verdicts.total() / 4:
        sys.exit("too few invocations have succeeded for this to prove anything")
    sys.exit(1 if verdicts["DIFFERENT"] else 0)


if __name__ == "__main__":
    main()
