"""Runs the tests of the API server's storage layer, pkg/storage/etcd3 in k8s.io/apiserver, on kvd (go/storage_server.go)."""

from pathlib import Path

import testenv
from expectations import PASSED, SKIPPED, Results
from go_tests import GoTests, results_of


def run(programs: Path, logs: Path) -> Results:
    """A test that passes without a server says nothing about kvd, and counts as skipped."""
    tests = GoTests(programs, logs, {"SUITE_SERVER": testenv.binary("kvd")})
    results: Results = {}
    for test in tests.names():
        output = tests.output_of(test)
        found = results_of(test, output)
        results |= {test: SKIPPED} if found == {test: PASSED} and "started the server under test" not in output else found
    return results
