"""Runs the scenarios of etcd's robustness tests (go/robustness_test.go). The histories of failed ones stay beside the log."""

import json
from pathlib import Path

from expectations import FAILED, Results
from go_tests import all_results, etcd_tests

TEST = "TestKvd"
REPEATS_MAX = 3


def is_inconclusive(scenario: str, output: str) -> bool:
    """Whether the only complaint is that the clients made too few requests before the fault, as happens on a busy machine."""
    text = "".join(one.get("Output", "") for one in map(json.loads, output.splitlines()) if one.get("Test") == scenario)
    return "Requiring minimal" in text and not any(sign in text for sign in ("main_test.go:", "Error Trace:", "panic: "))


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
                print(f"  {scenario}: too few requests, repeating", flush=True)
                output = tests.output_of(scenario)
                results[scenario] = all_results(scenario, output)[scenario]
    return results
