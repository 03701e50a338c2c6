"""What the manual of the last release shows, and this build does not accept any more. Empty the table after each release."""

import re
from dataclasses import dataclass


@dataclass(frozen=True)
class Departure:
    """A change that breaks several places has an entry for each."""

    row: str  # words of its row under "Breaking changes" in the release notes
    page: str = ""  # the page or C++ example that needs the upgrade step
    old: str = ""  # text in the commands of that page, as the release has it; every occurrence is replaced
    new: str = ""  # the same text after the step
    facts: str = ""  # instead of a page: a pattern for the facts that interface_test.py reports as lost


DEPARTURES: list[Departure] = [
    Departure("`kvctl lease run --exclusive`", facts=r"^option kvctl lease run --exclusive$"),
    Departure("`kvctl cluster status`", facts=r"^(exit|option) kvctl cluster status -"),
]


def without_upgrade_step(departures: list[Departure], release_notes: str) -> list[Departure]:
    """Returns those that no row of the release notes names together with something to do."""
    section = re.search(r"(?ms)^#+ Breaking changes\n(.*?)(?=^#|\Z)", release_notes)
    lines = re.findall(r"(?m)^\|.*", section[1] if section else "")[2:]
    rows = [line for line in lines if re.split(r"(?<!\\)\|", line)[3].strip()]
    return [one for one in departures if not one.row or not any(one.row in row for row in rows)]
