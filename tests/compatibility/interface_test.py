#!/usr/bin/env python3
"""The options, settings, exit codes, JSON keys, metrics and headers that the manual of the last release documents still exist.

Each is a fact, in one line. Some are observed with the programs of the release, which are in KVD_RELEASE_DIR, and with those of this
build. The others are read from both manuals, whose reference the programs generate.
"""

import json
import os
import re
import sys
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from cluster import Cluster
from content import run
from departures import DEPARTURES
from manual import released_manual

# In this order, against a running server. Each is run once for every format in braces.
ONLINE = """
kvctl put a 1 --prev-kv {}; kvctl put dir/b 2; kvctl get a {}; kvctl get missing; kvctl get a --rev 999; kvctl get --nonsense
kvctl get a --count-only {}; kvctl put a 2 --if-absent {}; kvctl put a 2 --if-version 99; kvctl cas a 1 1 {}; kvctl cas a 7 8
kvctl incr a {}; kvctl put text x; kvctl incr text; kvctl del text --prev-kv {}; kvctl put a 1 --lease 1234; kvctl put a @missing
kvctl ls {}; kvctl du {}; kvctl log a {}; kvctl diff a --from-rev 2 {}; kvctl export; kvctl watch a --rev 2 --once {}
kvctl lease grant 600 {}; kvctl lease list {}; kvctl lease timetolive 1234 {}; kvctl lease revoke 1234; kvctl lock l -- false
kvctl lock a -- true; kvctl wait key missing --timeout 2s; kvctl endpoint status {}; kvctl endpoint health {}; kvctl endpoint hashkv {}
kvctl member list {}; kvctl member remove 1234; kvctl alarm list {}; kvctl version {}; kvctl compaction 3; kvctl get a --rev 2
kvctl snapshot save backup; kvctl snapshot status backup {}; kvctl snapshot status missing; kvctl import missing; kvctl import log
kvctl user add root:r; kvctl user add root:r; kvctl user grant-role root root; kvctl user get root {}; kvctl user list {}
kvctl role add r; kvctl role grant-permission r read a; kvctl role get r {}; kvctl role list {}; kvctl auth status {}
kvctl auth enable; kvctl get a; kvctl get a --user root:wrong; kvctl auth disable --user root:r
"""
OFFLINE = """
kvctl get a --timeout 200ms; kvctl nonsense; kvd --nonsense; kvd config check; kvd config check --election-timeout 1
kvd config check --config-file missing; kvd config check --config-file stars.conf
kvsnap info backup {}; kvsnap info data {}; kvsnap verify backup {}; kvsnap ls backup {}; kvsnap get backup a {}
kvsnap dump backup {}; kvsnap du backup {}; kvsnap hash backup {}; kvsnap get backup missing; kvsnap info missing; kvsnap verify log
kvsnap restore backup --data-dir one; kvsnap restore backup --data-dir data
kvsnap restore backup --data-dir a --name a --initial-cluster a=http://localhost:2380,b=http://localhost:2381
kvwal ls data {}; kvwal dump data {}; kvwal verify data {}; kvwal stat data {}; kvwal grep a data {}; kvwal ls missing
"""
ROUTES = ("/health", "/livez", "/readyz", "/version", "/metrics")
USAGE = 64


def commands():
    for program in ("kvd", "kvctl", "kvsnap", "kvwal"):
        yield program
        yield from (f"{program} {name}" for name in re.findall(r"(?m)^  ([a-z][a-z-]*(?: [a-z-]+)?)  ", run(f"{program} --help").stdout))


def options(of_commands):
    for command in of_commands:
        done = run(f"{command} --help")
        yield f"exit {command} --help: {done.returncode}"
        for names in re.findall(r"(?m)^  (?:(-\w), )?(--[\w-]*\w)\s", done.stdout):
            yield from (f"option {command} {name}" for name in names if name)


def is_hidden_option(fact):
    """kvd's help leaves out those options of etcd that it only recognises."""
    return fact.startswith("option kvd --") and "is not an option" not in run(f"kvd config check {fact.split()[2]}=1").stderr


