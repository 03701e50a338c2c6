"""The values that arguments and options get. The usual ones refer to what fixture.py has stored."""

import re

LOGIN = "root:secret"
# Names that are read, and names that are created. Both get the odd spellings of paths.
EXISTING = {"saved.db", "empty.pem", "certs/ca.crt", "certs/a/member.crt", "certs/a/member.key"}
CREATED = {"new", "new.snap"}

KEYS = ["a", "app/x", "app/", "app/leased", "counter", "binary", "missing"]
ENDPOINTS = ["127.0.0.1:2379", "http://localhost:2379", "127.0.0.2:2379", "127.0.0.1:2479", "127.0.0.1:2379,127.0.0.2:2379"]
REVISIONS = ["2", "5", "5", "7", "7", "9", "9", "999"]
LEASES = ["1234", "694d5765fc71500b", "abcd"]
FORMATS = ["json", "json", "json", "simple", "fields", "fields", "table", "protobuf"]

# The first pattern that matches "PROGRAM COMMAND NAME PLACEHOLDER" counts. An argument has no name.
USUAL = [
    (r"--write-out ", FORMATS),
    (r"--endpoints ", ENDPOINTS),
    (r"--(dest-)?user ", [LOGIN, "root", "alice:secret", "root:wrong", "root:"]),
    (r"password ", ["secret", "two words"]),
    (r"--discovery-srv ", ["example.invalid"]),
    (r"cacert ", ["certs/ca.crt", "certs/ca.crt", "empty.pem"]),
    (r"-cert ", ["certs/a/member.crt", "empty.pem"]),
    (r"-key ", ["certs/a/member.key", "empty.pem"]),
    (r"--consistency ", ["l", "s"]),
    (r"--order ", ["ASCEND", "descend"]),
    (r"--sort-by ", ["CREATE", "KEY", "MODIFY", "VALUE", "version"]),
    (r"--lease |lease .* ID$", LEASES),
    (r"--ttl |TTL$", ["3600", "7200"]),
    (r"-(rev|revision) |REVISION$", REVISIONS),
    (r"--max-(request|recv)-bytes ", ["100000", "10"]),
    (r"--target-version ", ["3.6"]),
    (r"--peer-urls ", ["http://127.0.0.1:2680"]),
    (r"--initial-advertise-peer-urls ", ["http://localhost:3380", "https://127.0.0.1:3380"]),
    (r"--initial-cluster ", ["default=http://localhost:3380", "default=https://127.0.0.1:3380,b=https://127.0.0.1:3480"]),
    (r"--name ", ["default", "b"]),
    (r"-dir ", ["new"]),
    (r"^etcdutl .*(SNAPSHOT|FILE)$", ["saved.db"]),
    (r"FILE$", ["new.snap"]),
    (r"DEST$", ["127.0.0.1:2479"]),
    (r"MEMBER$", ["{learner}", "{member}", "abcd"]),
    (r"NAME:PASSWORD$", ["bob", "bob:secret", "alice:other", "bob:"]),
    (r"user .* NAME$", ["alice", "alice", "bob"]),
    (r"ROLE$", ["reader", "reader", "root", "writer"]),
    (r"KEY$", KEYS),
    (r"RANGE_END$", ["app0", "z"]),
    (r"-prefix ", ["app/", "a", "none/"]),
    (r"VALUE$", ["3", "v", "-", "@value.txt", "@@v"]),
    (r" (N|BYTES|int|uint)$", ["1", "2", "3"]),
    (r" (TIME|duration)$", ["20s", "1m"]),
]

ODD_TEXTS = ["", "", "", "", "a:b", "-x", "a b", " a", "x" * 300]
ODD_NUMBERS = ["", "0", "0", "-1", "+2", " 2", "2147483648", "9223372036854775807"]
ODD_TIMES = ["", "0", "0s", "-1s", "20", "87600h"]
ODD_PATHS = ["./{}", "home/../{}", "{work}/{}", "{}/", "2026-12-30T02:00", "2026-12-30T02:00", "disk:a/b", "-dash", "a blank", "", ""]

TRANSACTIONS = ['version("a") = "3"\n\nput a 4\nget app/ --prefix\n\nget a\n\n',
                'value("a") = "x"\n\nput a 4\n\ndel app/x --prev-kv\n\n',
                'mod("counter") > "1"\ncreate("missing") = "0"\n\nput "a b" \'c d\' --lease=1234\ndel a app0 --range\n\n\n',
                "\nput a two words\n\n\n", '\ndel "" --prefix\n\n\n', "\nget a --limit=-1 --order=\n\n\n", "\n\n\n", "nonsense\n\n\n\n",
                "\nput a\n\n\n", "\nget a\n"]
# Standard input by command, beside that for all.
INPUTS = {"txn": TRANSACTIONS, "watch": ["watch a --rev 5\n"]}
ANY_INPUT = ["secret\n", "secret\nsecret\n", "two words\ntwo words\n", "3"]


def usual(program, command, name, placeholder):
    if placeholder == "VALUE|-":
        placeholder = "VALUE"
    subject = f"{program} {command} {name} {placeholder}"
    found = next((values for pattern, values in USUAL if re.search(pattern, subject)), None)
    return found or (placeholder.split("|") if "|" in placeholder else ["name"])


def odd(value):
    """Returns the odd values for a place that usually has `value`. In those for a path, {} stands for it."""
    if value in EXISTING | CREATED:
        return ODD_PATHS
    if re.fullmatch(r"\d+", value) and value not in LEASES:
        return ODD_NUMBERS
    return ODD_TIMES if re.fullmatch(r"\d+(ms|s|m)", value) else [*ODD_TEXTS, value.upper()]
