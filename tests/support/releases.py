"""The released builds, and what the manual says has changed since."""

import testenv

COMMITS = (testenv.ROOT / "tests/compatibility/releases/commits").read_text().split()  # from the oldest
NAMES = [commit[:7] for commit in COMMITS]


def changed_results():
    """Returns the text of the tables of all changes that a program can notice: those of this release, and of the earlier ones."""
    pages = [(testenv.ROOT / "man/guides" / name).read_text() for name in ("release-notes.md", "upgrading.md")]
    return "\n".join(line for page in pages for line in page.splitlines() if line.startswith("|"))
