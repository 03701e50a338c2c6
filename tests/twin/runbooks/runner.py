"""Runs procedures on both servers and judges them. As a program, it is one such run: SERVER PROCEDURE."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import judge
import testenv
from outcomes import observe
from runbooks.catalog import PROCEDURES
from runbooks.lab import Lab

RUN_SECONDS_MAX = 900 * testenv.time_scale()
# With etcd, every step must work. If only kvd completes it, the procedure is wrong.
PASSING = (judge.SAME, judge.ON_PURPOSE)


def select(words: list) -> list:
    """Takes names of procedures or of pages. Without any, returns all procedures."""
    chosen = {word: [name for name in PROCEDURES if word in (name, name.split("/")[0])] for word in words}
    if unknown := [word for word, names in chosen.items() if not names]:
        sys.exit(f"no such procedure: {', '.join(unknown)}; tools/dev twin --procedures --print lists them")
    return [name for names in chosen.values() for name in names] or list(PROCEDURES)


def run_on(server: str, name: str, directory: Path) -> dict:
    """Returns the outcomes by step. All processes, mounts and addresses end with the namespaces."""
    directory.mkdir()
    command = [testenv.tool("setpriv", "util-linux"), "--pdeathsig", "KILL", testenv.tool("unshare", "util-linux"), "--mount", "--net",
               "--pid", "--kill-child", "--mount-proc", sys.executable, "-B", "-m", "runbooks.runner", server, name]
    environment = os.environ | {"PYTHONPATH": f"{testenv.ROOT}/tests/twin:{testenv.ROOT}/tests/support"}
    with open(directory / "transcript", "wb") as log:
        try:
            return json.loads(subprocess.check_output(command, cwd=directory, stderr=log, env=environment, timeout=RUN_SECONDS_MAX))
        except subprocess.SubprocessError as error:
            print(error, (directory / "transcript").read_text(errors="replace")[-3000:], sep="\n")
            return {}


def report(name: str, etcd: dict, kvd: dict, verbose: bool) -> tuple:
    """Returns whether the procedure passes, and the text to print."""
    steps = judge.compare(name, etcd, kvd)
    passed = all(verdict in PASSING and on_etcd.kind == judge.COMPLETE for _, verdict, on_etcd, _ in steps)
    refused = ", ".join(step for step, verdict, *_ in steps if verdict == judge.ON_PURPOSE)
    lines = [f"{name}: " + ("FAILED" if not passed else f"refused on purpose ({refused})" if refused else "works")]
    lines += [f"  {verdict}: {step}\n    etcd: {on_etcd}\n    kvd:  {on_kvd}" for step, verdict, on_etcd, on_kvd in steps
              if verdict != judge.SAME and (verbose or not passed)]
    return passed, "\n".join(lines)


def passes(name: str, verbose: bool) -> bool:
    directory = Path(tempfile.mkdtemp(prefix=f"twin-{name.replace('/', '-')}-"))
    with ThreadPoolExecutor() as pool:
        passed, text = report(name, *pool.map(lambda server: run_on(server, name, directory / server), ("etcd", "kvd")), verbose)
    print(text if passed else f"{text}\n  logs in {directory}", flush=True)
    if passed:
        shutil.rmtree(directory)
    return passed


def run_all(names: list, jobs: int, verbose: bool) -> int:
    began = time.monotonic()
    with ThreadPoolExecutor(jobs) as pool:
        results = list(pool.map(lambda name: passes(name, verbose), names))
    failed = [name for name, passed in zip(names, results, strict=True) if not passed]
    print(f"{len(names)} procedures in {time.monotonic() - began:.0f} s; failed:", *failed or ["none"])
    return 1 if failed else 0


def main(server: str, name: str) -> None:
    if os.getpid() != 1:
        sys.exit("this changes mounts and addresses, so it needs its own namespaces: use tools/dev twin --procedures")
    lab = Lab(server)
    outcome = observe(PROCEDURES[name], lab)
    print(json.dumps(lab.steps | {"the procedure": outcome}), flush=True)
    os._exit(0)


if __name__ == "__main__":
    main(*sys.argv[1:])
