"""The fields of an output that differ from run to run. All other numbers are compared."""

import re

NUMBER = r"-?\d+(?:\.\d+)?(?:e[-+]?\d+)?"
SIZE = rf"{NUMBER} ?(?:[kKMG]i?)?B\b"
DURATION = rf"(?:\d+[hm])*{NUMBER} ?(?:ns|µs|us|ms|s|m|h)\b"
CELL = r" *[,|│] *"


def keys(*names):
    """The values of these keys, in JSON and in the format `fields`."""
    return rf"""(?i)("(?:{'|'.join(names)})" ?: ?"?)(?:{DURATION}|{NUMBER})"""


def after(label, value=NUMBER):
    return rf"({label}){value}"


def before(label, value=NUMBER):
    return rf"()(?<![\w.]){value}(?={label})"


VERSIONS = [after(r"etcd(?:ctl|utl)? [vV]ersion: 3\.7\.", r"\d+")]
# Each start of a member adds a term and some entries.
POSITIONS = [keys("raft_?term", "raftIndex", "raftAppliedIndex"),
             after(rf"(?:true|false){CELL}", rf"\d+{CELL}\d+{CELL}\d+"), after(r"\bterm ")]
FILES = [keys("dbSize", "dbSizeInUse", "bytes"), before("", SIZE), before("%")]
TIMES = [keys("took", r"\w+_seconds"), before("", DURATION)]

# For each pattern of a command, what its output measures.
MEASURED = {"version": VERSIONS, "endpoint status": VERSIONS + POSITIONS + FILES + TIMES, "endpoint health|defrag": TIMES}


def without_measurements(command, text):
    """Replaces each by 1, which keeps JSON valid. The widths of columns follow from them."""
    masks = [mask for pattern, some in MEASURED.items() if re.search(pattern, command) for mask in some]
    for mask in masks:
        text = re.sub(mask, r"\g<1>1", text)
    return re.sub(r"([-─ ])\1+", r"\1", text) if masks else text
