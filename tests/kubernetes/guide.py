"""The commands of a guide: its blocks of the language sh, by the heading above them."""

import re

import testenv

PART = re.compile(r"^```(\w*)\n(.*?)^```$|^#+ ([^\n]*)$", re.MULTILINE | re.DOTALL)


class Guide:
    def __init__(self, name: str):
        self._blocks, self._used = {}, set()
        heading = ""
        for language, block, title in PART.findall((testenv.MANUAL / "man" / "guides" / name).read_text(encoding="utf-8")):
            heading = title or heading
            if language == "sh":
                self._blocks.setdefault(heading, []).append(block)

    def blocks(self, heading: str) -> list:
        """Callers unpack the list, so a block that is added to the guide fails the test until it is run."""
        self._used.add(heading)
        return self._blocks[heading]

    def unused(self) -> set:
        """Returns the headings whose commands nobody has asked for."""
        return set(self._blocks) - self._used
