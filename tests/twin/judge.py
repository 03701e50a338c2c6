"""Compares the outcomes of one call or step on etcd and on kvd."""

from differences import INTENDED, UNAVOIDABLE
from outcomes import COMPLETE, RANKS, TEST_FAULT, Outcome

PASSING = SAME, BETTER, ON_PURPOSE, BOTH_REFUSE = "same", "better", "intended", "unavoidable"
WORSE, INCONCLUSIVE = "WORSE", "INCONCLUSIVE"
MISSING = Outcome(TEST_FAULT, "did not run")


def verdict(meanwhile: str, call: str, etcd: Outcome, kvd: Outcome) -> str:
    if TEST_FAULT in (etcd.kind, kvd.kind):
        return INCONCLUSIVE
    if kvd.kind == COMPLETE:
        return SAME if etcd.kind == COMPLETE else BETTER
    if any(difference.rule.covers(meanwhile, call, kvd) for difference in INTENDED):
        return ON_PURPOSE
    if RANKS.index(kvd.kind) > RANKS.index(etcd.kind):
        return WORSE
    return BOTH_REFUSE if any(rule.covers(meanwhile, call, kvd) for rule in UNAVOIDABLE) else INCONCLUSIVE


def compare(meanwhile: str, etcd: dict, kvd: dict) -> list:
    """Takes the outcomes by call. Returns the name, the verdict and both outcomes of each."""
    pairs = {call: [Outcome(*side.get(call, MISSING)) for side in (etcd, kvd)] for call in etcd | kvd or ["any call"]}
    return [(call, verdict(meanwhile, call, *pair), *pair) for call, pair in pairs.items()]
