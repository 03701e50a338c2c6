#!/usr/bin/env python3
"""Compares the performance of kvd with that of etcd.

Runs the same load against one server after the other, each with new data on the same disk, and prints a table for each subject. The
last column says how many times better kvd is: more requests per second, or less time or memory. By default, it runs the tables that
take a few minutes each; --tables names others. The tables are Markdown; progress, spreads and targets go to standard error.
"""

import argparse
import os
import statistics
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import chart  # noqa: E402
import outages  # noqa: E402
import results  # noqa: E402
import testenv  # noqa: E402
from load import TURN, Figure  # noqa: E402
from results import Result, number  # noqa: E402
from tables import CLOSEST, TABLES, Settings, Table  # noqa: E402

KINDS = ("etcd", "kvd")


def measure(table: Table, settings: Settings, rounds: int, kinds: tuple) -> dict:
    """Measures the servers in turns. Returns a figure for each of them by name and x, with the medians of all rounds."""
    found = {kind: {} for kind in kinds}
    for at in range(rounds):
        waiting = [(kind, table.measure(kind, settings)) for kind in (reversed(kinds) if at % 2 else kinds)]
        while waiting:
            kind, figures = waiting.pop(0)
            for figure in figures:
                if figure is TURN:
                    waiting.append((kind, figures))
                    break
                print(f"{kind}: {figure.name}: {number(figure.value)} {figure.unit}", file=sys.stderr, flush=True)
                found[kind].setdefault((figure.name, figure.x), {}).setdefault(at, []).append(figure)

    def median(by_round: dict) -> Figure:
        figures = [figure for some in by_round.values() for figure in some]
        values = [figure.value for figure in figures]
        medians = {at: statistics.median(figure.value for figure in some) for at, some in by_round.items()}
        return replace(figures[0], value=statistics.median(medians.values()), rounds=medians,
                       spread=(min(values), max(values)) if len(values) > 1 else None)

    return {key: tuple(median(found[kind][key]) for kind in kinds) for key in found["kvd"]}


def name_of(figure: Figure) -> str:
    return figure.name if figure.x is None else f"{figure.x:,}: {figure.name}"


def results_of(subject: str, found: dict) -> list[Result]:
    def rounded(*values: float) -> list[float]:
        return [float(f"{value:.4g}") for value in values]

    def rounds(kvd: Figure, etcd: Figure) -> list[list[float]]:
        pairs = [rounded(value, etcd.rounds[at]) for at, value in kvd.rounds.items() if at in etcd.rounds]
        return pairs if len(pairs) > 1 else []

    return [Result(subject, name_of(kvd), kvd.unit, *rounded(kvd.value, etcd.value), kvd.is_context, rounds(kvd, etcd))
            if kvd.unit else Result(subject, name_of(kvd), "", kvd.value, etcd.value) for etcd, kvd in found.values()]


def print_table(table: Table, rows: list[Result]) -> None:
    print(f"\n{table.title}\n")
    if table.show:
        table.show(rows)
    else:
        print(results.markdown(rows))
    print(flush=True)
    for row in rows:
        if (target := table.targets.get(row.name)) and row.ratio is not None:
            verdict = "reached" if row.ratio >= target else "MISSED"
            print(f"{row.name}: {row.ratio:.2f}{results.range_text(row)}, target {target}: {verdict}", file=sys.stderr)


def print_alone(table: Table, found: dict) -> None:
    print(f"\n{table.title}\n\n{results.header('', 'kvd')}")
    for (kvd,) in found.values():
        print(results.row(results.label(name_of(kvd), kvd.unit), number(kvd.value)), flush=True)


def print_spreads(found: dict, kinds: tuple) -> None:
    for figures in found.values():
        if figures[0].spread:
            spreads = (f"{kind} {' to '.join(map(number, figure.spread))}" for kind, figure in zip(kinds, figures, strict=True))
            print(f"{name_of(figures[0])}: {', '.join(spreads)}", file=sys.stderr)


