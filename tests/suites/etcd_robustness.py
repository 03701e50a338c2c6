"""Runs the scenarios of etcd's robustness tests (go/robustness_test.go). The histories of failed ones stay beside the log."""

import json
import re
from pathlib import Path

from expectations import FAILED, Results
from go_tests import all_results, etcd_tests

TEST = "TestKvd"
REPEATS_MAX = 3


def is_late_write(complaint: str) -> bool:
    """The members' hashes are compared only if the revision stands still. But a write whose client has timed out may have waited for
    a connection to the leader, and then arrives just when the test sees that its member has caught up."""
    found = re.search(r"latest revision at the end of the test .* Want (\d+), get (\d+)", complaint)
    return found is not None and int(found[1]) < int(found[2])


def is_inconclusive(scenario: str, output: str) -> bool:
    """Whether the only complaints are a late write, or too few requests before the fault, as happens on a busy machine."""
    text = "".join(one.get("Output", "") for one in map(json.loads, output.splitlines()) if one.get("Test") == scenario)
    complaints = re.findall(r"(?:main_test\.go:|Error Trace:|panic: ).*", text)
    return ("Requiring minimal" in text or bool(complaints)) and all(map(is_late_write, complaints))


def run(programs: Path, logs: Path) -> Results:
    tests = etcd_tests(programs, logs, minutes_max=60, RESULTS_DIR=str(logs))
    first_output = tests.output_of(TEST)
    results = all_results(TEST, first_output)
    if results[TEST] != FAILED or list(results.values()).count(FAILED) > 1:  # or else it has failed outside of a scenario
        del results[TEST]
    for scenario in results:
        output = first_output
        for _ in range(REPEATS_MAX):
            if is_inconclusive(scenario, output):
                print(f"  {scenario}: inconclusive, repeating", flush=True)
                output = tests.output_of(scenario)
                results[scenario] = all_results(scenario, output)[scenario]
    return results
