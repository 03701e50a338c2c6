#!/usr/bin/env python3
"""Compares the performance of kvd with that of etcd.

Runs the same load against one server after the other, each with new data on the same disk, and prints a table for each subject. The
last column says how many times better kvd is: more requests per second, or less time or memory. By default, it runs the tables that
take a few minutes each; --tables names others.
"""

import argparse
import os
import statistics
import subprocess
import sys
from dataclasses import replace
from math import inf
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv  # noqa: E402
from load import Figure  # noqa: E402
from tables import TABLES, Settings, Table  # noqa: E402

KINDS = ("etcd", "kvd")


def measure(table: Table, settings: Settings, rounds: int, kinds: tuple) -> dict:
    """Measures the servers in turns. Returns a figure for each of them by name and x, with the medians of all rounds."""
    found = {kind: {} for kind in kinds}
    for _ in range(rounds):
        for kind in kinds:
            for figure in table.measure(kind, settings):
                print(f"\r\033[K{kind}: {figure.name}: {number(figure.value)} {figure.unit}", end="", file=sys.stderr, flush=True)
                found[kind].setdefault((figure.name, figure.x), []).append(figure)
    print("\r\033[K", end="", file=sys.stderr, flush=True)

    def median(figures: list) -> Figure:
        values = [figure.value for figure in figures]
        return replace(figures[0], value=statistics.median(values), spread=(min(values), max(values)) if rounds > 1 else None)

    return {key: tuple(median(found[kind][key]) for kind in kinds) for key in found["kvd"]}


def times_better(etcd: Figure, kvd: Figure) -> float:
    """Returns infinity or 0 if one of the servers did not answer any request in the time of the measurement."""
    if not etcd.value or not kvd.value:
        return inf if kvd.value else 0
    return kvd.value / etcd.value if etcd.more_is_better else etcd.value / kvd.value


def number(value: float) -> str:
    return f"{value:,.0f}" if value >= 1000 else f"{value:.3g}"


def print_table(table: Table, found: dict) -> None:
    if table.show:
        print(f"\n{table.title}")
        table.show(found)
        return
    print(f"\n{table.title}\n{'':48} {'etcd':>9} {'kvd':>9}      {'better':>8}")
    for (name, x), (etcd, kvd) in found.items():
        text = name if x is None else f"{x:>10,} {name}"
        factor, target = times_better(etcd, kvd), table.targets.get(name)
        better = "" if not kvd.unit else "no answer" if factor == inf else f"{number(factor)}x"  # counts have no unit
        verdict = "" if target is None else f"  target {target}x: {'reached' if factor >= target else 'MISSED'}"
        print(f"{text:48} {number(etcd.value):>9} {number(kvd.value):>9} {etcd.unit:4} {better:>9}{verdict}")
        if etcd.spread:
            for word, of_etcd, of_kvd in zip(("lowest", "highest"), etcd.spread, kvd.spread):
                print(f"{word:>48} {number(of_etcd):>9} {number(of_kvd):>9}")
    sys.stdout.flush()


def print_alone(table: Table, found: dict) -> None:
    print(f"\n{table.title}")
    for (name, x), (kvd,) in found.items():
        spread = f"  {number(kvd.spread[0])} to {number(kvd.spread[1])}" if kvd.spread else ""
        print(f"{name if x is None else f'{x:>10,} {name}':48} {number(kvd.value):>9} {kvd.unit:4}{spread}", flush=True)


def plot(directory: Path, subject: str, table: Table, found: dict) -> None:
    """Draws the curves of the table with gnuplot, each in a diagram of its own."""
    names = list(dict.fromkeys(name for name, x in found if x is not None))
    if not names:
        return
    script = [f'set terminal svg size 700,{260 * len(names)}', f'set output "{directory / subject}.svg"',
              f'set multiplot layout {len(names)},1 title "{table.title}"', "set logscale xy", "set grid", "set key left"]
    for name in names:
        points = [(x, pair) for (of, x), pair in found.items() if of == name]
        script += [f'set title "{name}"', f'set ylabel "{points[0][1][0].unit}"',
                   "plot " + ", ".join(f'"-" title "{kind}" with linespoints' for kind in KINDS)]
        for at, _ in enumerate(KINDS):
            script += [*(f"{x} {pair[at].value}" for x, pair in points if pair[at].value), "e"]
    subprocess.run(["gnuplot"], input="\n".join(script), text=True, check=True)


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/dev bench", description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    short = [name for name, table in TABLES.items() if not table.is_long]
    parser.add_argument("--tables", nargs="+", default=short, choices=[*TABLES, "all"], metavar="NAME",
                        help="\n".join(f"{name}: {table.title}{' (long)' * table.is_long}" for name, table in TABLES.items())
                        + "\nall; default: those that are not long")
    parser.add_argument("--bin", metavar="DIR", help="where kvd and kvctl are (default: build/release/bin)")
    parser.add_argument("--etcd", default="", metavar="FILE", help="another etcd than 3.7, or without Go, than Debian's")
    parser.add_argument("--seconds", type=float, default=Settings.seconds, help="of each load (default: %(default)s)")
    parser.add_argument("--keys", type=int, default=Settings.keys,
                        help="of the tables large and keys, up to 10000000 (default: %(default)s)")
    parser.add_argument("--objects", type=int, default=Settings.objects, help="of the table objects (default: %(default)s)")
    parser.add_argument("--gigabytes", type=float, default=Settings.gigabytes, help="of size, size3 and pods (default: %(default)s)")
    parser.add_argument("--minutes", type=float, default=Settings.minutes, help="of the table long (default: %(default)s)")
    parser.add_argument("--alone", action="store_true", help="measure only kvd")
    parser.add_argument("--members", type=int, nargs="+", default=Settings.sizes, help="in the table requests (default: 1 3)")
    parser.add_argument("--rounds", type=int, default=1, help="measure several times in turns, and print medians with their spread")
    parser.add_argument("--plot", type=Path, metavar="DIR", help="also draw the tables with curves as SVG files")
    options = parser.parse_args()
    if options.bin:
        os.environ["KVD_BIN_DIR"] = str(Path(options.bin).resolve())
    settings = Settings(seconds=options.seconds, keys=options.keys, gigabytes=options.gigabytes, sizes=tuple(options.members),
                        objects=options.objects, minutes=options.minutes, etcd=options.etcd)
    etcd = options.etcd or testenv.tool("etcd", "etcd-server")
    print(subprocess.check_output([etcd, "--version"], text=True).splitlines()[0])
    for subject in TABLES if "all" in options.tables else options.tables:
        table = TABLES[subject]
        try:
            found = measure(table, settings, options.rounds, ("kvd",) if options.alone else KINDS)
        except testenv.MissingTool as missing:
            print(f"\n{table.title}\nnot measured: {missing}")
            continue
        (print_alone if options.alone else print_table)(table, found)
        if options.plot and not options.alone:
            options.plot.mkdir(parents=True, exist_ok=True)
            plot(options.plot, subject, table, found)
    return 0


if __name__ == "__main__":
    sys.exit(main())
