"""Runs etcd's tests/common, which start clusters of kvd under the name etcd, and use them through etcd's own etcdctl."""

from pathlib import Path

from expectations import Results
from go_tests import etcd_tests


def run(programs: Path, logs: Path) -> Results:
    tests = etcd_tests(programs, logs, E2E_TEST_MINIMAL="true")
    return tests.run(tests.names())
