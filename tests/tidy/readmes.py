"""Checks that the READMEs are correct: the files that they name exist, and they describe every module."""

import re
from pathlib import PurePosixPath

from modules import MODULES
from tree import ROOT, text

NAMED = re.compile(r"`((?:[\w.-]+/)+[\w.{},*-]*)`")
STEP = re.compile(r"^\s*(\d+)\.? ", re.MULTILINE)
STEPS = 13


def expand(name: str) -> list:
    """Returns both names for `core/{a,b}.cc`."""
    found = re.match(r"(.*)\{([^}]*)\}(.*)", name)
    return [f"{found[1]}{part}{found[3]}" for part in found[2].split(",")] if found else [name]


def check_named_files(paths: list) -> list:
    errors = []
    for readme in [p for p in paths if p.endswith("README.md")]:
        here = PurePosixPath(readme).parent
        for name in NAMED.findall(text(readme)):
            for one in expand(name.rstrip("/")):
                if one.partition("/")[0] in ("build", "var", "etc"):
                    continue
                bases = (ROOT, ROOT / here, ROOT / "libraft", ROOT / "libkv")
                if not any(list(base.glob(one)) for base in bases):
                    errors.append(f"{readme}: names {one}, which is not there")
    return errors


def check_write_path(paths: list) -> list:
    """libkv/README.md describes the write path: all steps in order, each with a file."""
    if "libkv/README.md" not in paths:
        return ["libkv/README.md is not there"]
    section = re.search(r"^## [^\n]*write path.*?(?=^## |\Z)", text("libkv/README.md"), re.MULTILINE | re.DOTALL)
    if section is None:
        return ["libkv/README.md: has no section about the write path"]
    steps = [line for line in section[0].splitlines() if re.match(r"\s*\d+[a-z]? ", line)]
    numbers = sorted({int(re.match(r"\s*(\d+)", line)[1]) for line in steps})
    errors = [] if numbers == list(range(1, STEPS + 1)) else [f"libkv/README.md: the write path has the steps {numbers}"]
    for line in steps:
        files = re.findall(r"\b(?:libraft|libkv)/[\w/]+\.(?:cc|h)\b", line)
        if not files:
            errors.append(f"libkv/README.md: this step of the write path names no file: {line.strip()}")
        errors += [f"libkv/README.md: the write path names {name}, which is not there" for name in files
                   if not (ROOT / name).is_file()]
    return errors


def check_modules_described(paths: list) -> list:
    errors = []
    for module in MODULES:
        library, _, name = module.partition("/")
        readme = f"{library}/README.md"
        if readme in paths and not re.search(rf"\b{re.escape(name)}\b", text(readme)):
            errors.append(f"{readme}: does not name {module}")
    return errors


def check(paths: list) -> list:
    return check_named_files(paths) + check_write_path(paths) + check_modules_described(paths)
