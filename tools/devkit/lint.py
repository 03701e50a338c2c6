#!/usr/bin/env python3
"""Runs clang-tidy, ruff, shellcheck and go vet on all files that tests/tidy/unlinted does not list, and mypy on those that are no tests.

usage: lint.py BUILD [FILE...]
BUILD is a build directory in which the headers of the API have been generated.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
UNLINTED = "tests/tidy/unlinted"
FOLDERS = (".ci", "libraft", "libkv", "tools", "tests")
CLANG_TIDY = "clang-tidy-22"
GO_MODULE = Path("tests/twin/clients/go")
GO_OF_SUITES = Path("tests/suites/go")  # these files only compile within others' packages, where suites.sh vets them
GO_OF_PEERS = Path("tests/bench/peers")  # their modules are fetched on demand, by tests/bench/libraries.py, which also vets them
Command = list[str]
Check = Callable[[], bool]


def language(path: Path) -> str:
    """Returns the suffix of a file, or for a script without one, the suffix of its language."""
    first = b"" if path.suffix else path.read_bytes().partition(b"\n")[0]
    if first.startswith(b"#!"):
        return ".py" if b"python" in first else ".sh"
    return path.suffix


def exempt() -> set[Path]:
    lines = [line.split() for line in Path(UNLINTED).read_text(encoding="utf-8").splitlines() if not line.startswith("#")]
    return {Path(folder, name) for folder, *names in lines for name in names}


def passes(command: Command) -> bool:
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        print(done.stdout, flush=True)
    return done.returncode == 0


def groups(sources: list[str]) -> list[list[str]]:
    """Returns the sources of each top folder together, and those of the unit tests, and each program alone. The largest come first."""
    found: dict[tuple[str, ...], list[str]] = {}
    for source in sources:
        parts = Path(source).parts
        is_program = "\nint main(" in Path(source).read_text(encoding="utf-8")
        found.setdefault(parts if is_program else parts[: 2 if parts[1:2] == ("unit",) else 1], []).append(source)
    return sorted(found.values(), key=len, reverse=True)


def pass_together(command: Callable[[str], Command], sources: list[str]) -> bool:
    """Most of clang-tidy's time goes to the same headers, so it reads the sources as one file. If that fails, because of a finding or
    of names that clash, it reads each half."""
    if len(sources) == 1:
        return passes(command(sources[0]))
    with tempfile.NamedTemporaryFile("w", suffix=".cc", encoding="utf-8") as joined:
        joined.writelines(Path(source).read_text(encoding="utf-8") for source in sources)
        joined.flush()
        if subprocess.run(command(joined.name), capture_output=True, check=False).returncode == 0:
            return True
    half = len(sources) // 2
    is_clean = pass_together(command, sources[:half]) & pass_together(command, sources[half:])
    if is_clean:
        print(f"note: names clash among the sources from {sources[0]} to {sources[-1]}, so they were read twice", flush=True)
    return is_clean


def clang_tidy(sources: list[str], headers: list[str], build: Path, scratch: Path) -> list[Check]:
    """Reports nothing in other headers than these. The build has no command for a single source, hence the options here."""
    if headers:
        together = scratch / "headers.cc"
        together.write_text("".join(f'#include "{header}"\n' for header in headers), encoding="utf-8")
        sources = [str(together), *sources]
    options = ["-std=c++23", "-w", f"-I{ROOT}", f"-isystem{build}/proto", f"-isystem{ROOT}/build/deps/usr/include"]
    libgcc = subprocess.check_output([os.environ.get("CXX", "c++"), "-print-libgcc-file-name"], text=True)
    options += [f"--gcc-install-dir={Path(libgcc).parent}", '-DKVD_SOURCE_DIR="."', '-DKVD_TLS_LIBRARY="libraft.so"']
    only = f"--header-filter=/({'|'.join(map(re.escape, headers)) or 'none'})$"

    def command(source: str) -> Command:
        return [CLANG_TIDY, "--quiet", "--config-file=.clang-tidy", only, source, "--", *options]

    return [partial(pass_together, command, group) for group in groups(sources)]


def go_vet(sources: list[Path]) -> list[Check]:
    """Each folder is one program. One that belongs to no module is checked in a module that has etcd's client."""
    elsewhere = {GO_OF_SUITES, *GO_OF_PEERS.iterdir()}
    folders = sorted({source.parent for source in sources} - elsewhere) if shutil.which("go") else []
    modules = [next((one for one in (folder, *folder.parents) if (one / "go.mod").exists()), GO_MODULE) for folder in folders]
    return [partial(passes, ["go", "-C", str(module), "vet", *map(str, (ROOT / folder).glob("*.go"))])
            for folder, module in zip(folders, modules, strict=True)]


def checks_of(files: list[Path], build: Path, scratch: Path) -> list[Check]:
    sources, headers, python, shell = ([str(f) for f in files if language(f) == kind] for kind in (".cc", ".h", ".py", ".sh"))
    typed = [name for name in python if not name.startswith("tests/")]
    linters = (
        ([sys.executable, "-m", "ruff", "check", "--no-cache", "--config=.ruff.toml"], python),
        (["shellcheck", "--external-sources"], shell),
        ([sys.executable, "-m", "mypy", "--strict", "--follow-imports=silent", "--cache-dir=/dev/null"], typed),
    )
    return [*clang_tidy(sources, headers, build, scratch), *go_vet([file for file in files if file.suffix == ".go"]),
            *(partial(passes, linter + names) for linter, names in linters if names)]


def main(build: Path, *named: Path) -> int:
    os.chdir(ROOT)
    files = [Path(os.path.relpath(path)) for path in named]
    if not files:
        found = {path for folder in FOLDERS for path in Path(folder).rglob("*") if path.is_file()}
        if gone := sorted(exempt() - found):
            print(f"{UNLINTED} lists files that were moved or deleted:", *gone)
            return 1
        files = sorted(found - exempt())
    with tempfile.TemporaryDirectory() as scratch, ThreadPoolExecutor(os.cpu_count()) as pool:
        running = [pool.submit(check) for check in checks_of(files, build, Path(scratch))]
        results = [check.result() for check in running]
    print(f"{results.count(False)} of {len(results)} runs of linters have findings")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main(*(Path(word).resolve() for word in sys.argv[1:])) if sys.argv[1:] else __doc__)
