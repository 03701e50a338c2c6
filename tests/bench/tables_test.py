#!/usr/bin/env python3
"""Tiny samples of the tables of the libraries and the tools, without their peers. The loads check their own results."""

import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))

import heavy
import libraries
from stores import Options


def measured(table, *cases: str) -> dict[str, float]:
    options = Options("kvd", seconds=0.02, scale=0.001, wants=lambda case: not cases or case in cases)
    return {figure.name: figure.value for figure in table(options) if figure.name}


class Samples(unittest.TestCase):
    def check(self, found: dict[str, float], *names: str) -> None:
        self.assertLessEqual(set(names), set(found))
        self.assertGreater(min(found.values()), 0, found)

    def test_a_row_of_the_nodes_is_compared_with_each_peer_that_can_run_it(self) -> None:
        leader, follower = "writes of 512 B, 1 caller", "reads at a follower, 64 callers"
        found = measured(libraries.measure_nodes, leader, follower)
        self.check(found, f"{leader}: hashicorp/raft", f"{leader}: dragonboat", f"{follower}: dragonboat")
        self.assertEqual(len(found), 3)

    def test_the_client_runs_with_a_server_and_embedded(self) -> None:
        self.check(measured(libraries.measure_clients), "open 10 watches", "list 100 keys", "embedded: puts with their events")

    def test_a_command_without_a_peer_comes_with_a_plain_read(self) -> None:
        self.check(measured(heavy.measure_tools, "leases"), "export of 10 keys with leases", "export of 10 keys with leases: plain read")


if __name__ == "__main__":
    unittest.main()
