"""Runs Kubernetes' model checker for stores, pkg/storage/testing/correctness, on the API server's cache in front of kvd."""

import os
from pathlib import Path

from expectations import Results
from go_tests import GoTests, provide_as_etcd


def run(programs: Path, logs: Path) -> Results:
    provide_as_etcd(logs)
    return GoTests(programs, logs, {"PATH": f"{logs}:{os.environ['PATH']}"}).run(["TestCorrectness"])
