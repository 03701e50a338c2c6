"""Faults of the product that are not mended yet. A run reports them, and fails because of them only with --strict."""

from dataclasses import dataclass


@dataclass(frozen=True)
class KnownFault:
    seen: str
    provoked_by: tuple  # one of these operations must have begun
    pattern: str  # for "kind: text" of a finding
    breaks_cluster: bool = False  # the run ends there


KNOWN_FAULTS = ()
