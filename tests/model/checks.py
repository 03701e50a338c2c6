"""The bounds and rules of the models, and what each search must find."""

from dataclasses import dataclass

A, B, C, D = 1, 2, 4, 8
AS_FOURTH, FOR_A, FOR_C, FOR_ANY = 1, 2, 8, 255

DEFAULTS = {
    "FAULTS": 1,  # how often a disk is lost, is damaged, or returns
    "VOLUMES": 0,  # a lost disk can return as it was
    # founding.pml
    "EXPECT": 3,  # --bootstrap-expect
    "LATE": 0,  # one answer at a time can be overtaken by any other steps
    # replacement.pml
    "TERMS": 2,  # at most 3
    "WRITES": 0,  # entries of clients; no_loss covers all other entries too
    "PENDING": 2,  # a leader proposes no command while it has this many uncommitted entries
    "FAILING": A | B | C | D,  # the machines that can lose their disks
    "SPARE": 0,  # the operator can add D; SPARE + FAULTS is at most 3
    "SPARE_FOR": FOR_ANY,
    "CANCELS": 0,  # the operator can remove D while it is a learner
    "COPIES": 0,  # an old copy of a member can start: 1 after its removal, 2 at any time
    "NAMED": 0,  # the initial members have published their names
    "RECOVERY": 1,  # check the property `recovers`, which doubles the states
    # pairs.pml, which also has TERMS, and FAULTS for crashes
    "READS": 1,  # one linearizable read can begin
    # reverts.pml, which also has TERMS
    "VICTIM": 1,  # the machine whose disk is reverted: 0 is the first leader
    "UNSEEN": 0,  # also if another voter has not learned that it got further than the snapshot
    "DEPOSED": 0,  # also while a deposed leader still acts
}


@dataclass(frozen=True)
class Check:
    model: str
    constants: dict[str, int]
    violates: str | None = None
    is_large: bool = False


def holds(model: str, *, is_large: bool = True, **constants: int) -> Check:
    return Check(model, constants, None, is_large)


def fails(model: str, violates: str, *, is_large: bool = False, **constants: int) -> Check:
    return Check(model, {"RECOVERY": 0} | constants, violates, is_large)


PROTOCOL = {
    "bootstrap": holds("founding", is_large=False),
    "bootstrap-late-answers": holds("founding", LATE=1),
    "bootstrap-two-disks": holds("founding", FAULTS=2),
    "bootstrap-by-majority": holds("founding", EXPECT=2, FAULTS=0, LATE=1),
    "one-disk": holds("replacement", WRITES=1, is_large=False),
    "three-terms": holds("replacement", WRITES=1, TERMS=3, RECOVERY=0),
    "two-disks": holds("replacement", WRITES=1, FAULTS=2, VOLUMES=1, NAMED=1),
    "two-disks-unnamed": holds("replacement", WRITES=1, FAULTS=2),
    "spare": holds("replacement", SPARE=1, SPARE_FOR=AS_FOURTH | FOR_A | FOR_C),
    "spare-without-names": holds("replacement", SPARE=1, SPARE_FOR=FOR_C, FAILING=C, RECOVERY=0,
                                 NAME_BEFORE_VOTE=0, NAME_BEFORE_REPLACEMENT=0),
    "spare-cancelled": holds("replacement", SPARE=1, SPARE_FOR=FOR_C, CANCELS=1, FAILING=C, RECOVERY=0),
    "spare-two-disks": holds("replacement", SPARE=1, FAULTS=2, VOLUMES=1, TERMS=1, NAMED=1),
    "spare-two-disks-election": holds("replacement", SPARE=1, SPARE_FOR=FOR_C, FAILING=C | D, FAULTS=2, PENDING=1, RECOVERY=0),
    "damage": holds("repair", FAULTS=3, is_large=False),
    "pairs": holds("pairs", READS=0, is_large=False),
    "pairs-three-terms": holds("pairs", TERMS=3, READS=0),
    "pairs-reads": holds("pairs"),
    "revert": holds("reverts", TERMS=3, is_large=False),
    "revert-of-leader": holds("reverts", TERMS=3, VICTIM=0, is_large=False),
}

