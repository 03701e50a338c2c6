#!/usr/bin/env python3
"""The benchmark's tables, its file of results and its chart show what was measured."""

import io
import re
import tempfile
import unittest
from contextlib import redirect_stdout
from math import inf, isclose
from pathlib import Path
from xml.etree import ElementTree

import chart
import compare
import results
import testenv
from load import Figure
from results import Result
from tables import TABLES, Settings, Table


def timed(name, kvd, etcd, table="table"):
    return Result(table, name, "s", kvd, etcd)


class Results(unittest.TestCase):
    def test_a_ratio_above_1_always_means_that_kvd_is_better(self):
        for unit, kvd, etcd, ratio in (("/s", 6, 2, 3), ("ms", 8, 2, 0.25), ("MiB", 2, 8, 4), ("s", 0, 1, 0), ("s", 1, 0, inf),
                                       ("/s", 0, 1, 0), ("MiB", 0, 1, inf), ("MiB", 1, 0, 0), ("kB", 0, 0, None), ("", 1, 2, None)):
            self.assertEqual(Result("table", "row", unit, kvd, etcd).ratio, ratio, (unit, kvd, etcd))

    def test_a_table_is_markdown_and_rounds_no_loss_away(self):
        rows = [Result("table", "updates", "/s", 2984, 999.7), timed("full list", 1, 0.999), timed("start", 0, 2),
                Result("table", "lower bound", "us", 3, 4, is_context=True), Result("table", "lost", "", 0, 1234)]
        self.assertEqual(results.markdown(rows).splitlines(), [
            "| | kvd | etcd | times better |", "|---|---|---|---|", "| updates per second | 2,980 | 1,000 | 3.0 |",
            "| full list, s | 1 | 0.999 | 0.99 |", "| start, s | no answer | 2 | 0 |", "| lower bound, us | 3 | 4 | |",
            "| lost | 0 | 1,234 | |"])

    def test_a_later_run_replaces_only_its_own_rows(self):
        with tempfile.TemporaryDirectory() as directory:
            path = Path(directory, "new/results.jsonl")
            results.save(path, [timed("a", 1, 2), timed("b", 1, 2)])
            results.save(path, [timed("b", 5, 6, "other"), timed("a", 3, 2)])
            self.assertEqual(results.load(path), [timed("a", 3, 2), timed("b", 1, 2), timed("b", 5, 6, "other")])


class Documents(unittest.TestCase):
    PLACES = {"node": "libraft/README.md", "client": "libkv/README.md"} | dict.fromkeys(
        ("heavy", "maintenance", "tools"), "man/guides/performance.md")

    def printed(self, subject, rows):
        with redirect_stdout(io.StringIO()) as output:
            compare.print_table(Table("", TABLES[subject].measure, show=TABLES[subject].show), rows)
        return output.getvalue().strip()

    def test_a_node_is_compared_with_the_better_peer(self):
        rows = [timed("a: hashicorp/raft", 1, 3), timed("a: dragonboat", 1, 2), Result("node", "b: failed: dragonboat", "", 0, 7)]
        self.assertEqual(self.printed("node", rows).splitlines()[2:], ["| a, s | 1 | 3 | 2 | 2.0 |", "| b: failed | 0 | | 7 | |"])

    def test_a_command_without_a_peer_is_compared_with_its_plain_read(self):
        rows = [timed("export", 30, 0), timed("export: plain read", 10, 0)]
        self.assertEqual(self.printed("tools", rows).splitlines()[2:], ["| export | 30 | 10 | 3.0 |"])

    def test_they_have_the_saved_tables_as_printed(self):
        for subject, path in self.PLACES.items():
            table = self.printed(subject, [one for one in Chart.SAVED if one.table == subject])
            self.assertTrue(f"\n{table}\n\n" in (testenv.ROOT / path).read_text(), f"{path} lacks this table:\n{table}")


class Rounds(unittest.TestCase):
    def measure(self, **times):
        """`times` has the samples of each round, by server. Returns the last line of the table, after saving and loading it."""
        self.order = []

        def figures(kind, _):
            self.order.append(kind)
            yield from (Figure("put", value, "s") for value in times[kind].pop(0))

        found = compare.measure(Table("title", figures), Settings(), len(times["kvd"]), compare.KINDS)
        with tempfile.TemporaryDirectory() as directory:
            path = Path(directory, "results.jsonl")
            results.save(path, compare.results_of("table", found))
            return results.markdown(results.load(path)).splitlines()[-1]

    def test_the_servers_alternate_and_the_range_compares_them_within_each_round(self):
        self.assertEqual(self.measure(kvd=[[1], [2], [9, 10, 90]], etcd=[[3], [4], [15]]), "| put, s | 2 | 4 | 2.0 (1.5 to 3.0) |")
        self.assertEqual(self.order, ["etcd", "kvd", "kvd", "etcd", "etcd", "kvd"])

    def test_one_round_has_no_range(self):
        self.assertEqual(self.measure(kvd=[[1, 2, 3]], etcd=[[4]]), "| put, s | 2 | 4 | 2.0 |")

    def test_a_round_without_an_answer_shows_in_the_range(self):
        self.assertEqual(self.measure(kvd=[[1], [0], [1]], etcd=[[2], [2], [2]]), "| put, s | 1 | 2 | 2.0 (0 to 2.0) |")


class Chart(unittest.TestCase):
    SAVED = results.load(testenv.ROOT / "tests/bench/results.jsonl")

    def test_bars_are_in_proportion_and_a_server_without_an_answer_gets_none(self):
        first, second = chart.PAIRS[:2]
        image = ElementTree.fromstring(chart.draw([timed(first.name, 1, 4, first.table), timed(second.name, 0, 4, second.table)]))
        bars = [(bar.get("fill"), float(bar.get("width"))) for bar in image.findall("{*}rect")[1:]]
        self.assertEqual(bars, [(chart.COLOURS["kvd"], chart.LONGEST / 4), (chart.COLOURS["etcd"], chart.LONGEST)])

    def test_a_count_of_zero_is_shown(self):
        pair = chart.PAIRS[0]
        self.assertRegex(chart.draw([Result(pair.table, pair.name, "", 0, 7)]), "(?s)>0 calls<.*>7 calls<")

    def test_the_chart_of_the_readme_shows_the_saved_results(self):
        self.assertEqual(len(chart.chosen(self.SAVED)), len(chart.PAIRS))
        self.assertEqual((testenv.ROOT / "man/guides/comparison.svg").read_text(), chart.draw(self.SAVED),
                         "run tools/dev bench --results tests/bench/results.jsonl --chart man/guides/comparison.svg")

    def test_the_manual_has_the_figures_of_the_chart(self):
        manual = (testenv.ROOT / "man/guides/performance.md").read_text().replace(",", "")
        cells = [(float(kvd), float(etcd)) for kvd, etcd in re.findall(r"(?=\| ([\d.]+) \| ([\d.]+) \|)", manual)]
        for _, result in chart.chosen(self.SAVED):
            self.assertTrue(any(isclose(kvd, result.kvd, rel_tol=0.03) and isclose(etcd, result.etcd, rel_tol=0.03)  # they are rounded
                                for kvd, etcd in cells), result)


if __name__ == "__main__":
    unittest.main()
