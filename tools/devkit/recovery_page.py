#!/usr/bin/env python3
"""Converts man/guides/recovery.md to the man page kvd-recovery(7), with lowdown.

Each version of lowdown writes different roff. So the page counts as outdated only if it shows another text than a fresh
conversion does, and it is left alone otherwise.
"""

import argparse
import datetime
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
GUIDE, PAGE = ROOT / "man/guides/recovery.md", ROOT / "man/kvd-recovery.7"
COMMAND = "tools/dev man"
INSTALLED_GUIDES = "/usr/share/doc/kvd/guides"
# The first line tells man(1) that the page has a table.
HEADER = f"'\\\" t\n.\\\" Generated from man/guides/recovery.md. Edit that file, and run {COMMAND}.\n"
# Without hyphenation and justification, which would disfigure options and paths.
LAYOUT = ".nr HY 0\n.nh\n.ad l\n"
NAME = "kvd-recovery - disaster recovery: what to do when members or data of a kvd cluster are lost"
SEE_ALSO = "kvctl(1), kvsnap(1), kvwal(1), kvd-snapshot(5), kvd-wal(5), kvd(8)"


def as_manual(guide: str) -> str:
    """Returns Markdown with the conventions of a man page. Messages of the programs name its sections in capitals."""
    body = guide.partition("\n")[2]
    body = re.sub(r"(?m)^## (.*)", lambda heading: f"# {heading[1].upper()}", body)
    body = re.sub(r"(?m)^### ", "## ", body)
    body = re.sub(r"\[[^]]+\]\(#([\w-]+)\)", lambda link: link[1].replace("-", " ").upper(), body)
    body = re.sub(r"\[([^]]+)\]\(([\w-]+\.md)(?:#[\w-]+)?\)", rf"\1 ({INSTALLED_GUIDES}/\2)", body)
    return f"# NAME\n\n{NAME}\n\n# DESCRIPTION\n{body}\n# SEE ALSO\n\n{SEE_ALSO}\n"


def tidied(roff: str) -> str:
    """Adapts the output of lowdown to terminals, and to the checks of mandoc."""
    roff = re.sub(r"\\f(?:C|\(CR)", r"\\fB", roff)  # a terminal has no font for code
    # In text, a plain hyphen may be shown as a character that the shell does not know.
    roff = re.sub(r"(?m)^[^.\n].*", lambda line: re.sub(r"(?<!\\)-", r"\\-", line[0]), roff)
    roff = re.sub(r"(?m)^(\.S[HS])\s(.*\n)(?:\.[LP]P\n)?", r"\1 \2", roff)
    return re.sub(r"(?ms)^\.EX\n.*?^\.EE\n", r".RS 4\n\g<0>.RE\n", roff)


def run(text: str, *command: str) -> str:
    return subprocess.run(command, input=text, stdout=subprocess.PIPE, encoding="utf-8", check=True).stdout


def convert(guide: str) -> str:
    roff = run(as_manual(guide), "lowdown", "-Tman", "--out-no-smarty", "--parse-no-autolink")
    return f"{HEADER}.TH KVD-RECOVERY 7 {datetime.date.today()}\n{LAYOUT}{tidied(roff)}"


def text_of(page: str) -> str:
    """Returns what a reader sees, without the footer with its date, and without fonts, spaces, bullets and table rules."""
    shown = re.sub(".\b", "", run(page, "mandoc", "-Tutf8", "-Owidth=1000")).rstrip().rpartition("\n")[0]
    return re.sub(r"[^!-~]", "", shown)


def is_current(page: str, guide: str) -> bool:
    return page.startswith(HEADER) and text_of(page) == text_of(convert(guide))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="change nothing, and fail if the page is outdated")
    check = parser.parse_args().check
    guide = GUIDE.read_text(encoding="utf-8")
    try:
        if is_current(PAGE.read_text(encoding="utf-8"), guide):
            return
        page = convert(guide)
    except FileNotFoundError as error:
        sys.exit(f"{error.filename} is missing; this needs the Debian packages lowdown and mandoc")
    if check:
        sys.exit(f"{PAGE.relative_to(ROOT)} is outdated; run {COMMAND}")
    PAGE.write_text(page, encoding="utf-8")


if __name__ == "__main__":
    main()
