"""Lists the invocations that common slips make of valid command lines which change or save data."""

import shlex

from invocations import Invocation

# With the keys, leases and users of fixture.py. What follows < is standard input.
VALID = (
    "put app/x value", "put app/x < value", "put app/x --ignore-value", "put app/x value --lease 1234 --prev-kv", "del app/x",
    "del app/ --prefix", "del app/x --from-key", "del a counter --range", "del app/x --prev-kv", "compaction 10 --physical",
    "txn < \nput app/x value\n\ndel a\n\n", "txn < \ndel app/x\n\n\n", "lease grant 3600", "lease revoke 1234", "snapshot save new.snap",
    "user add bob:secret", "user add bob --no-password", "user add bob --new-user-password secret", "user delete alice",
    "user passwd alice --interactive=false < other\n", "user grant-role alice root", "user revoke-role alice reader", "role add writer",
    "role delete reader", "role grant-permission reader write app/ --prefix", "role revoke-permission reader app/ --prefix",
    "member add new --learner --peer-urls http://127.0.0.1:2680", "member update {learner} --peer-urls http://127.0.0.1:2680",
    "member remove {learner}", "auth enable", "alarm disarm", "defrag", "lock app/lock true")
GROUPS = ("lease", "snapshot", "user", "role", "member", "auth", "alarm")


def slips_in_word(word):
    """Returns the lists of words that `word` can become."""
    middle = len(word) // 2
    if word.startswith("--"):
        return [[word[2:]], ["\u2013" + word[2:]], ["--", word[2:]]]  # forgotten dashes, those of a web page, a stray space
    return [[word[:middle], word[middle:]], [word + " "], [""], []]  # stray spaces, and an unset variable with and without quotes


def slips_in_input(text):
    """A failed pipe gives nothing, or ends after some line. A transaction can have stray spaces too."""
    lines = text.splitlines(keepends=True)
    return {*("".join(lines[:count]) for count in range(len(lines))), text.replace("app/x", "app/ x")} - {text}


def invocations(facts):
    found = []
    for line in VALID:
        typed, has_input, text = line.format(**facts).partition(" < ")
        words = shlex.split(typed)
        length = 2 if words[0] in GROUPS else 1
        given = text if has_input else None
        variants = [([*words[:i], *slip, *words[i + 1:]], given) for i in range(length, len(words)) for slip in slips_in_word(words[i])]
        variants += [([*words, "more"], given), *((words, other) for other in sorted(slips_in_input(text)))]
        for slipped, other in variants:
            found.append(Invocation(len(found) + 1, "etcdctl", " ".join(words[:length]), slipped, input=other))
    return found
