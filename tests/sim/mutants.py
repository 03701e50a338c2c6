#!/usr/bin/env python3
"""Shows that the simulator finds bugs (tests/sim/README.md#mutants): builds a copy of the sources in build/mutants, which
contains the chosen bugs of mutants.txt. Then enables one after the other, and runs seeds until one fails, or the scenario that
mutants.txt names."""

import argparse
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TABLE = "tests/sim/mutants.txt"
COPY = ROOT / "build/mutants"
HEADER = """#pragma once
#include <cstdlib>
#include <string_view>
/// Whether the environment variable KVD_MUTANT names this mutant.
inline bool is_mutant(std::string_view name) {
  static const char* const active = std::getenv("KVD_MUTANT");
  return active != nullptr && name == active;
}
"""


def read_table() -> tuple:
    """Returns {name: bug}, a list of [name, file, code, replacement], and {name: scenario}."""
    bugs, changes, scenarios, name = {}, [], {}, ""
    for line in (ROOT / TABLE).read_text(encoding="utf-8").splitlines():
        if line.startswith("- "):
            changes[-1][2] += line[2:] + " "
        elif line.startswith("+ "):
            changes[-1][3] += line[2:] + " "
        elif line.startswith("scenario "):
            scenarios[name] = line.removeprefix("scenario ")
        elif ": " in line and not line.startswith("#"):
            name, bug = line.split(": ", 1)
            bugs[name] = bug
        elif line and not line.startswith("#"):
            changes.append([name, line, "", ""])
    return bugs, changes, scenarios


def find(code: str, source: str) -> list:
    """Returns where the code occurs, as pairs of positions. Spaces and line breaks do not matter."""
    pattern = r"\s*".join(re.escape(token) for token in re.findall(r"\w+|\S", code))
    return [found.span() for found in re.finditer(rf"(?<!\w){pattern}(?!\w)", source)]


def check() -> list:
    """Returns an error for each code in the table that does not occur exactly once in its file."""
    errors = []
    for name, file, code, _ in read_table()[1]:
        count = len(find(code, (ROOT / file).read_text(encoding="utf-8"))) if (ROOT / file).is_file() else 0
        if count != 1:
            errors.append(f"{TABLE}: {name}: this code occurs {count} times in {file}, but must occur once. If the file was "
                          f"changed, copy the new code to the table, and adapt the lines with +: {code}")
    return errors


def mutate(source: str, changes: list) -> str:
    """Returns the source with a condition at each place of a change, which selects the code or one of its replacements."""
    places = {}
    for name, _, code, replacement in changes:
        places.setdefault(find(code, source)[0], []).append((name, replacement))
    for (start, end), here in sorted(places.items(), reverse=True):
        code = source[start:end]
        if code.endswith((";", "}")):
            chosen = "".join(f'if (is_mutant("{name}")) {{ {new}}} else ' for name, new in here)
            code = f"{{ {chosen}{{ {code} }} }}"
        else:
            chosen = "".join(f'is_mutant("{name}") ? ({new}) : ' for name, new in here)
            code = f"({chosen}({code}))"
        source = source[:start] + code + source[end:]
    return f'#include "mutant.h"\n#line 1\n{source}'


def write(path: Path, content: bytes) -> None:
    """Does not touch a file that has this content already, so that only changed sources are compiled."""
    if not path.is_file() or path.read_bytes() != content:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)


def program_of(scenario: str) -> str:
    programs = {"": "sim", "Backups": "sim_backups_test", "MixedParts": "sim_directory_test", "All/Procedures": "sim_directory_test",
                "SimulatedNodes": "sim_nodes_test",
                "RestoredMembers": "sim_directory_test"}
    return programs.get(scenario.partition(".")[0], "sim_scenarios_test")


def build(names: list) -> None:
    files = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
                           cwd=ROOT, capture_output=True, text=True, check=True).stdout.split("\0")
    _, changes, scenarios = read_table()
    write(COPY / "mutant.h", HEADER.encode())
    for file in filter(lambda name: (ROOT / name).is_file(), files):
        content = (ROOT / file).read_bytes()
        here = [change for change in changes if change[1] == file and change[0] in names]
        write(COPY / file, mutate(content.decode(), here).encode() if here else content)
        shutil.copymode(ROOT / file, COPY / file)
    programs = {program_of(scenarios.get(name, "")) for name in names}
    subprocess.run([str(COPY / "tools/dev"), "build", "release", *programs], stdout=sys.stderr, check=True)


def run(program: str, mutant: str, *options: str) -> str:
    return subprocess.run([COPY / "build/release/bin" / program, *options], env={**os.environ, "KVD_MUTANT": mutant},
                          capture_output=True, text=True, errors="replace", check=False).stdout


def find_failure(mutant: str, scenario: str, arguments: argparse.Namespace) -> str:
    """Returns the seed or the scenario that fails with this mutant; empty if there is none."""
    if scenario:
        output = run(program_of(scenario), mutant, f"--gtest_filter={scenario}", "--gtest_throw_on_failure")
        return "scenario" if "[ RUN " in output and "[  PASSED  ] 1 test" not in output else ""
    last = COPY / "last-seeds" / mutant
    attempts = [("--from", last.read_text(), "--seeds", "1")] if last.is_file() else []
    for seeds in [*attempts, ("--seeds", arguments.seeds)]:
        output = run("sim", mutant, *seeds, "--jobs", arguments.jobs)
        if failed := re.search(r"^FAILED: seed (\d+)", output, re.MULTILINE):
            if "\npassed: " not in run("sim", "", "--seed", failed[1]):
                sys.exit(f"seed {failed[1]} also fails without a mutant; see: tools/dev sim --seed {failed[1]}")
            write(last, failed[1].encode())
            return f"seed {failed[1]}"
    return ""


def main() -> int:
    bugs, _, scenarios = read_table()
    parser = argparse.ArgumentParser(prog="tools/dev sim --mutants", description=__doc__)
    parser.add_argument("names", metavar="NAME", nargs="*", help="a mutant (default: all)")
    parser.add_argument("--seeds", default="2000", help="run at most so many seeds for each mutant (default: 2000)")
    parser.add_argument("--jobs", default=str(os.cpu_count()), help="worker processes (default: the number of cores)")
    arguments = parser.parse_args()
    if unknown := set(arguments.names) - set(bugs):
        parser.error(f"{TABLE} does not contain {', '.join(unknown)}")
    if errors := check():
        sys.exit("\n".join(errors))
    build(arguments.names or list(bugs))
    missed = 0
    for name in arguments.names or bugs:
        failure = find_failure(name, scenarios.get(name, ""), arguments)
        missed += not failure
        print(f"{name:32} {failure or 'NOT FOUND':10} {bugs[name]}", flush=True)
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
