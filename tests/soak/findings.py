"""What a run has found, and which of it makes the run fail."""

import re
from dataclasses import dataclass

from known_faults import KNOWN_FAULTS, KnownFault

# How a member says that the cluster has lost entries that were committed.
LOSS_REPORT = re.compile("has lost committed entries|event=peer-lost-entries|event=state-diverged")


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


def excuse_loss(findings: list, since: float | None, logs: str, has_witness: bool) -> tuple:
    """Raft cannot prevent a loss after a member has forgotten what it had confirmed, which first happened at `since`.

    Then the loss must be reported, unless a crash or a snapshot has left no member that knows of it. Returns the findings that remain, and
    whether there was such a loss.
    """
    signs = [one for one in findings if since is not None and one.at >= since
             and (one.kind in ("lost", "forked") or one.kind == "ended" and LOSS_REPORT.search(one.text))]
    if not signs:
        return findings, False
    remaining = [one for one in findings if one.at < since or one.kind in ("leak", "sanitizer", "test-error")]
    if has_witness and not LOSS_REPORT.search(logs):
        remaining.append(Finding(signs[0].at, signs[0].source, "silent-loss", f"no member reports this: {signs[0].text}"))
    return remaining, True
