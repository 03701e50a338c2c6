"""Runs those of etcd's tests/e2e that apply to a server that is not etcd."""

import re
from pathlib import Path

from expectations import SKIPPED, Results
from go_tests import etcd_tests

# These are not run, and count as skipped.
NOT_APPLICABLE = (
    # They need an older etcd, or what kvd lacks (man/guides/differences-from-etcd.md).
    "Downgrade.*", "MixVersions.*", "ReleaseUpgrade.*", "ClusterUpgradeAfterPromotingMembers",
    ".*UsingV3Discovery.*", "Grpc[Pp]roxy.*", "Gateway", "V2Deprecation.*",
    # They open the database of a member with bbolt.
    "EtcdCorruptHash", "PeriodicCheckDetectsCorruption", "CompactHashCheckDetectCorruption(WithFeatureGate)?",
    "BreakConsistentIndexNewerThanSnapshot", "ForceNewCluster_(MemberCount|BackendConsistentIndexAheadOfWAL)",
    "CtlV3DefragOffline", "EtctlutlMigrate",
    # They wait for a sentence in etcd's log, some without a time limit.
    "CompactHashCheckDetectCorruptionInterrupt.*", "BootstrapDefragFlag", "EtcdDeprecatedFlags", "SnapshotCatchupEntriesFlag",
    "WarningApplyDuration", "ConnectionRejectMessage",
    # They wait for an error of Go's TLS library, and need a cluster to bootstrap without one of its initial members.
    "EtcdPeer(CN|MultiCN|Name)Auth",
    # It needs the metrics of Go, and its failures make a varying number of its own subtests skip.
    "NoMetricsMissing",
    # It needs a route to the internet to find the machine's address.
    "EtcdPeerLocalAddr",
    # They start no server.
    "(Ctl|Utl)V3CompletionBash",
)
# These keep the processors busy, and have short time limits.
TIMED = ("TestWatchDelay", "TestCtlV3AuthCertCNWithWithConcurrentOperation")
AT_ONCE = 3  # most of the time, a test waits


def run(programs: Path, logs: Path) -> Results:
    tests = etcd_tests(programs, logs, minutes_max=3)
    names = tests.names()
    left_out = {name: SKIPPED for name in names if any(re.fullmatch(f"Test{pattern}", name) for pattern in NOT_APPLICABLE)}
    timed = [name for name in names if name.startswith(TIMED)]
    return left_out | tests.run([name for name in names if name not in left_out and name not in timed], AT_ONCE) | tests.run(timed)
