"""Runs one exhaustive search with Spin."""

import re
import shutil
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path

MEMORY_MAX_MB = 5000


class SearchError(Exception):
    """The search has neither found a counterexample nor visited all states."""


@dataclass(frozen=True)
class Result:
    states: int
    violated: str | None
    trace: list[str]


def output_of(directory: str, *command: str) -> str:
    done = subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise SearchError(f"{command[0]} has failed:\n{done.stdout}{done.stderr}")
    return done.stdout


def steps_in(replay: str) -> list[str]:
    """Returns what the model has printed. It prints a set of IDs as a bit mask in braces."""
    def ids(mask: re.Match[str]) -> str:
        return "{" + ", ".join(str(bit) for bit in range(8) if int(mask[1]) >> bit & 1) + "}"

    return [re.sub(r"\{(\d+)\}", ids, line) for line in replay.splitlines() if re.match(r"[A-D] ", line)]


def search(model: str, constants: dict[str, int | str], *, optimise: bool) -> Result:
    with tempfile.TemporaryDirectory(prefix="kvd-model-") as directory:
        for source in Path(__file__).parent.glob("*.pml"):
            shutil.copy(source, directory)
        definitions = "".join(f"#define {name} {value}\n" for name, value in constants.items())
        Path(directory, "check.pml").write_text(f'{definitions}#include "{model}.pml"\n')
        output_of(directory, "spin", "-a", "check.pml")
        # All steps use global variables, so partial order reduction would gain nothing.
        output_of(directory, "gcc", "-w", "-O1" if optimise else "-O0", "-DSAFETY", "-DNOREDUCE", "-DNOFAIR",
                  f"-DMEMLIM={MEMORY_MAX_MB}", "-o", "pan", "pan.c")
        report = output_of(directory, "./pan", "-n", "-E", "-m100000", "-w24" if optimise else "-w20")
        states = re.search(r"(\S+) states, stored", report)
        if states and "errors: 0" in report and not re.search("not completed|too small|MEMLIM|out of memory", report):
            return Result(int(float(states[1])), None, [])
        replay = output_of(directory, "./pan", "-S") if Path(directory, "check.pml.trail").exists() else ""
        violated = re.search(r"^violated: (\w+)", replay, re.MULTILINE)
        if not states or not violated:
            raise SearchError("\n".join([report, *steps_in(replay)]))
        return Result(int(float(states[1])), violated[1], steps_in(replay))
