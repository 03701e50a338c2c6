"""Asks promtool which alerts would fire if members went on as they did between two scrapes."""

import json
import re
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import testenv
from server import Server

MINUTES = 30  # longer than any rule waits
FIRING = 'count by (alertname, severity) (ALERTS{alertstate="firing"})'


@dataclass(frozen=True)
class Scrape:
    instance: str
    time: float
    values: dict[tuple[str, str], float]  # by name and labels
    gauges: set[str]


@dataclass(frozen=True)
class History:
    healthy: Scrape
    first: Scrape  # in trouble, like the last
    last: Scrape


def scrape(server: Server) -> Scrape:
    page = server.http("/metrics", timeout=60)[1]
    values = {(name, labels): float(value) for name, labels, value in re.findall(r"(?m)^(\w+)(?:\{(.*)\})? (\S+)$", page)}
    return Scrape(server.name, time.monotonic(), values, set(re.findall(r"(?m)^# TYPE (\w+) gauge$", page)))


def continued(history: History, names: set[str]) -> Iterator[dict[str, str]]:
    """Yields series with a value for each minute. Counters keep their rate. Gauges begin with their healthy value, because a rule may
    look at their trend, and then keep their last one."""
    first, last = history.first, history.last
    for (name, labels), value in last.values.items():
        if name not in names:
            continue
        if name in last.gauges:
            values = f"{history.healthy.values.get((name, labels), value):f} {value:f}+0x{MINUTES - 1}"
        else:
            values = f"{value:f}+{round((value - first.values.get((name, labels), 0)) * 60 / (last.time - first.time))}x{MINUTES}"
        yield {"series": f'{name}{{job="etcd",instance="{last.instance}",{labels}}}', "values": values}


def firing(rules: Path, histories: list[History], file: Path) -> set[str]:
    """Returns the alerts as NAME/SEVERITY. The test in `file` expects none, so promtool prints those that fire."""
    names = set(re.findall(r"(\w+)\{", rules.read_text(encoding="utf-8").replace("\\n", " ")))
    test = {"interval": "1m", "input_series": [series for history in histories for series in continued(history, names)],
            "promql_expr_test": [{"expr": FIRING, "eval_time": f"{MINUTES}m", "exp_samples": []}]}
    file.write_text(json.dumps({"rule_files": [str(rules)], "tests": [test]}, indent=1), encoding="utf-8")
    done = subprocess.run([testenv.tool("promtool", "prometheus"), "test", "rules", file], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, timeout=300, check=False)
    alerts = {"/".join(found) for found in re.findall(r'\{alertname="(\w+)", severity="(\w+)"\}', done.stdout)}
    if done.returncode != 0 and not alerts:
        raise RuntimeError(f"promtool cannot evaluate {file}: {done.stdout}")
    return alerts
