"""Decides whether two programs have done the same, apart from what differs from run to run."""

import base64
import json
import os
import re
from dataclasses import dataclass

from invocations import Invocation
from measurements import without_measurements

ERRORS_OF_ETCD = (1, 2, 3, 4, 5, 128)
# Text for people, which may be reworded; JSON is compared all the same.
REPORTS = re.compile(r"^(help|completion|options)")
PROMPTS = re.compile(r"(((Destination |Type )?[Pp]assword|compares|\w+ requests).*: ?(\r?\n|$))*")


@dataclass
class Finding:
    invocation: Invocation
    aspect: str  # exit, output, store, files or warns
    expected: dict
    actual: dict
    comparison: Comparison

    @property
    def codes(self):
        return self.expected["exit"], self.actual["exit"]

    def __str__(self):
        def shown(seen):
            errors = seen["errors"].strip().splitlines()
            part = "" if self.aspect == "exit" else f", {'...' * (start > 0)}{repr(seen[self.aspect])[start:start + 400]}"
            return f"exit {seen['exit']}{part}" + (f"; said {errors[-1]!r:.250}" if errors else "")

        start = max(0, len(os.path.commonprefix([repr(seen[self.aspect]) for seen in (self.expected, self.actual)])) - 100)
        return (f"seed {self.invocation.seed}: other {self.aspect}: {self.invocation}\n"
                f"    expected {shown(self.expected)}\n    actual   {shown(self.actual)}")


def has_succeeded(invocation, seen, answers=(0,)):
    code = seen["exit"]
    return code in answers or (isinstance(code, str) and invocation.may_go_on() and invocation.command != "")


def lacks_warning(of_etcdctl, ours):
    """Whether we go on in silence where etcdctl warns, or change something in silence where it refuses."""
    def has_changed(seen):
        return seen["store"] != [{}, {}] or seen["files"]

    # For an output format that a command lacks, etcdctl fails only after it has made the change.
    is_refused = of_etcdctl["exit"] in ERRORS_OF_ETCD and not has_changed(of_etcdctl)
    is_due = of_etcdctl["warns"] or is_refused and has_changed(ours)
    return bool(is_due) and ours["exit"] == 0 and not ours["warns"]


def documents(text):
    """Returns the JSON values of which `text` consists, or None."""
    found = []
    while text := text.lstrip():
        try:
            value, end = json.JSONDecoder().raw_decode(text)
        except ValueError:
            return None
        if not isinstance(value, dict | list):
            return None
        found.append(value)
        text = text[end:]
    return found or None


def sorted_members(responses):
    """The server sorts them by their IDs, which are random for new ones."""
    return [one | {"members": sorted(one["members"], key=lambda member: member["peerURLs"])} for one in responses]


def with_sorted_endpoints(text):
    """etcdctl lists the health of endpoints in the order of their responses. Each part keeps its place among the other text."""
    parts = re.split(r'(\{"endpoint".*?\}|"Endpoint" : (?s:.*?)"Error" : .*|[\w:/.]*:\d{4}\b.*)', text)
    parts[1::2] = sorted(parts[1::2])
    return "".join(parts)


def has_all(actual, expected):
    """Whether two JSON values are equal, except that objects may have gained keys."""
    if isinstance(expected, dict):
        return isinstance(actual, dict) and all(key in actual and has_all(actual[key], value) for key, value in expected.items())
    if isinstance(expected, list):
        return isinstance(actual, list) and len(actual) == len(expected) and all(map(has_all, actual, expected, strict=True))
    return type(actual) is type(expected) and actual == expected


class Comparison:
    def __init__(self, facts):
        ids = [facts[name] for name in ("cluster", "member", "learner")] + ["694d5765fc71500b", "7fffffffffffffff"]
        self.known = {*ids, *(one.zfill(16) for one in ids), *(str(int(one, 16)) for one in ids)}

    def masked(self, text):
        """Replaces what is drawn at random or depends on the clock, and keeps JSON valid."""
        def mask_id(found):
            word = found[0].strip()
            is_kept = word in self.known or word.startswith("0000")
            return found[0] if is_kept else " " * found[0].startswith(" ") + ("9" if word.isdigit() and len(word) > 16 else "f") * 17

        def mask_bytes(found):
            plain = base64.b64decode(found[2]).decode("latin-1")
            return f'{found[1]}"{base64.b64encode(self.masked(plain).encode("latin-1")).decode()}"'

        def mask_time(found):
            """Keeps the form. A fraction is left out if it happens to be 0."""
            return re.sub(r"\d", "T", found[0].replace(found[3] or "\0", ""))

        text = re.sub(r'("(?:key|value)": ?)"((?:[A-Za-z0-9+/]{4}){4,}(?:[A-Za-z0-9+/=]{4}))"', mask_bytes, text)
        text = re.sub(r"\d{4}-\d\d-\d\d([T ]\d\d:?\d\d(:?\d\d(\.\d+)?)?Z?)?", mask_time, text)
        text = re.sub(r"(?<=revision[ \":])\d{10,}|(?<=revision\":)\d{10,}|(?<=process )\d+|(?<=kvd1\.)\S+", "1", text)
        text = re.sub(r"(?:\\x[0-9a-f]{2}){17,}", "BYTES", text)
        text = re.sub(r" *\b[0-9a-f]{12,20}\b", mask_id, text)
        return re.sub(r"\b8[4-6]\d\d\d(?=s|\b)", "86400", text)  # what remains of a TTL

    def comparable(self, invocation, text):
        text = self.masked(text)
        if "protobuf" in str(invocation) and re.match("lease|lock|elect|member add", invocation.command):
            return bool(text)  # it has drawn IDs in binary
        text = without_measurements(invocation.command, text)
        if invocation.command == "member add":
            return set(re.findall(r"[\w:/.=-]+", text)) if not documents(text) else sorted_members(documents(text))
        if invocation.command == "endpoint health":
            text = with_sorted_endpoints(text)
        if invocation.command.startswith("alarm"):
            text = text.replace("  ", " ")  # Go's protobuf library varies this on purpose
        prompts = PROMPTS.match(text)[0]
        found = documents(text.removeprefix(prompts))
        if not found and invocation.command == "watch":  # its command prints between the events
            found = [documents(line) or line for line in text.removeprefix(prompts).splitlines(keepends=True)]
        return [prompts, *found] if found else text

    def has_same_output(self, invocation, expected, actual):
        expected, actual = self.comparable(invocation, expected), self.comparable(invocation, actual)
        if isinstance(expected, list):
            return has_all(actual, expected)
        return bool(actual) == bool(expected) if REPORTS.match(invocation.command) else actual == expected

    def aspects_that_differ(self, invocation, expected, actual):
        def same(aspect):
            return self.masked(json.dumps(expected[aspect], sort_keys=True)) == self.masked(json.dumps(actual[aspect], sort_keys=True))

        def files(seen):
            return {(re.sub(r"(-?(\b[0-9a-f]+\b|\d+))+", "1", name), self.masked(content)) for name, content in seen["files"].items()}

        def keeps_files():
            """There may be more new files."""
            return files(expected) <= files(actual) and all(content != "deleted" for _, content in files(actual) - files(expected))

        if actual["exit"] != expected["exit"]:
            return ["exit"]
        checks = {"output": self.has_same_output(invocation, expected["output"], actual["output"]),
                  "store": same("store"), "files": keeps_files()}
        return [aspect for aspect, is_same in checks.items() if not is_same]
