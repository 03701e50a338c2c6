"""Tests kvd with the suites of other projects, and compares the failures with a list. See tests/suites/README.md."""

import argparse
import os
import shutil
import sys
from collections import Counter
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))

import etcd_alerts
import etcd_common
import etcd_e2e
import etcd_robustness
import h2spec
import kubernetes_caches
import kubernetes_storage
import testenv
from expectations import FAILED, PASSED, SKIPPED, read_expected, surprises

SUITES = {
    "h2spec": h2spec.run,
    "etcd-common": etcd_common.run,
    "etcd-e2e": etcd_e2e.run,
    "etcd-robustness": etcd_robustness.run,
    "etcd-alerts": etcd_alerts.run,
    "kubernetes-storage": kubernetes_storage.run,
    "kubernetes-caches": kubernetes_caches.run,
}
BUILD = testenv.ROOT / "build"


def passes(name: str, expected: set[str]) -> bool:
    logs = BUILD / "logs" / "suites" / name
    shutil.rmtree(logs, ignore_errors=True)
    logs.mkdir(parents=True)
    print(f"{name}: running, with logs in {logs}", flush=True)
    results = SUITES[name](BUILD / "deps" / "suites" / name, logs)
    counts, found = Counter(results.values()), surprises(results, expected)
    print(f"{name}: {counts[PASSED]} passed, {counts[SKIPPED]} skipped, {counts[FAILED]} failed: {'NOT ' if found else ''}as expected",
          *found, sep="\n  ", flush=True)
    return not found


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/dev suites", description=__doc__, allow_abbrev=False)
    parser.add_argument("suites", nargs="*", default=list(SUITES), metavar="SUITE", help=f"{', '.join(SUITES)} (default: all)")
    parser.add_argument("--bin", type=Path, metavar="DIR", help="the directory of kvd (default: the release build)")
    parser.add_argument("--list", action="store_true", help="print the names of the suites, and run nothing")
    options = parser.parse_args()
    if unknown := [name for name in options.suites if name not in SUITES]:
        parser.error(f"no such suite: {', '.join(unknown)}")
    expected = read_expected(Path(__file__).with_name("expected_failures").read_text(encoding="utf-8"), SUITES)
    if options.list:
        print(*options.suites, sep="\n")
        return 0
    if os.getpid() != 1:
        sys.exit("the suites use fixed ports, so they need their own namespaces: use tools/dev suites")
    os.environ["KVD_BIN_DIR"] = str((options.bin or testenv.bin_dir()).resolve())
    os.environ["KVD_TEST_TOOLS"] = f"{BUILD}/deps/etcd/bin:{BUILD}/deps/usr/bin"
    failed = [name for name in options.suites if not passes(name, expected[name])]
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
