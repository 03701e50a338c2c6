"""The files of the repository, and the exceptions from the rules."""

import re
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
ALLOW = Path(__file__).resolve().parent / "allow"
INCLUDE = re.compile(r'^\s*#\s*include\s+([<"])([^>"]+)[>"]', re.MULTILINE)


def tracked() -> list:
    """Returns the paths of all files under version control, or of all files if this is not a git repository."""
    try:
        listed = subprocess.run(
            ["git", "-c", "safe.directory=*", "-C", str(ROOT), "--git-dir=.git", "ls-files", "--cached"],
            capture_output=True, text=True, check=True,
        ).stdout.split("\n")
    except (OSError, subprocess.CalledProcessError):
        listed = [str(p.relative_to(ROOT)) for top in ROOT.iterdir() if top.name not in ("build", ".git")
                  for p in (top, *top.rglob("*")) if "__pycache__" not in p.parts]
    return [path for path in listed if path and (ROOT / path).is_file()]


def text(path: str) -> str:
    return (ROOT / path).read_text(encoding="utf-8", errors="replace")


def is_cpp(path: str) -> bool:
    return path.endswith((".h", ".cc"))


def without_comments(source: str) -> str:
    """Removes comments and the content of strings. The numbers of lines do not change."""
    def blank(match: re.Match) -> str:
        found = match.group(0)
        return '""' if found.startswith('"') else "\n" * found.count("\n")

    return re.sub(r'//[^\n]*|/\*.*?\*/|"(?:\\.|[^"\\\n])*"', blank, source, flags=re.DOTALL)


class Exceptions:
    """The exceptions in tests/tidy/allow: `rule path reason`. An exception that is not used is an error."""

    def __init__(self):
        self.rules = {}
        self.used = set()
        for number, line in enumerate(ALLOW.read_text(encoding="utf-8").splitlines(), 1):
            if not line or line.startswith("#"):
                continue
            words = line.split(None, 2)
            if len(words) < 3:
                raise SystemExit(f"tests/tidy/allow line {number}: rule, path and reason are needed")
            self.rules[(words[0], words[1])] = number

    def permits(self, rule: str, path: str) -> bool:
        if (rule, path) not in self.rules:
            return False
        self.used.add((rule, path))
        return True

    def unused(self) -> list:
        return [
            f"tests/tidy/allow:{number}: is no longer needed: {rule} {path}"
            for (rule, path), number in self.rules.items()
            if (rule, path) not in self.used
        ]
