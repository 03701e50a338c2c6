"""The errors that do not fail the test. Silence, a loss or wrong data of kvd cannot be listed here."""

import re
from dataclasses import dataclass

from outcomes import ERROR, Outcome


@dataclass(frozen=True)
class Rule:
    """Regular expressions for the procedure, for the call or step, and for a part of the error."""

    meanwhile: str
    call: str
    error: str

    def covers(self, meanwhile: str, call: str, outcome: Outcome) -> bool:
        return bool(outcome.kind == ERROR and re.fullmatch(self.meanwhile, meanwhile) and re.fullmatch(self.call, call)
                    and re.search(self.error, outcome.detail))


@dataclass(frozen=True)
class Difference:
    """`situation` and `benefit` are the first and the last column in man/guides/differences-from-etcd.md."""

    situation: str
    benefit: str
    rule: Rule


# Where kvd returns an error on purpose, although etcd does not.
INTENDED = (
    Difference("a watch whose user may no longer read its keys",
               "Revoking a permission ends the access to the data.",
               Rule("permission-revoked", ".*watch", "permission denied")),
    Difference("a write that needs space while the disk is nearly full",
               "Clients can still read and delete.",
               Rule("low-disk-.*", "(small|large)-write", "space exceeded")),
    Difference("a new connection when clients have used up their share of the file descriptors",
               "The client can try another member at once, and descriptors remain for the database, peers and other addresses.",
               Rule("(few|no)-descriptors", "connect at the limit", "^new connection refused")),
)

# Where the situation makes a call fail on both servers. Any other failure of both means that the scenario has compared nothing.
UNAVOIDABLE = (
    Rule("permission-revoked", ".*-read|.*range-streams?", "permission denied"),
    Rule("compaction|defrag|low-disk-(reclaim|defrag)", ".*range-streams?", "compacted"),
)
