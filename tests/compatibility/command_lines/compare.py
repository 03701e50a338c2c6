#!/usr/bin/python3
"""Runs generated invocations with this build and with a reference, on equal stores, and reports where they differ.

A reference is a released build, or etcd for etcdctl and etcdutl 3.7. What a release answered with 0, 1 or 2 must have the same
exit code, output, keys, leases and files now; other failures must keep their exit code, or be accepted. Where 0.2.0 (4c9a7d4) and
0.3.0 (019a5f7) disagree, 0.3.0 counts; so does the next release for the code of a refusal. With KVD_AS_ETCD, errors must be those of
etcd's programs too; without it, what they accept must be accepted, and JSON must have their keys. Where etcdctl warns, or
refuses a change, kvctl must at least warn under both of its names.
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
import releases
import slips
import tables
import testenv
from comparison import ERRORS_OF_ETCD, Comparison, Finding, documents, has_succeeded, lacks_warning
from invocations import UNIT, Generator
from sandbox import Build, Sandbox

RELEASES = releases.NAMES[3:]  # from 0.2.0 on
SUCCESSORS = {name: RELEASES[number + 1:] for number, name in enumerate(RELEASES)}
SWITCH = {"KVD_AS_ETCD": "true"}
# They load the cluster for a minute; tests/cli/as_etcdctl_test.py tests the one that kvctl has.
LONG_COMMANDS_OF_ETCDCTL = ("check perf", "check datascale")
# After so many seconds, a command counts as one that goes on. A difference is confirmed with more patience.
SECONDS_IF_ENDLESS, SECONDS_IF_RELEASE, SECONDS_IF_ETCD, SECONDS_TO_CONFIRM = 0.5, 1.5, 7, 8


def release(name):
    return Build(name, testenv.ROOT / f"build/baseline-{name}" if name in RELEASES else Path(name).absolute())


def programs_of(reference):
    """Returns the commands of each program, and how often it is chosen."""
    kvctl, etcdutl = reference.programs / "kvctl", reference.programs / "kvsnap"
    if reference.etcd:
        etcdctl = tables.of_etcd_tool(reference.etcd / "etcdctl", "etcdctl", tables.of_tool(kvctl, "kvctl"))
        return {"etcdctl": (with_weights(one for one in etcdctl if one.name not in LONG_COMMANDS_OF_ETCDCTL), 92),
                "etcdutl": (tables.of_etcd_tool(reference.etcd / "etcdutl", "etcdutl", tables.of_tool(etcdutl, "etcdutl")), 8)}
    client, server = with_weights(tables.of_tool(kvctl, "kvctl")), tables.of_server(reference.programs / "kvd")
    programs = {"kvctl": (client, 45), "etcdctl": (client, 10), "kvd": (server, 12), "etcd": (server, 2),
                "kvsnap": (with_weights(tables.of_tool(etcdutl, "kvsnap")), 21),
                "kvwal": (tables.of_tool(reference.programs / "kvwal", "kvwal"), 8), UNIT: ([tables.Command(UNIT, (), (), ())], 2)}
    if "etcdutl" in tables.help_of(etcdutl, "etcdutl", "--help"):
        programs["etcdutl"] = (tables.of_tool(etcdutl, "etcdutl"), 3)
    return programs


def with_weights(commands):
    """Commands with many options are chosen more often."""
    return [command for command in commands for _ in range(1 if command.name == "bench" else 1 + len(command.options) // 3)]


class Shard:
    """Judges invocations one after the other, in a sandbox for each build."""

    def __init__(self, stack, trial):
        self.stack, self.trial, self.sandboxes = stack, trial, {}

    def observe(self, build, invocation, seconds, variables=None):
        trial = self.trial
        if build not in self.sandboxes:
            self.sandboxes[build] = self.stack.enter_context(Sandbox(build, trial.shared, trial.new.programs / "kvsnap"))
        return self.sandboxes[build].call("observe", invocation, trial.stores, seconds * testenv.time_scale(), variables or {})

    def after_refusal(self, invocation, seconds, expected, actual):
        """Accepting what a release has refused breaks no program, but another exit code for the refusal does."""
        if actual["exit"] == expected["exit"]:
            return "refused alike", []
        if has_succeeded(invocation, actual, answers=(0,)):
            return "accepted now", []
        findings = [Finding(invocation, "exit", expected, actual, self.trial.comparison)]
        if any(self.observe(later, invocation, seconds)["exit"] != expected["exit"] for later in self.trial.successors):
            return "refused otherwise by the later release", findings * self.trial.is_strict
        return "refused alike", findings

    def against_release(self, invocation, seconds):
        trial = self.trial
        expected = self.observe(trial.reference, invocation, seconds)
        actual = self.observe(trial.new, invocation, seconds)
        if not has_succeeded(invocation, expected):
            return self.after_refusal(invocation, seconds, expected, actual)
        aspects = trial.comparison.aspects_that_differ(invocation, expected, actual)
        findings = [Finding(invocation, aspect, expected, actual, trial.comparison) for aspect in aspects]
        was_error = expected["exit"] != 0 and "Error:" in expected["errors"]
        if aspects and trial.later:
            later = actual if trial.later == trial.new else self.observe(trial.later, invocation, seconds)
            if later["exit"] != actual["exit"] and "" in invocation.variables.values():  # it refused empty variables, which are ignored now
                filled = {name: value for name, value in invocation.variables.items() if value}
                later = self.observe(trial.later, dataclasses.replace(invocation, variables=filled), seconds)
            if not trial.comparison.aspects_that_differ(invocation, later, actual):
                if was_error or has_succeeded(invocation, actual, answers=(0, expected["exit"])):
                    return "as the later release", findings * trial.is_strict
                findings = [dataclasses.replace(finding, is_refused_by_later_release=True) for finding in findings]
        return "same", findings

    def missing_warnings(self, invocation, seconds, expected):
        if invocation.program != "etcdctl" or not (expected["warns"] or expected["exit"] in ERRORS_OF_ETCD):
            return []
        ours = {name: self.observe(self.trial.new, dataclasses.replace(invocation, program=name), seconds) for name in ("kvctl", "etcdctl")}
        return [Finding(invocation, "warns", expected, seen, self.trial.comparison, f" as {name} without the switch")
                for name, seen in ours.items() if lacks_warning(expected, seen)]

    def against_etcd(self, invocation, seconds):
        trial = self.trial
        expected = self.observe(trial.reference, invocation, seconds)
        actual = self.observe(trial.new, invocation, seconds, SWITCH)
        aspects = trial.comparison.aspects_that_differ(invocation, expected, actual)
        findings = [Finding(invocation, aspect, expected, actual, trial.comparison) for aspect in aspects]
        findings += self.missing_warnings(invocation, seconds, expected)
        if not has_succeeded(invocation, expected, answers=(0,)):
            return "refused alike", findings
        if "exit" in aspects:
            return "same", findings
        # Without the switch, kvctl's answer no is no refusal, and --hex has kvctl's meaning.
        plain = self.observe(trial.new, invocation, seconds)
        is_accepted = has_succeeded(invocation, plain, answers=(0, 1)) and "Error:" not in plain["errors"]
        aspects = trial.comparison.aspects_that_differ(invocation, expected, plain | {"exit": expected["exit"]})
        if not documents(expected["output"]) or "hex" in str(invocation).lower():
            aspects = [aspect for aspect in aspects if aspect != "output"]
        aspects = aspects if is_accepted else ["exit"]
        findings += [Finding(invocation, aspect, expected, plain, trial.comparison, " without the switch") for aspect in aspects]
        return "same", findings

    def judge(self, invocation):
        """Returns the verdict, and the findings that are no exceptions."""
        is_etcd = self.trial.reference.etcd
        compare = self.against_etcd if is_etcd else self.against_release
        first = SECONDS_IF_ENDLESS if invocation.may_go_on() and invocation.command else SECONDS_IF_ETCD if is_etcd else SECONDS_IF_RELEASE
        for seconds in (first, SECONDS_TO_CONFIRM if first > SECONDS_IF_ENDLESS else SECONDS_TO_CONFIRM / 2):
            verdict, findings = compare(invocation, seconds)
            excuses = [next((one for one in self.trial.exceptions if one.applies(finding)), None) for finding in findings]
            if all(excuses):
                return (f"exception: {excuses[0].row}" if excuses else verdict) + " (at the second attempt)" * (seconds != first), []
        return "DIFFERENT", [finding for finding, excuse in zip(findings, excuses, strict=True) if not excuse]


class Trial:
    """The comparison with one reference."""

    def __init__(self, name, new, shared, is_strict):
        self.new, self.shared, self.is_strict = new, shared, is_strict
        etcd = Path(testenv.ROOT / "build/deps/etcd/bin") if name == "etcd" else None
        self.reference = Build(name, new.programs, etcd) if etcd else release(name)
        self.successors = [release(later) for later in SUCCESSORS.get(name, ())]
        self.later = self.successors[0] if name == RELEASES[0] else None
        self.exceptions = exceptions.OF_ETCD if etcd else [one for one in exceptions.OF_RELEASES if name in one.references]
        self.stores = Path(tempfile.mkdtemp(dir=shared))
        with Sandbox(self.reference, shared, None) as sandbox:
            self.facts = sandbox.call("make_fixture", self.stores, etcd)
        self.comparison = Comparison(self.facts)

    def generated(self, seeds):
        programs = programs_of(self.reference)
        return [dataclasses.replace(Generator(f"{self.reference.name} {seed}", programs, self.facts).invocation(), seed=seed)
                for seed in seeds]

    def slips(self):
        return slips.invocations("etcdctl" if self.reference.etcd else "kvctl", self.facts)

    def run(self, invocations, only, jobs):
        chosen = [invocation for invocation in invocations if re.search(only, str(invocation))]
        waiting = collections.deque(sorted(chosen, key=lambda one: one.store))  # a member restarts for each other store

        def work(_):
            results = []
            with ExitStack() as stack:
                shard = Shard(stack, self)
                while waiting:
                    try:
                        invocation = waiting.popleft()
                    except IndexError:
                        break
                    results.append(shard.judge(invocation))
                    for finding in results[-1][1]:
                        print(finding, flush=True)
            return results

        with ThreadPoolExecutor(jobs) as pool:
            return [result for results in pool.map(work, range(jobs)) for result in results]


def main():
    parser = argparse.ArgumentParser(prog="tools/dev compare", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--against", nargs="+", default=[*RELEASES, "etcd"], choices=[*RELEASES, "etcd"], help="default: all")
    parser.add_argument("--seeds", type=int, default=500, metavar="N", help="number of invocations for each reference (default: 500)")
    parser.add_argument("--first", type=int, default=1, metavar="M", help="the first seed (default: 1)")
    parser.add_argument("--seed", type=int, nargs="+", metavar="S", help="only these seeds")
    parser.add_argument("--slips", action="store_true", help="instead of seeds, try the slips in slips.py")
    parser.add_argument("--only", default="", metavar="REGEX", help="only the invocations whose text matches")
    parser.add_argument("--new", metavar="BUILD", help="judge this release, or the programs in this directory")
    parser.add_argument("--strict", action="store_true", help="also report where the later release counts")
    parser.add_argument("--must-find", nargs="+", default=[], metavar="REGEX", help="succeed only if each matches a difference")
    parser.add_argument("--jobs", type=int, default=4, metavar="N", help="invocations at the same time (default: 4)")
    parser.add_argument("--needed-builds", action="store_true", help="print the commits whose programs this needs, and run nothing")
    options = parser.parse_args()
    if options.needed_builds:
        needed = {*options.against, options.new, *(later for name in options.against for later in SUCCESSORS.get(name, ()))}
        print(*(commit for commit in releases.COMMITS if commit[:7] in needed))
        return
    new = release(options.new or str(testenv.bin_dir()))
    findings = []
    with tempfile.TemporaryDirectory(prefix="kvd-compare-") as shared:
        (Path(shared) / "here").mkdir()
        for name in options.against:
            trial = Trial(name, new, Path(shared), options.strict)
            seeds = options.seed or range(options.first, options.first + options.seeds)
            results = trial.run(trial.slips() if options.slips else trial.generated(seeds), options.only, options.jobs)
            verdicts = collections.Counter(verdict for verdict, _ in results)
            print(f"against {name}: {len(results)} invocations", *(f"  {count:5} {one}" for one, count in verdicts.most_common()), sep="\n")
            if len(results) >= 100 and not options.only and not options.slips and verdicts["same"] < len(results) / 4:
                sys.exit("too few invocations have succeeded for this to prove anything")
            findings += [str(finding) for _, found in results for finding in found]
    if missed := [pattern for pattern in options.must_find if not any(re.search(pattern, finding) for finding in findings)]:
        sys.exit(f"no difference matches {missed}")
    sys.exit(1 if findings and not options.must_find else 0)


if __name__ == "__main__":
    main()
