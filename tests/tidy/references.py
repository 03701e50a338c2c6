"""References to documents lead somewhere: `FILE.md` to a file, `FILE.md#heading` to a heading in it, and `HEADING in kvd(8)` to
one in a man page.

FILE.md is a path from the root, a file in the same folder, or any file whose name is unique. Several headings of a document are
written as `FILE.md#one and #two`."""

import posixpath
import re

import mutants
from tree import text

BUGS_OF_OTHERS = "tests/sim/BUGS_OF_OTHERS.md"
CHECKED = (".h", ".cc", ".py", ".sh", ".txt", ".cmake", ".proto", ".in", ".md", ".1", ".5", ".7", ".8", ".service", "dev")
# What may stand between two words of a comment.
GAP = r"(?:\s|(?<=\s)(?://+|#|\*)(?=\s))+"
REFERENCE = re.compile(rf"(?<![\w/.$}}-])((?:[\w.-]+/)*[\w-]+\.md)\b((?:#[\w-]+(?:(?:,|,? and){GAP}#[\w-]+)*)?)")
MANUAL = re.compile(rf"\b([A-Z]+(?:{GAP}[A-Z]+)*){GAP}in{GAP}(?:\.Xr )?(kv[a-z-]+)[ (](\d)")
LINK = re.compile(r"\]\((?!\w+:)([^)#\s]*)(#[^)\s]+)?\)")
HEADING = re.compile(r"^#+ +(.+?) *$", re.MULTILINE)
ANCHOR = re.compile(r'<a id="([^"]+)">')
FENCED = re.compile(r"^```.*?^```", re.MULTILINE | re.DOTALL)

# Citations that a reader cannot look up: a section without its document, numbers of a list that is not named, and documents
# that are not in this repository.
SECTION = re.compile(rf"\b[Ss]ections?{GAP}\d+(?:\.\d+)*|\b[Aa]ppendix{GAP}[A-Z]\b")
SOURCE = re.compile(r"\b(?:Raft|RFC|thesis|paper|Figure|POSIX)\b")
NEARBY = 600
ELSEWHERE = re.compile(rf"\b[Cc]ontract,?{GAP}(?:T?\d|[Ss]ection|[Aa]ppendix)|\bDESIGN\b(?!\.md)|\busers-and-operators\b")
NUMBER = re.compile(r"(?<![\w.#/>*\[-])[BFR]\d{1,3}\b")

TESTS = re.compile(r"\bTEST(?:_F|_P)?\(\s*(\w+),\s*(\w+)\s*\)|\bdef (test_\w+)")
BUG = re.compile(r"^\| <a id=\"b(\d+)\"></a>B(\d+) \|[^|]+\|[^|]+\|([^|]+)\|$", re.MULTILINE)
QUOTED = re.compile(r"`([^`]+)`")


def slug(heading: str) -> str:
    """The anchor that GitHub gives a heading."""
    shown = re.sub(r"\[([^\]]*)\]\([^)]*\)|`", r"\1", heading)
    return re.sub(r"[^\w\- ]", "", shown.lower()).replace(" ", "-")


def anchors(page: str) -> set:
    found = set(ANCHOR.findall(page))
    for heading in HEADING.findall(FENCED.sub("", page)):
        name, number = slug(heading), 1
        while name in found:
            name, number = f"{slug(heading)}-{number}", number + 1
        found.add(name)
    return found


class Documents:
    def __init__(self, paths: list):
        self.files = set(paths)
        self.folders = {path[:at] for path in paths for at in range(len(path)) if path[at] == "/"}
        self.names = {posixpath.basename(path) for path in paths}
        self.anchors = {path: anchors(text(path)) for path in paths if path.endswith(".md")}

    def find(self, name: str, folder: str) -> str | None:
        if name in self.files:
            return name
        beside = posixpath.normpath(posixpath.join(folder, name))
        if beside in self.files:
            return beside
        same = [path for path in self.anchors if posixpath.basename(path) == name]
        return same[0] if len(same) == 1 else None


def check_page(path: str, documents: Documents):
    """Yields (position in the page, what is wrong there)."""
    page, folder = text(path), posixpath.dirname(path)
    for found in REFERENCE.finditer(page):
        target = documents.find(found[1], folder)
        if target is None and path.endswith(".md") and "/" not in found[1] + found[2] and found[1] in documents.names:
            continue  # all files of that name: "each format has a FORMAT.md"
        if target is None:
            yield found.start(), f"{found[1]} is not there, or not the only file of that name"
            continue
        for anchor in re.findall(r"#([\w-]+)", found[2]):
            if anchor not in documents.anchors[target]:
                yield found.start(), f"{target} has no heading #{anchor}"
    for found in MANUAL.finditer(page):
        manual = f"man/{found[2]}.{found[3]}"
        title = " ".join(re.findall("[A-Z]+", found[1]))
        if manual not in documents.files or not re.search(rf"^\.S[hsHS] {title}$", text(manual), re.MULTILINE):
            yield found.start(), f"{manual} has no section {title}"
    if path.endswith(".md"):
        for found in LINK.finditer(page):
            target = posixpath.normpath(posixpath.join(folder, found[1])) if found[1] else path
            if target not in documents.files and target not in documents.folders:
                yield found.start(), f"the link to {found[1]} leads to no file"
            elif found[2] and found[2][1:] not in documents.anchors.get(target, ()):
                yield found.start(), f"{target} has no heading {found[2]}"


def check_citations(path: str):
    page = text(path)
    for found in SECTION.finditer(page):
        if not SOURCE.search(page[max(found.start() - NEARBY, 0) : found.end() + NEARBY // 6]):
            yield found.start(), f'"{" ".join(found[0].split())}" of which document? Write FILE.md#heading'
    for found in ELSEWHERE.finditer(page):
        yield found.start(), f'"{" ".join(found[0].split())}" is in no document of this repository'
    for found in NUMBER.finditer(page):
        yield found.start(), f"{found[0]} is a number without its document; write FILE.md#{found[0].lower()}"


def check_bugs_of_others(paths: list) -> list:
    """Each bug has its own anchor, and the tests that it names exist."""
    if BUGS_OF_OTHERS not in paths:
        return [f"{BUGS_OF_OTHERS} is not there"]
    known = {*paths, *Documents(paths).folders, *mutants.read_table()[0]}
    for path in paths:
        if path.startswith("tests/") and path.endswith((".cc", ".py")):
            for suite, test, function in TESTS.findall(text(path)):
                known.add(function or f"{suite}.{test}")
    rows = BUG.findall(text(BUGS_OF_OTHERS))
    errors = [f"{BUGS_OF_OTHERS}: B{number} has the anchor b{anchor}" for anchor, number, _ in rows if anchor != number]
    if len(rows) != text(BUGS_OF_OTHERS).count("<a id="):
        errors.append(f"{BUGS_OF_OTHERS}: a row does not have four columns, or not the form of the others")
    for _, number, tests in rows:
        errors += [f"{BUGS_OF_OTHERS}: B{number} names {name}, which is no test, deliberate bug or file"
                   for name in QUOTED.findall(tests) if name not in known]
    return errors


def check(paths: list) -> list:
    documents = Documents(paths)
    errors = []
    for path in paths:
        if not path.endswith(CHECKED) or path.startswith("tests/tidy/references"):
            continue
        found = [*check_page(path, documents), *check_citations(path)]
        errors += [f"{path}:{text(path).count(chr(10), 0, at) + 1}: {what}" for at, what in sorted(found)]
    return errors + check_bugs_of_others(paths)
