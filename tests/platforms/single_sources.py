#!/usr/bin/env python3
"""Compiles sources one by one, without generating code. A unity build hides a missing include if another source has it."""

import argparse
import json
import os
import re
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def commands_of(build):
    """Returns a command for each source of the project, with the options of its target."""
    commands = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        words, unit = shlex.split(entry["command"]), Path(entry["file"])
        for source in map(Path, re.findall(r'#include "(.*)"', unit.read_text()) if unit.parent.name == "Unity" else [unit]):
            if not source.is_relative_to(build):
                commands[source] = [*words[: words.index("-o")], "-fsyntax-only", source]
    return commands


def latest_first(sources):
    """Orders sources by their last change: uncommitted ones, and then by commit. Without git, by the times of the files."""
    changed = []
    if (ROOT / ".git").exists():
        for question in ("ls-files --others --exclude-standard", "diff --name-only HEAD", "log -200 --name-only --format="):
            changed += subprocess.run(["git", *question.split()], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False).stdout.split()
    by_time = sorted(sources, key=lambda source: -source.stat().st_mtime)
    return [source for source in dict.fromkeys([*(ROOT / name for name in changed), *by_time]) if source in sources]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="a build directory in which the headers of the API have been generated")
    parser.add_argument("sources", type=Path, nargs="*", help="default: all")
    parser.add_argument("--latest", type=int, metavar="N", help="only the N sources that were changed last")
    options = parser.parse_args()
    commands = commands_of(options.build.resolve())
    sources = [source.resolve() for source in options.sources] or latest_first(commands)[: options.latest]
    if unknown := [str(source) for source in sources if source not in commands]:
        parser.error(f"the build does not have {' '.join(unknown)}")

    def compiles(source):
        done = subprocess.run(commands[source], cwd=options.build, stderr=subprocess.PIPE, text=True, check=False)
        print(done.stderr, end="", flush=True)
        return done.returncode == 0

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        results = list(pool.map(compiles, sources))
    print(f"{results.count(True)} of {len(results)} sources compile by themselves")
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
