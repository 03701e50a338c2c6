"""The values that arguments and options get. The usual ones refer to what fixture.py has stored."""

import re

LIVE = "../main"  # the data directory of the running member, seen from the working directory
LOGIN = "root:secret"
# Names that are read, and names that are created. Both get the odd spellings of paths.
EXISTING = {"saved.snap", "saved.db", "stopped", "damaged", "damaged.snap", "backups", "backups/log", "export.jsonl", "dump.jsonl",
            "value.txt", "empty.pem", "certs/ca.crt", "certs/a/member.crt", "certs/a/member.key"}
CREATED = {"new", "new.snap"}

KEYS = ["a", "app/x", "app/", "app/leased", "counter", "binary", "missing"]
SNAPSHOTS = ["saved.snap", "saved.snap", "saved.db", "stopped", LIVE, "http://127.0.0.1:2379", "-"]
ENDPOINTS = ["127.0.0.1:2379", "http://localhost:2379", "127.0.0.2:2379", "127.0.0.1:2479", "127.0.0.1:2379,127.0.0.2:2379"]
REVISIONS = ["2", "5", "5", "7", "7", "9", "9", "999"]
LEASES = ["1234", "694d5765fc71500b", "abcd"]
FORMATS = ["json", "json", "json", "simple", "fields", "fields", "table", "protobuf"]

