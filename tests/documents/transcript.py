"""Reads the console blocks of the manual, in which each command follows `$ ` and is followed by its output."""

import re

NUMBER = r"\d+"


def steps(block: str) -> list:
    """Returns each command with a pattern for its output."""
    return [(command, pattern(output)) for command, output in re.findall(r"(?m)^\$ (.*)\n((?:(?!\$ ).*\n)*)", block)]


def pattern(output: str) -> str:
    """Returns a regular expression that finds these lines. `...` stands for any text; numbers and the widths of columns may differ."""
    lines = []
    for line in output.splitlines():
        parts = [re.sub(NUMBER, lambda _: NUMBER, " +".join(map(re.escape, part.split()))) for part in line.split("...")]
        lines.append(r"(?:.*\n)*?" if line == "..." else f" *{'.*'.join(parts)} *\n")
    return "(?m)^" + "".join(lines)
