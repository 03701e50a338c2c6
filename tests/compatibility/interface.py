"""Observes what the build in KVD_BIN_DIR offers to programs, as one line for each fact."""

import json
import re
import subprocess

import testenv
from cluster import Cluster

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


def run(line, server=None):
    program, *words = line.split()
    return subprocess.run([testenv.binary(program), *words], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False,
                          cwd=server and server.directory, timeout=120 * testenv.time_scale(),
                          env=testenv.environment(**{"KVCTL_ENDPOINTS": server.endpoint} if server else {}))


def options():
    for program in ("kvd", "kvctl", "kvsnap", "kvwal"):
        commands = re.findall(r"^  ([a-z][a-z-]*(?: [a-z-]+)?)  ", run(f"{program} --help").stdout, re.MULTILINE)
        common = set()
        for command in (program, *(f"{program} {name}" for name in commands)):
            yield f"command {command}"
            listed = re.findall(r"^  (?:(-\w), )?(--[\w-]*\w)\s", run(f"{command} --help").stdout, re.MULTILINE)
            names = {name for pair in listed for name in pair if name}
            yield from (f"option {command} {name}" for name in names - common)
            common = common or names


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


def pages(server):
    for route in ROUTES:
        status, body = server.http(route, timeout=60)
        yield f"route {route}: {status}"
        yield from json_keys(route, body)
        yield from (f"metric {metric}" for metric in re.findall(r"^# TYPE (.*)", body, re.MULTILINE))
        for name, labels in re.findall(r"^(\w+)\{(.*)\}", body, re.MULTILINE):
            yield from (f"label {name} {label}" for label in re.findall(r'(\w+)="', labels))


def observe():
    with Cluster("kvd", 1) as cluster:
        server = cluster.servers[0]
        (server.directory / "stars.conf").write_text("cors = *\nhost-whitelist = *\n")
        facts = {*options(), *results(ONLINE, server), *pages(server)}
        server.terminate()
        return facts | set(results(OFFLINE, server))
