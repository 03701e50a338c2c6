#!/usr/bin/env python3
"""Rewrites the generated parts of the man pages of kvd, kvctl, kvsnap and kvwal.

usage: man_pages.py BIN_DIRECTORY

A generated part stands between the comment lines "BEGIN GENERATED name" and "END GENERATED", and the rest of a page is
written by hand. Commands, options and exit codes come from the help that the programs in BIN_DIRECTORY print. Two lists come
from the source code, because no program prints them in full: the metrics, and the options of etcd that kvd does not implement.
"""

import re
import subprocess
import sys
import textwrap
from collections.abc import Callable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PAGES = {"kvd": "man/kvd.8", "kvctl": "man/kvctl.1", "kvsnap": "man/kvsnap.1", "kvwal": "man/kvwal.1"}
PART = re.compile(r'^(\.\\" BEGIN GENERATED (\S+)\n).*?^(\.\\" END GENERATED\n)', re.MULTILINE | re.DOTALL)
ESCAPES = str.maketrans({"\\": r"\e", "'": r"\(aq", "`": r"\(ga", '"': r"\(dq", "~": r"\(ti", "^": r"\(ha"})
# The help of kvd names no values, so the page derives the name from the end of the option's name.
SERVER_VALUES = {"file": "FILE", "dir": "DIR", "urls": "URLS", "bytes": "BYTES"}


def literal(text: str) -> str:
    """Escapes text that a reader may copy."""
    return re.sub(r"^\.", r"\\&.", text.translate(ESCAPES).replace("-", r"\-"))


def bold(found: re.Match[str]) -> str:
    return rf"\fB\%{literal(found[0])}\fP"


def prose(text: str) -> list[str]:
    """Formats a paragraph as roff wants it, with each sentence on a new line. Options are bold, and neither they nor
    paths and variables are hyphenated."""
    sentences = re.split(r"(?<=\.) (?=[A-Z]|--|kv|etcd)", " ".join(text.split()))
    lines = [line for sentence in sentences for line in textwrap.wrap(sentence, 120, break_on_hyphens=False)]
    escaped = [re.sub(r"^\.", r"\\&.", line.translate(ESCAPES)) for line in lines]
    escaped = [re.sub(r"(?<!\S)(?=\S*[/_])", r"\\%", line) for line in escaped]
    return [re.sub(r"(?<![\w%-])--[\w-]*", bold, line) for line in escaped]


def display(block: str) -> list[str]:
    return [".Bd -literal -offset 2n", *map(literal, textwrap.dedent(block).splitlines()), ".Ed"]


def tagged(items: list[list[str]], form: str = "Ds") -> list[str]:
    """Formats a list, each of whose items is a list of lines."""
    return [f".Bl -tag -width {form}", *(line for item in items for line in item), ".El"]


def columns(block: str) -> list[list[str]]:
    """Splits the lines of a list in the help into their name and their description."""
    return [re.split(r"  +", line.strip(), maxsplit=1) for line in block.splitlines()]


def definitions(block: str) -> list[str]:
    """Formats a list in the description of a command. An item begins with a number, or with a term and two spaces."""
    items = [re.split(r"(?<=^\d\.) |  +", item.strip(), maxsplit=1) for item in re.split(r"\n(?=  \S)", block)]
    return tagged([[f".It Li {literal(term)}", *prose(text)] for term, text in items], "Ds -compact")


def sections(help_text: str) -> dict[str, str]:
    """Returns the indented blocks of a help text by their titles."""
    return dict(re.findall(r"^(\S.*?):?\n((?:  .*\n)+)", help_text, re.MULTILINE))


def option_tag(heading: str) -> str:
    """Formats a heading such as "-w, --write-out FORMAT"."""
    *letter, rest = heading.split(", ")
    name, _, value = rest.partition(" ")
    return ".It " + " , ".join(f"Fl {flag[1:]}" for flag in (*letter, name)) + (f" Ar {literal(value)}" if value else "")


def options(block: str, form: str = "Ds") -> list[str]:
    """Formats a list of options. An alias takes the value of its option, even if the help does not show it."""
    listed = columns(block)
    values = {f"the same as {name}": value for heading, _ in listed for name, _, value in [heading.split(", ")[-1].partition(" ")]}
    items = []
    for heading, text in listed:
        complete = heading if " " in heading else f"{heading} {values.get(text, '')}".strip()
        items.append([option_tag(complete), *prose(re.sub(r"(\(0: [^)]*\)) \(default: 0\)$", r"\1", text))])
    return tagged(items, form)


def server_option(line: str, note: str) -> list[str]:
    name, text = columns(line)[0]
    is_switch = name in ("--help", "--version") or text.endswith(("[true]", "[false]"))
    heading = name if is_switch else f"{name} {SERVER_VALUES.get(name.rpartition('-')[2], 'VALUE')}"
    return [option_tag(heading), *prose(re.sub(r"\[(.*)\]$", r"(default: \1)", text)), *([".br", *prose(note)] if note else [])]


