"""Faults of the product that are not mended yet. A run reports them, and fails because of them only with --strict."""

from dataclasses import dataclass


@dataclass(frozen=True)
class KnownFault:
    seen: str
    provoked_by: tuple  # one of these operations must have begun
    pattern: str  # for "kind: text" of a finding
    breaks_cluster: bool = False  # the run ends there


KNOWN_FAULTS = (
    KnownFault("after a removal has timed out, the member is no longer listed, although it is still needed", ("remove-member",),
               r"^removed-member-needed: ", breaks_cluster=True),
    KnownFault("a member that the cluster has at another address stays cut off if the leader has joined since it last ran",
               ("add-member", "replace-member", "lose-disk"), r"^displaced: ", breaks_cluster=True),
)
