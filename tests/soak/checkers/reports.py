"""Checks what tools and members report about the cluster."""


def check_doctor(code: int, output: str, troubles: list):
    """`troubles` are (name, what) for all that was wrong with members during the whole command."""
    for name, what in troubles:
        if code == 0:
            yield "doctor", f"it is clean while {name} {what}: {output}"
        elif what in ("is down", "is paused") and "members checked: 0 errors" in output:
            yield "doctor", f"it finds no error while {name} {what}: {output}"


def check_hashes(revision: int, hashes: dict):
    """`hashes` has the compacted revision and the hash of each member."""
    if len(set(hashes.values())) > len({compacted for compacted, _ in hashes.values()}):
        yield "hash", f"the hashes of revision {revision} differ: {hashes}"