def etcd_options(kind: str) -> list[str]:
    """The names in the rows of kvd's table that are `ignored` or `rejected`, without those of very old versions of etcd."""
    table = (ROOT / "tools/kvd/options.cc").read_text().partition("kObsoleteOptions")[0]
    return re.findall(rf'^    {kind}\("([^"]+)"', table, re.MULTILINE)


def names(listed: list[str]) -> list[str]:
    return [f".Fl -{name} {'.' if name == listed[-1] else ','}" for name in listed]


def metrics() -> list[tuple[str, str, str]]:
    """Returns the name, the type and the HELP text of each metric that etcd lacks."""
    source = (ROOT / "libkv/api/metrics.cc").read_text()
    found = re.findall(r'page\.(\w+)\(\s*"(kvd_\w+)",\s*((?:"[^"]*"\s*)+)', source)
    if missed := set(re.findall(r'"(kvd_\w+)"', source)) - {name for _, name, _ in found}:
        raise ValueError(f"libkv/api/metrics.cc: the HELP text must be a literal after the name of {sorted(missed)}")
    return sorted((name, kind, "".join(re.findall(r'"([^"]*)"', text))) for kind, name, text in found)


class Program:
    """Formats the parts of one page. Each function of `parts` returns lines of roff."""

    def __init__(self, path: Path):
        self.path = path
        self.overview = self.help()
        self.first_command_with: dict[str, str] = {}
        self.parts: dict[str, Callable[[], list[str]]] = {
            "commands": self.commands,
            "options": lambda: options(sections(self.overview)["Options"]),
            "exit-codes": self.exit_codes,
            "server-commands": lambda: tagged([self.command(name) for name in self.server_commands()]),
            "server-options": self.server_options,
            "ignored-options": lambda: names(etcd_options("ignored")),
            "rejected-options": lambda: names(etcd_options("rejected")),
            "metrics": lambda: tagged([[f".It Li {name} Pq {kind}", *prose(text)] for name, kind, text in metrics()]),
        }

    def help(self, command: str = "") -> str:
        return subprocess.run([self.path, *command.split(), "--help"], stdout=subprocess.PIPE, text=True, check=True).stdout

    def command(self, name: str) -> list[str]:
        """Formats the help of a command. Its last paragraph, which refers to the overview, is left out, and the long
        description of an argument that several commands share is given only once."""
        summary, usage, *blocks, _ = self.help(name).split("\n\n")
        arguments = usage.partition(f"{self.path.name} {name}")[2].strip()
        breakable = literal(arguments).replace("|", r"|\:")
        lines = [f".It Cm {name}" + (f" Ar {breakable}" if arguments else ""), *prose(summary)]
        for block in blocks:
            title, _, body = block.partition("\n")
            if title == "Options:":
                lines += [".Pp", *options(body, "Ds -compact")]
            elif title == "Examples:":
                lines += [] if body.strip() == f"{self.path.name} {name}" else display(body)
            elif (argument := re.match(r"SNAPSHOT|BACKUPS", block)) and (first := self.first_command_with.setdefault(block, name)) != name:
                lines += [".Pp", f"{argument[0]} is as for", f".Cm {first} ."]
            else:
                lines += [".Pp", *(definitions(block) if block.startswith(" ") else prose(block))]
        return lines

    def commands(self) -> list[str]:
        lines = []
        for title, block in sections(self.overview).items():
            if title not in ("Usage", "Options", "Exit codes"):
                lines += [] if title == "Commands" else [f".Ss {title}"]
                lines += tagged([self.command(name) for name, _ in columns(block)])
        return lines

    def exit_codes(self) -> list[str]:
        return tagged([[f".It {code}", *prose(text)] for code, text in columns(sections(self.overview)["Exit codes"])], "124 -compact")

    def server_commands(self) -> list[str]:
        return re.findall(r"^ +kvd ([a-z]+(?: [a-z]+)?) ", self.overview.partition("\n\n")[0], re.MULTILINE)

    def server_options(self) -> list[str]:
        """In the help of kvd, notes are indented further than the options, and follow the option or the title that they explain."""
        lines = []
        for title, block in sections(self.overview).items():
            if listed := re.findall(r"^(  --.*)\n((?:   .*\n)*)", block, re.MULTILINE):
                introduction = block[:block.index(listed[0][0])]
                lines += [f".Ss {title}", *prose(introduction), *tagged([server_option(*item) for item in listed])]
        return lines


def updated_page(path: Path) -> str:
    """Returns the text that the page of the program at `path` should have."""
    program = Program(path)
    return PART.sub(lambda part: part[1] + "\n".join(program.parts[part[2]]()) + "\n" + part[3], (ROOT / PAGES[path.name]).read_text())


def main() -> None:
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    for name, page in PAGES.items():
        text = updated_page(Path(sys.argv[1]).resolve() / name)
        if text != (ROOT / page).read_text():
            (ROOT / page).write_text(text)
            print(f"updated {page}")


if __name__ == "__main__":
    main()
