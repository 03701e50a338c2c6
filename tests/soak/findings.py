"""What a run has found, and which of it makes the run fail."""

import re
from dataclasses import dataclass

from known_faults import KNOWN_FAULTS, KnownFault

# How a member says that the cluster has lost entries that were committed.
LOSS_STOP = "has lost committed entries"
LOSS_REPORT = re.compile(f"{LOSS_STOP}|event=peer-lost-entries|event=state-diverged")
# How clients and operations notice that the history has forked: they compare one branch with the other.
SIGNS_OF_A_FORK = ("forked", "misread", "stale", "hash", "compacted", "not-compacted", "restored-wrong", "permission")


class Wrong(Exception):
    """Raised by a client or an operation that has seen a fault of the product."""

    def __init__(self, kind: str, text: str):
        super().__init__(f"{kind}: {text}")
        self.kind, self.text = kind, text


@dataclass(frozen=True)
class Finding:
    at: float  # seconds since the schedule began
    source: str  # the client, the operation or the check
    kind: str
    text: str

    def __str__(self) -> str:
        return f"{self.at:6.1f} s  {self.source}: {self.kind}: {self.text}"


def known_fault(finding: Finding, begun: set, table: tuple = KNOWN_FAULTS) -> KnownFault | None:
    """`begun` has the names of the operations that the run has begun."""
    for fault in table:
        if re.search(fault.pattern, f"{finding.kind}: {finding.text}", re.DOTALL) and begun.intersection(fault.provoked_by):
            return fault
    return None


def classify(findings: list, begun: set, table: tuple = KNOWN_FAULTS) -> tuple:
    """Returns the new findings, and the known faults that were seen. After one that breaks the cluster, others rightly get stuck."""
    matches = [(finding, known_fault(finding, begun, table)) for finding in findings]
    known = {fault: finding for finding, fault in reversed(matches) if fault}
    is_broken = any(fault.breaks_cluster for fault in known)
    return [finding for finding, fault in matches if not fault and not (is_broken and finding.kind == "stuck")], known


def unexplained(findings: list, since: float) -> list:
    """Returns the findings that do not follow from a fork of the history after this time."""
    return [one for one in findings
            if one.at < since or not (one.kind in SIGNS_OF_A_FORK or one.kind == "ended" and LOSS_STOP in one.text)]