# The first pattern that matches "PROGRAM COMMAND NAME PLACEHOLDER" counts. An argument has no name.
USUAL = [
    (r"^etcd[cu]tl .* --write-out ", FORMATS),
    (r"^(kvsnap|kvwal|etcdutl) .*--(write-out|output) ", ["simple", "table", "json", "jsonl", "raw"]),
    (r"--write-out ", [*FORMATS, "json", "jsonl", "jsonl", "jsonl", "raw"]),
    (r"--(to-)?endpoints ", ENDPOINTS),
    (r"--(to-|dest-)?context ", ["main", "other"]),
    (r"--(dest-)?user ", [LOGIN, "root", "alice:secret", "root:wrong", "root:"]),
    (r"password ", ["secret", "two words"]),
    (r"--discovery-srv ", ["example.invalid"]),
    (r"(cacert|ca-file) ", ["certs/ca.crt", "certs/ca.crt", "empty.pem"]),
    (r"-(cert|cert-file) ", ["certs/a/member.crt", "empty.pem"]),
    (r"-(key-file|dest-key) |^(kv|etcd)ctl .*--key ", ["certs/a/member.key", "empty.pem"]),
    (r"-uri ", ["spiffe://example.invalid/a"]),
    (r"--consistency ", ["l", "s"]),
    (r"--order ", ["ASCEND", "descend"]),
    (r"--sort-by ", ["CREATE", "KEY", "MODIFY", "VALUE", "version"]),
    (r"--filter ", ["noput", "nodelete"]),
    (r"--mode ", ["overwrite", "create"]),
    (r"--format ", ["kvd", "etcd"]),
    (r"--auth ", ["reset", "keep", "off"]),
    (r"--load ", ["s"]),
    (r"--type ", ["put", "put,delete,txn"]),
    (r"--values ", ["none", "escaped", "hex"]),
    (r"--delim ", ["/", "p"]),
    (r"--(lease|id) |lease .* ID$", LEASES),
    (r"--cluster-id |--history ", ["{cluster}", "abc123"]),
    (r"--ttl |TTL$", ["3600", "7200"]),
    (r"(--|-)(rev|revision) |REVISION$|INDEX$", REVISIONS),
    (r"(--|-)(at|since|until) ", ["now", "now", "now", "yesterday"]),
    (r"--max-(request|recv)-bytes ", ["100000", "10"]),
    (r"--(wait|watch|interval|settle|duration|warm-up|compact-every) ", ["100ms"]),
    (r"--(keep-)?days ", ["14"]),
    (r"--target-version ", ["3.6"]),
    (r"--peer-urls ", ["http://127.0.0.1:2680"]),
    (r"--(initial-advertise|listen)-peer-urls ", ["http://localhost:3380", "https://127.0.0.1:3380"]),
    (r"-client-urls ", ["http://localhost:3379", "https://127.0.0.1:3379"]),
    (r"-urls |--peer ", ["http://127.0.0.1:3381"]),
    (r"--initial-cluster ", ["default=http://localhost:3380", "default=https://127.0.0.1:3380,b=https://127.0.0.1:3480"]),
    (r"--initial-cluster-state ", ["new", "existing"]),
    (r"--name ", ["default", "b"]),
    (r"--heartbeat-interval ", ["50"]),
    (r"--election-timeout ", ["2000"]),
    (r"--quota-backend-bytes ", ["8589934592"]),
    (r"--auto-compaction-mode ", ["periodic", "revision"]),
    (r"--tls-m..-version ", ["TLS1.2", "TLS1.3"]),
    (r"--log-level ", ["debug", "warn"]),
    (r"--log-format ", ["json", "console"]),
    (r"--log-outputs ", ["stderr", "default"]),
    (r"--audit-log ", ["admin"]),
    (r"--auth-token ", ["simple"]),
    (r"--cors ", ["*", "https://example.invalid"]),
    (r"--bcrypt-cost ", ["4"]),
    (r"--archive ", ["backups/log"]),
    (r"--snapshot ", ["saved.snap", "saved.db", "backups"]),
    (r"--(identity|config|encrypt-to) |-crl-file ", ["value.txt", "empty.pem"]),
    (r"--remote ", ["./new", "./new", "{work}/new", "new"]),
    (r"kvsnap (backup|setup) --to ", ["backups", "new"]),
    (r"archive --to ", ["backups/log", "new"]),
    (r"kvsnap (status|test|setup) --data-dir |kvsnap backup .*DATA_DIR$|archive .*DATA_DIR$", [LIVE]),
    (r"-dir ", ["new"]),
    (r"repair .*DATA_DIR$", ["stopped", "damaged"]),
    (r"^kvwal .*DIR$", ["stopped", "stopped", "damaged", "backups/log"]),
    (r"(BACKUPS|DIR)$", ["backups"]),
    (r"DAMAGED$", ["damaged", "damaged.snap", "saved.snap"]),
    (r"^etcdutl .*(SNAPSHOT|FILE)$", ["saved.db"]),
    (r"restore .*SNAPSHOT$", ["saved.snap", "saved.db", "stopped", "backups", "backups"]),
    (r"SNAPSHOT\d?$", SNAPSHOTS),
    (r"import .*FILE", ["export.jsonl", "dump.jsonl", "-"]),
    (r"snapshot status .*FILE$", ["saved.snap", "saved.db"]),
    (r"FILE$", ["new.snap"]),
    (r"DEST$", ["127.0.0.1:2479"]),
    (r"^etcdctl .*MEMBER$", ["{learner}", "{member}", "abcd"]),
    (r"MEMBER$", ["{learner}", "{member}", "main", "abcd"]),
    (r"NAME:PASSWORD$", ["bob", "bob:secret", "alice:other", "bob:"]),
    (r"user .* NAME$", ["alice", "alice", "bob"]),
    (r"ROLE$", ["reader", "reader", "root", "writer"]),
    (r"KEY$", KEYS),
    (r"RANGE_END$", ["app0", "z"]),
    (r"PREFIX2?$|-prefix ", ["app/", "a", "none/"]),
    (r"(OLD|VALUE|NEW|FILE)$", ["3", "v", "-", "@value.txt", "@@v"]),
    (r" (N|BYTES|int|uint)$", ["1", "2", "3"]),
    (r" (TIME|duration)$", ["20s", "1m"]),
]
VALUES_OR_FILES = "VALUE|-|@FILE"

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
INPUTS = {"txn": TRANSACTIONS, "import": ['{"key":"k","value":"v"}\n', '{"key":"k","value":"v","lease":"abcd"}\n'],
          "watch": ["watch a --rev 5\n"]}
ANY_INPUT = ["secret\n", "secret\nsecret\n", "two words\ntwo words\n", "3"]

# Lines that an operator adds to a file of settings, or variables beside those of the program.
FOREIGN_SETTINGS = ["HEALTHCHECK_URL=https://monitor.invalid/ping?a=1;b=2", 'NOTIFY="mail -s backup root"', "COPY=$BACKUP_DIR/copy",
                    "MAX_LOGS=3", "keep these for the audit", "KEEP_DAY=30", "# a comment", "; another"]


def usual(program, command, name, placeholder):
    if placeholder == VALUES_OR_FILES:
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
