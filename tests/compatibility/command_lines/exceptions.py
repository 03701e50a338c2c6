"""The differences that are known. Each names its row in man/guides/differences-from-etcd.md."""

import re
from collections.abc import Callable
from dataclasses import dataclass

import testenv
from comparison import ERRORS_OF_ETCD, PROMPTS, Finding, has_succeeded, with_sorted_endpoints

DIFFERENCES = testenv.ROOT / "man/guides/differences-from-etcd.md"


@dataclass(frozen=True)
class Known:
    row: str  # words of that row
    invocation: str = ""  # patterns for the invocation, and for what this build says on standard error
    says: str = ""
    aspects: tuple = ("exit",)
    holds: Callable[[Finding], bool] = lambda _: True

    def applies(self, finding):
        return (finding.aspect in self.aspects and re.search(self.invocation, str(finding.invocation))
                and re.search(self.says, finding.actual["errors"]) and self.holds(finding))


def rows_that_are_missing():
    rows = "".join(line for line in DIFFERENCES.read_text().splitlines() if line.startswith("|"))
    return [one.row for one in KNOWN if one.row not in rows]


def changes_nothing(finding):
    return finding.actual["store"] == [{}, {}] and not finding.actual["files"]


def is_refused(finding):
    return finding.actual["exit"] in ERRORS_OF_ETCD and changes_nothing(finding)


def is_from_server(seen):
    return "etcdserver:" in "".join(seen["errors"].strip().splitlines()[-1:])


def both_refuse_the_command_line(finding):
    """The errors of a server must have the same code. tests/cli/etcd_switch_test.py has the common mistakes, which must too."""
    return (finding.expected["exit"] in ERRORS_OF_ETCD and is_refused(finding)
            and not (is_from_server(finding.expected) and is_from_server(finding.actual) and finding.codes[0] != 128))


def only_kvctl_accepts(finding):
    return (finding.expected["exit"] in ERRORS_OF_ETCD and not is_from_server(finding.expected)
            and not (finding.invocation.command == "txn" and finding.expected["exit"] == 3)  # its input, not the command line
            and has_succeeded(finding.invocation, finding.actual, answers=(0, 7)))  # 7 is from the command of a lock


def has_same_cells(finding):
    def cells(seen):
        text = with_sorted_endpoints(seen["output"]).replace("│", "|")
        return re.sub(r"[\d.]+ ?(ns|µs|ms|s|k?B|%)|[-+─┌┬┐├┼┤└┴┘ \n]", "", text)

    def without_indexes(text):
        return re.sub(r"\|\d+(?=\|)", "|", text) if "status" in finding.invocation.command else text

    return without_indexes(cells(finding.expected)) == without_indexes(cells(finding.actual))


def lacks_only_a_lease(finding):
    return [{part: content for part, content in one.items() if part != "leases"} for one in finding.expected["store"]] \
        == finding.actual["store"]


def restores_same_keys(finding):
    expected, actual = finding.expected["files"], finding.actual["files"]
    return all(name.endswith(".wal") or name in actual and content in ("binary", actual[name]) for name, content in expected.items())


def copies_same_values(finding):
    def copied(seen):
        return [(kv["key"], kv.get("value")) for kv in seen["store"][1].get("keys", [])]

    return copied(finding.expected) == copied(finding.actual) and finding.expected["store"][0] == finding.actual["store"][0]


def only_keeps_the_prefix(finding):
    def values(seen):
        return {kv.get("value") for kv in seen["store"][1].get("keys", [])}

    line = str(finding.invocation).lower()
    has_other_prefix = re.search(r"dest-prefix(=| )(?!''| |$)", line)
    return "rev" in line and "prefix" in line and not has_other_prefix and values(finding.expected) <= values(finding.actual)


def lacks_key(seen):
    """Nothing remains of the key that equals the prefix."""
    return "key is not provided" in seen["errors"]


def differs_only_in(pattern):
    """Returns a check that the outputs are equal without the text that matches."""
    return lambda finding: finding.comparison.has_same_output(
        finding.invocation, *(re.sub(pattern, "", seen["output"]) for seen in (finding.expected, finding.actual)))


