#!/usr/bin/env -S python3 -B
"""Checks the models of bootstrap, replacement and repair with Spin (tests/model/README.md)."""

import argparse
import fnmatch
import shutil
import sys

import spin
from checks import CHECKS, constants_of


def passes(name: str, *, trace: bool) -> bool:
    check = CHECKS[name]
    try:
        result = spin.search(check.model, constants_of(check), optimise=check.is_large)
    except spin.SearchError as error:
        print(f"FAILED {name}: the search is incomplete\n{error}", flush=True)
        return False
    passed = result.violated == check.violates
    verdict = f"violates {result.violated}" if result.violated else "has no counterexample"
    steps = result.trace if trace or not passed else []
    print(f"{'ok' if passed else 'FAILED':6} {name:30} {result.states:10,} states, {verdict}", *steps, sep="\n    ", flush=True)
    return passed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("patterns", nargs="*", default=["*"], metavar="NAME", help="a check, or a pattern with * (default: all)")
    parser.add_argument("--list", action="store_true", help="print the names, and run nothing")
    parser.add_argument("--trace", action="store_true", help="also print the counterexamples that are expected")
    options = parser.parse_args()
    names = []
    for pattern in options.patterns:
        if not (matches := fnmatch.filter(CHECKS, pattern)):
            parser.error(f"there is no check {pattern}; see --list")
        names += matches
    if options.list:
        print(*names, sep="\n")
        return 0
    if not (shutil.which("spin") and shutil.which("gcc")):
        sys.exit("the models need spin and gcc; install the Debian packages of these names")
    failed = [name for name in names if not passes(name, trace=options.trace)]
    print(f"{len(names) - len(failed)} passed, {len(failed)} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
