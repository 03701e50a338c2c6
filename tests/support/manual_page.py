"""Finds commands in the Markdown pages of the manual, so that a test runs what the reader is told to run."""

import re

import testenv


class Guide:
    def __init__(self, path: str):
        self.path = path
        self.text = (testenv.MANUAL / path).read_text(encoding="utf-8")

    def blocks(self, language: str) -> str:
        return "".join(re.findall(rf"(?ms)^```{language}\n(.*?)^```", self.text))

    def commands(self) -> list:
        """Returns the commands in all fenced and indented blocks, sorted and without prompts and comments."""
        lines = self.blocks("sh").splitlines() + re.findall(r"(?m)^[#$] (.*)", self.blocks("console"))
        return sorted({re.sub(r" +# .*", "", line) for line in lines + re.findall(r"(?m)^    (\S.*)", self.text)})

    def command(self, beginning: str) -> str:
        """Returns the one command in a block that begins like this."""
        return self._only(self.commands(), beginning)

    def quoted(self, beginning: str) -> str:
        """Returns the one command within a sentence that begins like this."""
        return self._only(re.findall(r"`([^`\n]+)`", self.text), beginning)

    def _only(self, commands: list, beginning: str) -> str:
        found = {one for one in commands if one.startswith(beginning)}
        assert len(found) == 1, f"{self.path} has {len(found)} commands that begin with {beginning!r}: {sorted(found)}"
        return found.pop()
