#!/usr/bin/env python3
"""Follows the manual of the last release with this build.

The tests of today's manual read their commands from the directory in KVD_MANUAL. This program puts the pages of the release there, with
the upgrade steps of departures.py, and runs those tests again. It leaves out a test whose pages then show the same commands as today's.
Without any one of the steps, a test must fail.
"""

import argparse
import contextlib
import difflib
import os
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

from departures import DEPARTURES, Departure, without_upgrade_step
from testenv import ROOT

PYTHON = f"{sys.executable} -B"
ON_MACHINES = f"tests/support/needs.sh machines tests/documents/debian.sh {PYTHON}"
SKIPPED = 77


@dataclass(frozen=True)
class Test:
    command: str
    pages: str  # a bare name is that of a guide
    is_slow: bool = False

    def paths(self) -> list[str]:
        return [page if "." in page else f"man/guides/{page}.md" for page in self.pages.split()]


TESTS = {
    "program": Test(f"{PYTHON} tests/documents/program_test.py", "getting-started tls"),
    "recipes": Test(f"{PYTHON} tests/cli/shell_recipes_test.py", "shell-recipes"),
    "guides": Test(f"{ON_MACHINES} tests/documents/document_test.py README.md",
                   "README.md building getting-started membership running working-with-keys backups tls"),
    **{page: Test(f"{ON_MACHINES} tests/documents/document_test.py man/{page}", f"man/{page}")
       for page in ("kvd.8", "kvctl.1", "kvsnap.1", "kvwal.1", "kvd-wal.5", "kvd-snapshot.5")},
    "move": Test(f"{PYTHON} tests/conformance/move_test.py", "moving-from-etcd", is_slow=True),
    "recovery": Test(f"{ON_MACHINES} tests/documents/disasters_test.py", "recovery backups", is_slow=True),
    "life": Test("tools/dev test life", "building getting-started tls membership backups", is_slow=True),
    "backups": Test("tools/dev test platforms backups", "backups", is_slow=True),
    "kubernetes": Test("tools/dev test kubernetes", "kubernetes", is_slow=True),
    "machine": Test("tools/dev test machine pod continuous power_cut restore move", "kubernetes", is_slow=True),
    "chart": Test("tools/dev test machine chart", "helm-chart", is_slow=True),
}


def version_of(sources: Path) -> str:
    return ".".join(re.findall(r"set\(PROJECT_VERSION_M\w+ (\d+)\)", (sources / "libraft/cmake/settings.cmake").read_text()))


def etcd_tag_of(sources: Path) -> str:
    return re.findall(r"\bETCD=([\d.]+)", (sources / "tools/devkit/programs.sh").read_text())[0] + "-0"


def apply_steps(departures: list[Departure], manual: Path) -> None:
    for one in departures:
        if one.page:
            text = (manual / one.page).read_text()
            assert one.old and one.old in text, f"the page does not have the old text: {one}"
            (manual / one.page).write_text(text.replace(one.old, one.new))


@contextlib.contextmanager
def released_manual(departures: list[Departure] = DEPARTURES) -> Iterator[Path]:
    """Yields the sources of the last release after these steps. The names of packages and images have today's version."""
    commit = (ROOT / "tests/compatibility/releases/commits").read_text().split()[-1]
    with tempfile.TemporaryDirectory(prefix="kvd-manual-") as directory:
        manual = Path(directory)
        if code := subprocess.call([ROOT / "tests/support/sources_of.sh", commit, manual]):
            sys.exit(code)
        apply_steps(departures, manual)
        name = re.compile(rf"(kvd[:.]|libkvd-\*){re.escape(version_of(manual))}\b")
        for page in manual.glob("man/guides/*.md"):
            text = name.sub(rf"\g<1>{version_of(ROOT)}", page.read_text())
            page.write_text(text.replace(etcd_tag_of(manual), etcd_tag_of(ROOT)))
        yield manual


def shown(page: Path) -> list[str]:
    """Returns the lines of the commands, settings and outputs that a page shows."""
    blocks = r"(?ms)^```.*?^```$|^    [^\n]*" if page.suffix == ".md" else r"(?ms)^\.Sh EXAMPLES\n.*?^\.Sh"
    return "\n".join(re.findall(blocks, page.read_text())).splitlines() if page.exists() else []


def differences(manual: Path, paths: list[str]) -> list[str]:
    return [line for path in paths
            for line in difflib.unified_diff(shown(manual / path), shown(ROOT / path), f"{path} of the release", path, n=1, lineterm="")]


def passes(test: Test, manual: Path, should_fail: bool = False) -> bool:
    """A run that should fail is silent, and does not wait long for a command that hangs."""
    variables = {"KVD_MANUAL": str(manual)} | ({"KVD_COMMAND_SECONDS": "20"} if should_fail else {})
    output = subprocess.DEVNULL if should_fail else None
    code = subprocess.call(test.command, shell=True, cwd=ROOT, env=os.environ | variables, stdout=output, stderr=output)
    return code == 0 or code == SKIPPED and not should_fail


def is_needed(departure: Departure, chosen: list[Test]) -> bool:
    """Whether a test fails without this step. If one that was not chosen would run other commands than today's, it may."""
    if not (tests := [test for test in TESTS.values() if departure.page in test.paths()]):
        return True
    with released_manual([one for one in DEPARTURES if one is not departure]) as manual:
        changed = [test for test in tests if differences(manual, test.paths())]
        return any(test not in chosen or not passes(test, manual, should_fail=True) for test in changed)


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/dev test manual", description=__doc__)
    parser.add_argument("tests", nargs="*", metavar="TEST", help=f"some of: {' '.join(TESTS)}")
    parser.add_argument("--quick", action="store_true", help="as in the full tests: leave out the slow tests")
    parser.add_argument("--unchanged", action="store_true", help="also run the tests whose commands have not changed")
    parser.add_argument("--diff", action="store_true", help="only print how the commands differ from today's")
    options = parser.parse_args()
    if unknown := set(options.tests) - set(TESTS):
        parser.error(f"no such test: {' '.join(unknown)}")
    tests = {name: TESTS[name] for name in options.tests or TESTS if options.tests or not (options.quick and TESTS[name].is_slow)}

    results, notes = [], (ROOT / "man/guides/release-notes.md").read_text()
    errors = [f"the release notes have no upgrade step for {one}" for one in without_upgrade_step(DEPARTURES, notes)]
    with released_manual() as manual:
        if options.diff:
            print(*differences(manual, sorted({path for test in tests.values() for path in test.paths()})), sep="\n")
            return 0
        for name, test in tests.items():
            began = time.monotonic()
            if not options.unchanged and not differences(manual, test.paths()):
                results.append(f"{name}: the same commands as today")
            elif passes(test, manual):
                results.append(f"{name}: done in {time.monotonic() - began:.0f} s")
            else:
                errors.append(f"{name}: restore what the release showed, or add a departure")
    if not errors:
        errors = [f"no longer needed: {one}" for one in DEPARTURES if not is_needed(one, list(tests.values()))]
    print(*results, *(f"FAILED: {error}" for error in errors), sep="\n")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
