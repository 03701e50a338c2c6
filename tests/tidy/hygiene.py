"""Checks names, leftovers of editing, sources that are not built, and man pages."""

import re
import shutil
import subprocess

from tree import ROOT, is_cpp, text, without_comments

TOP = {
    "CMakeLists.txt", "CMakePresets.json", "LICENSE", "README.md", "libraft", "libkv", "tools", "tests", "man",
    ".ci", ".github", ".clang-format", ".clang-tidy", ".gitignore", ".python-version", ".ruff.toml",
}
SNAKE = re.compile(r"^[a-z][a-z0-9_]*$")
LEFTOVER = re.compile(r"\b(?:TO" r"DO|FIX" r"ME|XX" r"X|HA" r"CK)\b|^#if 0|^<{7} |^>{7} ", re.MULTILINE)
OWNERSHIP = re.compile(r"(?<![\w.])new\s+[\w:(]|(?<![\w.=])\s*\bdelete\s+\w|\bdelete\[\]")
RESULT = re.compile(r"std::expected<[^;{}]*,\s*(?:raft::)?Error>")
THREAD = re.compile(r"std::(?:async|j?thread(?: \w+)?)[({](?![)}])|std::thread \w+;|\bthread_\(\[")
UNREADABLE = re.compile(r"\b(?:list|list_if_exists|pending_procedure|etcd_log_files|files(?:\(\))?\.read)\([^;]*?\)\.value_or\(")
SLEEP = re.compile(r"\bsleep_(?:for|until)\s*\(|\busleep\s*\(|(?<![\w.])sleep\s*\(")


def check_top(paths: list) -> list:
    return sorted({f"{p.split('/')[0]}: does not belong at the top" for p in paths if p.split("/")[0] not in TOP})


def check_names(paths: list) -> list:
    errors = []
    for path in paths:
        *directories, name = path.split("/")
        stem, _, extension = name.partition(".")
        if extension in ("h", "cc", "py", "proto", "sh") and not SNAKE.match(stem):
            errors.append(f"{path}: files are named in snake_case")
        for directory in directories:
            if not SNAKE.match(directory) and not directory.startswith("."):
                errors.append(f"{path}: folders are named in snake_case")
    return errors


def check_unused_files(paths: list) -> list:
    """Every source must be listed in the CMakeLists.txt of its folder, or found by a GLOB. Otherwise it is not built."""
    errors = []
    for path in paths:
        folder, _, name = path.rpartition("/")
        if path.endswith((".cc", ".proto")):
            if not (ROOT / folder / "CMakeLists.txt").is_file():  # a subfolder of a module
                folder = folder.rpartition("/")[0]
                name = path.removeprefix(folder + "/")
            cmake = ROOT / folder / "CMakeLists.txt"
            if not cmake.is_file() or not re.search(rf"(?<![\w/]){re.escape(name)}(?!\w)|GLOB", cmake.read_text()):
                errors.append(f"{path}: is in no CMakeLists.txt")
    for path in paths:
        if path.endswith("_test.py") and path.startswith("tests/"):
            folder, _, name = path.rpartition("/")
            if name not in (ROOT / folder / "CMakeLists.txt").read_text():
                errors.append(f"{path}: is a test that ctest does not know")
    included = {i for p in paths if is_cpp(p) for i in re.findall(r'#include "([^"]+)"', text(p))}
    errors += [f"{p}: no file includes it" for p in paths if p.endswith(".h") and p not in included]
    return errors


def check_sources(paths: list, allowed) -> list:
    errors = []

    def report(rule: str, path: str, why: str) -> None:
        if not allowed.permits(rule, path):
            errors.append(f"{path}: {why}")

    for path in paths:
        if path.endswith((".h", ".cc", ".py", ".sh", ".txt", ".md", ".proto")) or path == "tools/dev":
            source = text(path)
            for found in sorted(set(LEFTOVER.findall(source))):
                report("leftover", path, f"has a leftover: {found}")
            if re.search(r"[ \t]+$", source, re.MULTILINE) and not path.endswith(".md"):
                report("space", path, "has spaces at the end of a line")
            if source and not source.endswith("\n"):
                report("space", path, "does not end with a newline")
        if not is_cpp(path):
            continue
        code = without_comments(text(path))
        if path.endswith(".h") and not text(path).startswith("//"):
            report("purpose", path, "does not begin with a comment that says what it is for")
        if path.endswith(".h") and "#pragma once" not in code:
            report("once", path, "lacks #pragma once")
        if RESULT.search(code) and path != "libraft/base/result.h":
            report("result", path, "spells out std::expected<T, Error>; it is Result<T>, from libraft/base/result.h")
        if OWNERSHIP.search(re.sub(r"=\s*delete\b", "", code)):
            report("ownership", path, "uses new or delete")
        if "GetSnapshot(" in code and not path.startswith("tests/"):
            report("snapshot", path, "takes a snapshot of LevelDB, with which deleted rows come back (libraft/disk/README.md#f5)")
        if THREAD.search(code) and path.startswith(("libraft/", "libkv/")) and "/example/" not in path and path != "libraft/base/thread.cc":
            report("thread", path, "throws if it gets no thread; use start_thread(), from libraft/base/thread.h")
        if UNREADABLE.search(code) and path.startswith(("libraft/", "libkv/")):
            report("unreadable", path, "takes what cannot be read for empty; return the error")
        if SLEEP.search(code) and path.startswith(("tests/unit/", "tests/support/")):
            report("sleep", path, "sleeps; tests wait for conditions")
    return errors


def check_manual(paths: list) -> list:
    mandoc = shutil.which("mandoc")
    if mandoc is None:
        return ["mandoc is not installed (Debian package mandoc)"]
    errors = []
    for page in [p for p in paths if p.startswith("man/") and not p.startswith("man/guides/") and not p.endswith(".md")]:
        done = subprocess.run([mandoc, "-Tlint", "-Wwarning", str(ROOT / page)], capture_output=True, text=True)
        if done.returncode or done.stdout:
            errors.append(f"{page}: mandoc says {done.stdout.strip()}")
    return errors


def check(paths: list, allowed) -> list:
    return (check_top(paths) + check_names(paths) + check_unused_files(paths) + check_sources(paths, allowed)
            + check_manual(paths))
