"""Runs the test program that `build_go_test` in tools/devkit/suites.sh has built."""

import json
import shlex
import subprocess
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

import testenv
from expectations import FAILED, PASSED, SKIPPED, Results

# A test that starts and never reports its end has failed.
RESULT_AFTER = {"run": FAILED, "fail": FAILED, "pass": PASSED, "skip": SKIPPED}


def all_results(test: str, output: str) -> Results:
    """Returns the results of a test and of its subtests."""
    events = [json.loads(line) for line in output.splitlines()]
    if any(one.get("Output", "").startswith("panic: ") for one in events):
        return {test: FAILED}
    return {test: FAILED} | {one["Test"]: RESULT_AFTER[one["Action"]] for one in events if "Test" in one and one["Action"] in RESULT_AFTER}


def results_of(test: str, output: str) -> Results:
    """Failed subtests take the place of their test, so that listing one does not excuse the others."""
    results = all_results(test, output)
    failed = [name for name, result in results.items() if result == FAILED]
    innermost = [name for name in failed if not any(other.startswith(f"{name}/") for other in failed)]
    return dict.fromkeys(innermost, FAILED) or {test: results[test]}


@dataclass
class GoTests:
    programs: Path
    logs: Path
    variables: dict[str, str]
    options: list[str] = field(default_factory=list)
    minutes_max: int = 15  # for each test

    def _call(self, log: Path, *command: str | Path) -> str:
        with open(log, "wb") as output:
            subprocess.run(command, cwd=(self.programs / "sources").resolve(), env=testenv.environment(**self.variables),
                           stdin=subprocess.DEVNULL, stdout=output, check=False)
        return log.read_text(encoding="utf-8")

    def names(self) -> list[str]:
        return self._call(self.logs / "names", self.programs / "suite.test", *self.options, "-test.list=^Test").split()

    def output_of(self, test: str) -> str:
        """In its own process and namespaces, a test that panics neither ends the others nor leaves servers on their ports."""
        pattern = "/".join(f"^{part}$" for part in test.split("/"))
        return self._call(self.logs / f"{test.replace('/', '_')}.jsonl",
                          testenv.tool("unshare", "util-linux"), "--net", "--pid", "--kill-child", "--mount-proc",
                          "sh", "-c", 'ip link set lo up && exec "$@"', "sh", self.programs / "test2json", self.programs / "suite.test",
                          *self.options, "-test.v=test2json", f"-test.timeout={self.minutes_max}m", f"-test.run={pattern}")

    def run(self, tests: Iterable[str], at_once: int = 1) -> Results:
        with ThreadPoolExecutor(at_once) as pool:
            found = pool.map(lambda test: results_of(test, self.output_of(test)), tests)
            return {name: result for results in found for name, result in results.items()}


def etcd_tests(programs: Path, logs: Path, minutes_max: int = 15, **variables: str) -> GoTests:
    """etcd's tests start kvd under the name etcd, and use it through etcd's own tools."""
    # They pass no variable of kvd on to a server, so a script sets them.
    program = shlex.quote(testenv.binary("kvd"))
    (logs / "etcd").write_text(f'#!/bin/bash\nKVD_CONVERT_RESTORED=true exec -a etcd {program} "$@"\n', encoding="utf-8")
    (logs / "etcd").chmod(0o755)
    for name in ("etcdctl", "etcdutl"):
        (logs / name).symlink_to(testenv.tool(name, "etcd-client"))
    return GoTests(programs, logs, variables, [f"-bin-dir={logs}"], minutes_max)
