#!/usr/bin/python3
"""Runs the Python tests of the last release, unchanged, against the programs in KVD_BIN_DIR.

Each failure needs an entry in tests/compatibility/previous_failures, and each entry needs its failure, unless that is a race.
"""

import argparse
import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from xml.etree import ElementTree

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import releases
import testenv

# The tests in other folders examine the sources, the build or the packages, or search with random faults.
FOLDERS = ("applications", "backups", "chaos", "cli", "compatibility", "conformance", "server")
NOT_ABOUT_PROGRAMS = ("declarations",)
ENTRIES = Path(__file__).with_name("previous_failures")


def read_entries(text):
    """Returns the reason for each failure, by its name in ctest and its test case."""
    entries = {}
    for line in text.splitlines():
        if line and not line.startswith("#"):
            found = re.fullmatch(r"(\S+) +(\S+) +((?:row|internal|race): .+)", line)
            if not found:
                raise ValueError(f"{ENTRIES.name}: neither a row, an internal detail nor a race: {line}")
            entries[found[1], found[2]] = found[3]
    return entries


def failed_cases(output):
    """Returns the test cases that unittest reports. A script that names none fails as a whole, written -."""
    return set(re.findall(r"(?m)^(?:FAIL|ERROR): \w+ \(\w+\.([\w.]+)\)", output)) or {"-"}


def complaints(outputs, entries, rows):
    """`outputs` has what each test has printed if it has failed, and None if it has passed."""
    failures = {(name, case) for name, output in outputs.items() if output is not None for case in failed_cases(output)}
    found = [f"{name} {case}: fails, and has no entry" for name, case in sorted(failures - entries.keys())]
    for (name, case), reason in entries.items():
        if name in outputs and (name, case) not in failures and not reason.startswith("race: "):
            found.append(f"{name} {case}: has an entry, but passes")
        if reason.startswith("row: ") and reason.removeprefix("row: ") not in rows:
            found.append(f"{name} {case}: the table in the release notes has no such row")
    return found


def configure(work):
    """Returns a build directory of the release, whose programs are today's. Its CMake files say how each test is run."""
    source, build = work / "source", work / "build"
    if code := subprocess.run([testenv.ROOT / "tests/support/sources_of.sh", releases.COMMITS[-1], source], check=False).returncode:
        sys.exit(code)
    (source / "build").symlink_to(testenv.ROOT / "build")
    subprocess.run(["cmake", "-S", source, "-B", build, "-G", "Ninja", "-DKVD_TESTS=ON", f"-DCMAKE_PREFIX_PATH={testenv.UNPACKED}"],
                   check=True, stdout=subprocess.DEVNULL)
    for folder in (build / "bin", build / "lib"):
        folder.mkdir(exist_ok=True)
        folder.rmdir()
        folder.symlink_to(testenv.bin_dir().parent / folder.name)
    return build


def tests_of(build):
    """Leaves out those that need the build of an older release."""
    listed = json.loads(subprocess.check_output(["ctest", "--test-dir", build, "--show-only=json-v1"]))["tests"]
    script = re.compile(rf"/source/tests/({'|'.join(FOLDERS)})/\w+_test\.py$")
    return [test["name"] for test in listed
            if any(map(script.search, test.get("command", ()))) and test["name"] not in NOT_ABOUT_PROGRAMS
            and not any(one["name"] == "FIXTURES_REQUIRED" for one in test["properties"])]


def run(build, names):
    """Returns the outputs for complaints(). Tests that are skipped are left out."""
    report = build / "report.xml"
    subprocess.run(["ctest", "--test-dir", build, "-j", str(2 * os.cpu_count() + 2), "-R", f"^({'|'.join(names)})$", "--output-junit",
                    report, "--test-output-size-failed", str(1 << 24), "--output-on-failure"], check=False)
    return {case.get("name"): None if case.get("status") == "run" else case.findtext("system-out", "")
            for case in ElementTree.parse(report).iter("testcase") if "SKIP_RETURN_CODE" not in ElementTree.tostring(case, "unicode")}


def main():
    parser = argparse.ArgumentParser(prog="tools/dev test previous", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="TEST", help="as in that release's CMakeLists.txt; default: all")
    options = parser.parse_args()
    entries = read_entries(ENTRIES.read_text())
    with tempfile.TemporaryDirectory(prefix="previous-", dir=testenv.ROOT / "build") as work:
        os.chmod(work, 0o755)  # some tests run the programs as other users
        build = configure(Path(work))
        known = tests_of(build)
        if unknown := sorted({*options.names, *(name for name, _ in entries)} - set(known)):
            parser.error(f"the release has no test {', '.join(unknown)}; it has {', '.join(known)}")
        wanted = options.names or known
        outputs = run(build, wanted)
    for (name, case), reason in entries.items():
        if outputs.get(name) is not None:
            print(f"known: {name} {case}: {reason}")
    found = complaints(outputs, entries, releases.changed_results())
    print(*found, f"{len(outputs)} of {len(wanted)} tests of {releases.NAMES[-1]} have run; {len(found)} complaints", sep="\n")
    return 1 if found or not outputs else 0


if __name__ == "__main__":
    sys.exit(main())