KNOWN = [
    Known("`etcdctl downgrade validate`", "downgrade", "needs no preparation", holds=is_refused),
    Known("`etcdutl defrag`", "etcdutl .*(defrag|migrate)", "kvd (releases space|migrates)", holds=is_refused),
    Known("a command line that etcd's tools refuse", holds=only_kvctl_accepts),
    # This needs no warning: kvctl(1) says that a number means seconds.
    Known("a command line that etcd's tools refuse", r"-time(out)?[= ]\d+ ", aspects=("warns",), holds=only_kvctl_accepts),
    Known("an invalid command line", aspects=("exit", "output"), holds=both_refuse_the_command_line),
    Known("an output format that a command lacks", says="supports the output formats", aspects=("exit", "store"), holds=is_refused),
    Known("a misspelt command", says="unknown command|needs a subcommand|too many arguments; usage: \\w+ (help|watch|version)",
          holds=is_refused),
    Known("a misspelt command", "(help|version|options|completion)", "invalid|must be used together|the list is empty",
          holds=lambda finding: is_refused(finding) and finding.invocation.command in ("version", "help", "options", "completion")),
    Known("the help for an unknown topic", "etcdutl .*help", aspects=("output",), holds=lambda finding: not finding.expected["output"]),
    Known("a surplus word in a command that changes", "put|defrag|permission", "too many arguments", holds=is_refused),
    Known("an option with a typographic dash", "\u2013", "looks like the option", holds=is_refused),
    Known("a number with a plus sign", says=r'invalid .*"[-+]\d|invalid value "\d{19}" for --ttl', aspects=("exit", "store"),
          holds=is_refused),
    Known("a variable with an invalid value", says=r"environment variable \w+: invalid value", aspects=("exit", "store"), holds=is_refused),
    Known("`role grant-permission` with", "grant-permission", "RANGE_END cannot be used", holds=is_refused),
    Known("`snapshot save` with several endpoints", "snapshot save", aspects=("warns",),
          holds=lambda finding: "one selected node" in finding.expected["errors"]),
    Known("`get --stream`", "--stream", "trying to send message larger than max", holds=is_refused),
    Known("`get --count-only` with", "count-only", aspects=("output",),
          holds=lambda finding: re.search(r"(?i)m(in|ax).(mod|create).rev", str(finding.invocation))
          and differs_only_in(r'"Count" : \d+|,"count":\d+')(finding)),
    Known("the end of the input at a prompt", "terminal$", "no password was entered", holds=changes_nothing),
    Known("a server that cannot be reached", holds=lambda finding: is_refused(finding) and "goes on" in str(finding.codes[0])
          and PROMPTS.fullmatch(finding.expected["output"]) and finding.expected["store"] == [{}, {}]
          and re.search("could be reached|could not connect|PEM|private key|no certificate|is not the key|the list is empty|"
                        "invalid endpoint|authentication failed",
                        finding.actual["errors"])),
    Known("an empty new password", "user (add|passwd)", "(password|name of the user) is empty|no password", holds=is_refused),
    Known("the password with `--cluster`", "--cluster", aspects=("output",), holds=differs_only_in("Password: \n")),
    Known("the password with `--cluster`", "--cluster.*input",
          holds=lambda finding: finding.expected["output"].count("Password: ") == 2 and finding.actual["output"].count("Password: ") == 1),
    Known("`lease keep-alive` that the server refuses", "lease k", "etcdserver: ", holds=lambda finding: finding.codes[0] == 0),
    Known("`-w table`", "table", aspects=("output",), holds=has_same_cells),
    Known("control characters", "terminal", aspects=("output",), holds=differs_only_in(r"\\x00|\\x1b|[\0\x1b]")),
    Known("the header of `alarm disarm`", "alarm disarm", aspects=("output",),
          holds=lambda finding: "protobuf" in str(finding.invocation) or differs_only_in(r'(?s)^.*?"RaftTerm" : \d+')(finding)),
    Known("no endpoint has responded", "endpoint", aspects=("output",),
          holds=lambda finding: finding.expected["output"].endswith("null\n") and finding.actual["output"].endswith("[]\n")),
    Known("the lease of `lock`", "lock|elect", aspects=("store",), holds=lacks_only_a_lease),
    Known("`watch -i`", r"watch .*(-i|--interactive)", aspects=("exit", "output"), holds=lambda finding: finding.codes[0] == 3),
    Known("`watch -i`", "watch", "with --interactive, keys and commands are read", holds=is_refused),
    Known("`make-mirror --prefix` with `--rev`", "make-mirror", aspects=("store",), holds=only_keeps_the_prefix),
    Known("`make-mirror --prefix` with `--rev`", "(?i)make-mirror(?=.*prefix)(?=.*rev)", holds=lambda finding: lacks_key(finding.expected)),
    Known("`make-mirror` within one cluster", "make-mirror", "same cluster, and the prefixes overlap", ("exit", "store"), is_refused),
    Known("`elect --listen` in a full store", "elect .*(--listen|-l).*store alarm", aspects=("exit", "output"),
          holds=lambda finding: "database space exceeded" in finding.expected["errors"] and changes_nothing(finding)),
    Known("`--max-recv-bytes` with `--cluster`", "(?i)(?=.*max.recv.bytes)(?=.*--cluster)", "larger than max", holds=is_refused),
    Known("the first copy of `make-mirror`", "make-mirror", aspects=("store",), holds=copies_same_values),
    Known("`etcdutl hashkv`", "etcdutl .*hashkv", aspects=("files",), holds=changes_nothing),
    Known("`etcdutl snapshot restore`", "etcdutl .*restore", aspects=("files",), holds=restores_same_keys),
]
