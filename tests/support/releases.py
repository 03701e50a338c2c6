"""The released builds, and what the release notes say has changed since."""

import testenv

COMMITS = (testenv.ROOT / "tests/compatibility/releases/commits").read_text().split()  # from the oldest
NAMES = [commit[:7] for commit in COMMITS]


def changed_results():
    """Returns the text of the table of all changes that a program can notice."""
    notes = (testenv.ROOT / "man/guides/release-notes.md").read_text()
    return "\n".join(line for line in notes.partition("\n## Departures")[2].splitlines() if line.startswith("|"))
