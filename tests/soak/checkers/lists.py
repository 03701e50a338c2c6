"""Checks lists that are sorted and limited."""

from checkers.record import difference

# Values begin with a serial number, so their fingerprints have the same order.
SORT_FIELDS = {"KEY": None, "VERSION": "version", "CREATE": "created", "MOD": "modified", "VALUE": "value"}


def check_sorted(rows: list, count: int, more: bool, state: dict, target: str, order: str, limit: int):
    """`rows` are the pairs of key and Row in the response, and `state` has all of the range. Equal ones may come in any order."""

    def ranks(pairs) -> list:
        return [getattr(row, SORT_FIELDS[target]) if SORT_FIELDS[target] else key for key, row in pairs]

    expected = sorted(ranks(state.items()), reverse=order == "DESCEND")[: limit or None]
    if text := difference(dict(rows), {key: state[key] for key, _ in rows if key in state}):
        yield "misread", text
    elif len(dict(rows)) != len(rows) or ranks(rows) != expected:
        yield "misread", f"its {len(rows)} keys are not the first {len(expected)} in this order"
    elif (count, more) != (len(state), len(expected) < len(state)):
        yield "misread", f"count is {count} and more is {more} for {len(rows)} of {len(state)} keys"