def keys(value, path=""):
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from keys(inner, f"{path}.{key}")
    elif isinstance(value, list):
        for inner in value:
            yield from keys(inner, f"{path}[]")
    else:
        yield f"{path} {'number' if type(value) in (int, float) else type(value).__name__}"


def json_keys(source, text):
    while (text := text.lstrip()).startswith(("{", "[{")):
        value, end = json.JSONDecoder().raw_decode(text)
        yield from (f"json {source}: {key}" for key in keys(value))
        text = text[end:]


def results(script, server):
    for template in re.split("; |\n", script.strip()):
        for line in dict.fromkeys(template.format(f"-w {form}") for form in ("json", "jsonl")):
            done = run(line, server)
            if done.returncode != USAGE or "nonsense" in line:  # a later build may accept more
                yield f"exit {line}: {done.returncode}"
            yield from json_keys(line, done.stdout)


def routes(server):
    for route in ROUTES:
        status, body = server.http(route, timeout=60)
        yield f"route {route}: {status}"
        yield from json_keys(route, body)
        for name, labels in re.findall(r"(?m)^(\w+)\{(.*)\}", body):
            yield from (f"label {label} of {name}" for label in re.findall(r'(\w+)="', labels))


def observed(of_commands):
    with Cluster("kvd", 1) as cluster:
        server = cluster.servers[0]
        (server.directory / "stars.conf").write_text("cors = *\nhost-whitelist = *\n")
        facts = {*options(of_commands), *results(ONLINE, server), *routes(server)}
        server.terminate()
        return facts | set(results(OFFLINE, server))


def listed(manual):
    for page in manual.glob("man/*.[18]"):
        text = page.read_text()
        yield from (f"metric {name} {kind}" for name, kind in re.findall(r"(?m)^\.It Li (\w+) Pq (\w+)$", text))
        yield from (f"setting {name}" for line in re.findall(r"(?m)^\.It Ev (.*)", text) for name in re.findall(r"[A-Z_]{3,}", line))
        yield from (f"exit code {page.stem} {code}" for code in re.findall(r"(?m)^\.It (\d+)$", text.partition(".Sh EXIT STATUS")[2]))
    yield from (f"header {name}" for name in re.findall(r"(?m)^(\S+) documented$", (manual / "tests/install/headers.txt").read_text()))


def is_documented(fact, words):
    """A key of JSON or a label counts only if the manual has its name, or that of its metric."""
    name = re.fullmatch(r"json .*\.(\w+)(?:\[\])* \w+|label \w+ of (\w+?)(?:_bucket|_sum|_count)?", fact)
    return not name or (name[1] or name[2]) in words


class Interface(unittest.TestCase):
    maxDiff = None

    def test_what_the_release_documents_still_holds(self):
        with released_manual([]) as manual, mock.patch.dict(os.environ, KVD_BIN_DIR=os.environ["KVD_RELEASE_DIR"]):
            of_release = list(commands())
            pages = [*manual.glob("man/*.[1-8]"), *manual.glob("man/guides/*.md")]
            words = set(re.findall(r"\w+", " ".join(page.read_text() for page in pages)))
            promised = {fact for fact in observed(of_release) if is_documented(fact, words)} | set(listed(manual))
        kinds = {fact.split()[0] for fact in promised}
        self.assertEqual(kinds, {"option", "exit", "json", "route", "label", "metric", "setting", "header"})

        lost = sorted(fact for fact in promised - observed(of_release) - set(listed(testenv.ROOT)) if not is_hidden_option(fact))
        patterns = [one.facts for one in DEPARTURES if one.facts]
        self.assertEqual([fact for fact in lost if not any(re.search(pattern, fact) for pattern in patterns)], [], "no longer true")
        self.assertEqual([pattern for pattern in patterns if not any(re.search(pattern, fact) for fact in lost)], [], "no longer needed")


if __name__ == "__main__":
    unittest.main()