def report(saved: list[Result], image: Path) -> None:
    for subject, table in TABLES.items():
        if rows := [row for row in saved if row.table == subject]:
            print_table(table, rows)
    image.write_text(chart.draw(saved), encoding="utf-8")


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
    parser.add_argument("--cases", nargs="+", default=Settings.cases, metavar="PATTERN",
                        help="only these of objects, updates, requests, single, apiserver, distance, capacity, application,\n"
                        "neighbours, outages, disks, node, client, heavy, maintenance and tools, such as\n"
                        "'4 KiB', 'get, *', writes or 'leader, cut off, *'")
    parser.add_argument("--closest", action="store_true", help="only the cases in which etcd is ahead or close, apart from the table join")
    parser.add_argument("--results", type=Path, default=testenv.ROOT / "build/bench.jsonl", metavar="FILE",
                        help="merge the medians into this file, unless with --alone (default: build/bench.jsonl)")
    parser.add_argument("--chart", type=Path, metavar="FILE", help="measure nothing: print the saved results, and draw the README's chart")
    parser.add_argument("--bin", metavar="DIR", help="where kvd and kvctl are (default: build/release/bin)")
    parser.add_argument("--etcd", default="", metavar="FILE", help="another etcd than 3.7, or without Go, than Debian's")
    parser.add_argument("--seconds", type=float, default=Settings.seconds, help="of each load (default: %(default)s)")
    parser.add_argument("--keys", type=int, default=Settings.keys,
                        help="of the tables large and keys, up to 10000000 (default: %(default)s)")
    parser.add_argument("--objects", type=int, default=Settings.objects, help="of the table objects (default: %(default)s)")
    parser.add_argument("--gigabytes", type=float, default=Settings.gigabytes, help="of join, size, size3, pods (default: %(default)s)")
    parser.add_argument("--joins", type=int, default=Settings.joins, help="new members in join, size and size3 (default: %(default)s)")
    parser.add_argument("--minutes", type=float, default=Settings.minutes, help="of the table long (default: %(default)s)")
    parser.add_argument("--rate", type=int, default=Settings.rate, help="updates per second in the table capacity (default: %(default)s)")
    outages.add_options(parser)
    parser.add_argument("--alone", action="store_true", help="measure only kvd")
    parser.add_argument("--members", type=int, nargs="+", default=Settings.sizes,
                        help="in the tables requests (default: 1 3), and client, heavy, maintenance and tools (default: 1)")
    parser.add_argument("--scale", type=float, default=Settings.scale, metavar="FACTOR",
                        help="multiplies the sizes in node, client, heavy, maintenance and tools (default: %(default)s)")
    parser.add_argument("--rounds", type=int, default=1, help="measure several times in turns, and print medians and ranges")
    parser.add_argument("--plot", type=Path, metavar="DIR", help="also draw the tables with curves as SVG files")
    options = parser.parse_args()
    # Go ignores the system's configuration of OpenSSL, which can demand a costlier key exchange, so kvd must too.
    os.environ["OPENSSL_CONF"] = os.devnull
    if options.rate < 1:
        parser.error("--rate must be at least 1")
    if options.chart:
        if not options.results.exists():
            parser.error(f"{options.results} does not exist: measure some tables first")
        report(results.load(options.results), options.chart)
        return 0
    if options.closest:
        options.tables, options.cases = list(CLOSEST), CLOSEST.values()
    if options.bin:
        os.environ["KVD_BIN_DIR"] = str(Path(options.bin).resolve())
    settings = Settings(seconds=options.seconds, keys=options.keys, gigabytes=options.gigabytes, sizes=tuple(options.members),
                        objects=options.objects, minutes=options.minutes, etcd=options.etcd, joins=options.joins,
                        rate=options.rate, outage=outages.options_of(parser, options), cases=tuple(options.cases), scale=options.scale)
    etcd = options.etcd or testenv.tool("etcd", "etcd-server")
    print(subprocess.check_output([etcd, "--version"], text=True).splitlines()[0])
    for subject in TABLES if "all" in options.tables else options.tables:
        table = TABLES[subject]
        kinds = KINDS if table.has_peer and not options.alone else ("kvd",)
        try:
            found = measure(table, settings, options.rounds, kinds)
        except testenv.MissingTool as missing:
            print(f"\n{table.title}\nnot measured: {missing}")
            continue
        print_spreads(found, kinds)
        if not table.has_peer:
            found = {key: (replace(kvd, value=0, rounds={}), kvd) for key, (kvd,) in found.items()}
        elif options.alone:
            print_alone(table, found)
            continue
        rows = results_of(table.part_of or subject, found)
        print_table(table, rows)
        results.save(options.results, rows)
        if options.plot:
            options.plot.mkdir(parents=True, exist_ok=True)
            plot(options.plot, subject, table, found)
    return 0


if __name__ == "__main__":
    sys.exit(main())
