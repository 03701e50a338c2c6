"""The fields of an output that differ from run to run, or from release to release. All other numbers are compared."""

import re

NUMBER = r"-?\d+(?:\.\d+)?(?:e[-+]?\d+)?"
SIZE = rf"{NUMBER} ?(?:[kKMG]i?)?B\b"
DURATION = rf"(?:\d+[hm])*{NUMBER} ?(?:ns|µs|us|ms|s|m|h)\b"
COMMIT = r"(?:[0-9a-f]{7,8}(?:-dirty)?|unknown)\b"
CELL = r" *[,|│] *"


def keys(*names):
    """The values of these keys, in JSON and in the format `fields`."""
    return rf"""(?i)("(?:{'|'.join(names)})" ?: ?"?)(?:{DURATION}|{NUMBER})"""


def after(label, value=NUMBER):
    return rf"({label}){value}"


def before(label, value=NUMBER):
    return rf"()(?<![\w.]){value}(?={label})"


RELEASE = [rf"""((?:kvd |version:? |"Kvd":{{"version":"|"KvdVersion" : "|(?:true|false){CELL}))0\.\d+\.\d+\b""",
           rf"""(?i)((?:SHA: |commit" ?: ?"|\b1 \(?|\b1{CELL})){COMMIT}""",
           after(r"etcd(?:ctl|utl)? [vV]ersion: 3\.7\.", r"\d+")]
# Each start of a member adds a term and some entries.
POSITIONS = [keys("raft_?term", "raftIndex", "raftAppliedIndex"),
             after(rf"(?:true|false){CELL}", rf"\d+{CELL}\d+{CELL}\d+"), after(r"\bterm ")]
ENTRIES = [keys("index", "term", "first", "last"), after(r"\b(?:entry|term|entries|entries \d+ to) +"), before(" new entr")]
FILES = [keys("dbSize", "dbSizeInUse", "bytes"), before("", SIZE), before("%")]
TIMES = [keys("took", r"\w+_seconds"), before("", DURATION)]
LOAD = [keys("calls", "events", "seconds", r"\w+_per_second", "mean", r"p[\d.]+", "max"),
        after(r"\b(?:mean|p[\d.]+|max|Throughput is|too low:|Stddev is) "), before(r" (?:calls|events|writes)\b"), before("", DURATION),
        before(r" (?:failed|times)\b", r"[1-9]\d*")]  # whether any call has failed is compared

# For each pattern of program and command, what its output measures.
MEASURED = {
    r"version|^kvd ": RELEASE,
    r"(?<!snapshot)(?<!auth) status|doctor|top": RELEASE + POSITIONS + FILES + TIMES,
    r"endpoint health|defrag|kvsnap (status|test|setup|serve|backup)": TIMES,
    r"kvsnap (status|test)": ENTRIES,
    r"bench|check perf": LOAD,
}
OF_RUNNING_MEMBER = ENTRIES + FILES


def without_measurements(command, text, reads_running_member):
    """Replaces each by 1, which keeps JSON valid. The widths of columns follow from them."""
    masks = [mask for pattern, some in MEASURED.items() if re.search(pattern, command) for mask in some]
    masks += OF_RUNNING_MEMBER * reads_running_member
    for mask in masks:
        text = re.sub(mask, r"\g<1>1", text)
    return re.sub(r"([-─ ])\1+", r"\1", text) if masks else text
