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
    """`situation` is the first column in man/guides/differences-from-etcd.md. `benefit` is the reason for the difference."""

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
    Difference("many unread RangeStreams whose revision is compacted",
               "Unread lists neither exhaust the member's memory nor keep deleted data on its disk.",
               Rule("compaction|defrag|low-disk-(reclaim|defrag)", "many-range-streams", "compacted")),
    Difference("a new connection when clients have used up their share of the file descriptors",
               "The client can try another member at once, and descriptors remain for the database, peers and other addresses.",
               Rule("(few|no)-descriptors", "connect at the limit", "^new connection refused")),
    Difference("a new cluster of which some initial members do not run",
               "Members that have lost their disks cannot bootstrap a second, empty cluster.",
               Rule("failures/late-member", "serve without the third member", "--bootstrap-expect=2")),
    Difference("a bootstrap by a discovery service or by DNS SRV records",
               "A member with an empty disk always knows which members to ask.",
               Rule("clustering/discovery-.*", "discovery", "list the members in --initial-cluster")),
    Difference("certificates for clients while a non-loopback http URL bypasses them",
               "Nobody gets the keys without them.",
               Rule("security/enable-tls", "start with certificates and http", "KVD_TRUSTED_NETWORK=true")),
    Difference("`cp member/snap/db FILE` as a backup",
               "A backup job with `cp` fails, instead of saving a file without data.",
               Rule("recovery/copy-database", "copy member/snap/db", "-r not specified")),
    Difference("a start after only `member/snap` was removed",
               "The member gets a new copy from the others, and uses nothing from a suspect disk.",
               Rule("corruption/purge-state", "start without member/snap", "are missing.*empty data directory")),
    Difference("a start on a directory that etcd's own `etcdutl` has restored",
               "A wrong image or package does not convert etcd's data by accident.",
               Rule("recovery/original-etcdutl", "start on etcd's files", "kvd move")),
    Difference("a read or a watch at a revision from before `etcdutl snapshot restore`",
               "Watchers notice the restore, and miss no changes.",
               Rule("recovery/restore", "read at the revision of the backup", "compacted")),
    Difference("`--force-new-cluster` at two starts in a row",
               "An option that was left in a unit does not split the cluster.",
               Rule("recovery/force-left-in-unit", "force again", "run: kvd recover")),
    Difference("`--force-new-cluster` while enough members for a majority run",
               "Clients cannot write to two clusters.",
               Rule("recovery/force-before-stopping-others", "force beside a majority", "stop the others first")),
    Difference("`etcdutl defrag`",
               "The member need not be stopped.",
               Rule("maintenance/defrag-offline", "etcdutl defrag", "run: etcdctl defrag")),
    Difference("`etcdctl downgrade validate` and `enable`",
               "No script goes on to start an older etcd on data that it cannot read.",
               Rule("maintenance/downgrade", "etcdctl downgrade", "kvctl snapshot save --format etcd")),
    Difference("`etcd gateway` and `etcd grpc-proxy`",
               "None: kvd has no proxy.",
               Rule("proxies/.*", "etcd (gateway|grpc-proxy)", "use etcd's own program")),
    Difference("the pages below `/debug/pprof`",
               "None: kvd is not written in Go.",
               Rule("monitoring/profiling", "/debug/pprof", "run: perf record")),
)

# Where the situation makes a call fail on both servers. Any other failure of both means that the scenario has compared nothing.
UNAVOIDABLE = (
    Rule("permission-revoked", ".*-read|.*range-streams?", "permission denied"),
    Rule("compaction|defrag|low-disk-(reclaim|defrag)", ".*range-streams?", "compacted"),
)