# For each rule: a check of PROTOCOL, and the property that fails in it without the rule.
RULES = {
    "ALL_ARE_READY": ("bootstrap", "one_cluster"),
    "NONCE_MUST_MATCH": ("bootstrap", "one_directory"),
    "NONCE_IS_USED_ONCE": ("bootstrap", "one_directory"),
    "FOUNDERS_FOLLOW": ("bootstrap", "recovers"),
    "LISTED_STAY": ("bootstrap-by-majority", "one_cluster"),
    "LIST_IS_DURABLE": ("bootstrap-by-majority", "one_cluster"),
    "VOTE_SHOWS_RUN": ("one-disk", "no_loss"),
    "OUTGOING_SHOWS_RUN": ("spare-without-names", "no_loss"),
    "NAME_SHOWS_RUN": ("spare", "one_vote"),
    "NAME_BEFORE_VOTE": ("spare", "no_loss"),
    "NAME_BEFORE_REPLACEMENT": ("spare-cancelled", "no_loss"),
    "LIST_IS_CURRENT": ("spare", "one_vote"),
    "JOINT_CONSENSUS": ("spare", "no_loss"),
    "SUCCESSOR_INHERITS": ("two-disks", "recovers"),
    "WITHDRAWAL": ("two-disks", "recovers"),
    "SET_ASIDE": ("two-disks", "recovers"),
    "NEEDS_SOURCE": ("damage", "keeps_files"),
    "NEEDS_MAJORITY": ("damage", "keeps_files"),
    "DAMAGE_IS_REPORTED": ("damage", "keeps_files"),
    "ANY_MEMBER_SENDS": ("damage", "recovers"),
    "LEADER_SYNCS": ("pairs", "no_loss"),
    "FOLLOWER_SYNCS": ("pairs", "no_loss"),
    "ENTRY_OF_TERM": ("pairs", "no_loss"),
    "READS_COVER_ANNOUNCED": ("pairs-reads", "fresh_reads"),
    "QUESTION_OF_TERM": ("pairs-reads", "fresh_reads"),
    "REPORT_IS_DURABLE": ("pairs-reads", "fresh_reads"),
    "REQUEST_HAS_PROGRESS": ("revert", "no_loss"),
    "REPLY_HAS_PROGRESS": ("revert", "no_loss"),
    "ENTRIES_HAVE_PROGRESS": ("revert", "no_loss"),
    "MARK_IS_DURABLE": ("revert", "no_loss"),
    "ONLY_ACKNOWLEDGED": ("revert", "no_false_alarm"),
}

# Counterexamples with all rules in place. man/guides/membership.md warns of each.
LIMITS = {
    "old-copy": fails("replacement", "no_loss", WRITES=1, COPIES=2),
    "old-copy-after-removal": fails("replacement", "no_loss", COPIES=1, SPARE=1, SPARE_FOR=FOR_C),
    "revert-unseen": fails("reverts", "no_loss", UNSEEN=1),
    "revert-under-deposed-leader": fails("reverts", "no_loss", TERMS=3, DEPOSED=1),
    "old-first-directory": fails("replacement", "one_vote", SPARE=1, SPARE_FOR=FOR_C, FAILING=D, FAULTS=2, VOLUMES=1, PENDING=1),
    "volume-during-bootstrap": fails("founding", "one_history", FAULTS=2, VOLUMES=1),
    "majority-with-empty-disk": fails("founding", "one_cluster", EXPECT=2),
}

CHECKS = PROTOCOL | LIMITS | {
    "without-" + rule.lower().replace("_", "-"): Check(PROTOCOL[name].model, PROTOCOL[name].constants | {rule: 0}, violates)
    for rule, (name, violates) in RULES.items()
}


def constants_of(check: Check) -> dict[str, int | str]:
    return {**DEFAULTS, **dict.fromkeys(RULES, 1), **check.constants, "ONLY": check.violates or "every"}
