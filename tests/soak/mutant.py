#!/usr/bin/env python3
"""Shows that each seed of CI notices a lost write: runs them against a broken copy of kvd, which it builds in build/soak-mutant.

The copy acknowledges one put in 30 without storing it. All members drop the same ones, so only the clients' record can show the loss.
Other options are passed to `tools/dev soak`.
"""

import argparse
import re
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
COPY = ROOT / "build/soak-mutant"
FILE = "libkv/machine/apply/apply_kv.cc"
CODE = b"  return put_step(store, std::move(op), results);\n"
BUG = b"  if (std::hash<std::string>()(op.value) % 30 == 0) return PutResult();\n"


def seeds_of_ci() -> tuple:
    """Returns the main seeds, and the seconds of each."""
    seeds, seconds = re.search(r"--seed ([\d ]+) --seconds (\d+)", (ROOT / "tests/soak/CMakeLists.txt").read_text()).groups()
    return list(map(int, seeds.split())), int(seconds)


def left_out_in_ci() -> list:
    return re.search(r"--without ([^)]+)", (ROOT / "tests/soak/CMakeLists.txt").read_text())[1].split()


def broken_source() -> bytes:
    source = (ROOT / FILE).read_bytes()
    if source.count(CODE) != 1:
        raise ValueError(f"{CODE} must occur once in {FILE}; adapt tests/soak/mutant.py")
    return source.replace(CODE, BUG + CODE)


def build() -> None:
    names = subprocess.check_output(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=ROOT, text=True)
    for name in (name for name in names.split("\0") if (ROOT / name).is_file()):
        target, content = COPY / name, broken_source() if name == FILE else (ROOT / name).read_bytes()
        if not target.exists() or target.read_bytes() != content:  # the others need not be compiled again
            target.parent.mkdir(parents=True, exist_ok=True)
            target.write_bytes(content)
            shutil.copymode(ROOT / name, target)
    if not (COPY / "build").exists() and (ROOT / "build/deps").exists():
        (COPY / "build").mkdir()
        (COPY / "build/deps").symlink_to(ROOT / "build/deps")
    subprocess.run([COPY / "tools/dev", "build"], check=True)


def main() -> int:
    _, options = argparse.ArgumentParser(description=__doc__).parse_known_args()
    seeds, seconds = seeds_of_ci()
    build()
    return subprocess.call([ROOT / "tools/dev", "soak", "--bin", COPY / "build/release/bin", "--seed", *map(str, seeds),
                            "--seconds", str(seconds), "--without", *left_out_in_ci(), "--keep-going", "--expect", "lost", *options])


if __name__ == "__main__":
    sys.exit(main())
