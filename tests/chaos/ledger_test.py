#!/usr/bin/env python3
"""The ledger of libraft/example, whose state is on disk, applies each transfer once under kills and lost disks.

Every transfer moves 1 from the bank to an account of its own. So that account has 1 if the transfer was acknowledged, and
0 or 1 if not, and the bank has paid exactly their sum.
"""

import itertools
import select
import shutil
import subprocess
import sys
import tempfile
import threading
import unittest
from contextlib import suppress
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from ports import free_port
from waiting import wait_until

PATIENCE_SECONDS = 60
# More than the example keeps in its log, so a member that misses them needs a snapshot.
TRANSFERS_PER_SNAPSHOT = 130


class Ledger:
    def __init__(self, directory: Path, number: int, ports: list):
        self.directory, self.log = directory / str(number), directory / f"{number}.log"
        self.command = [str(word) for word in (testenv.binary("ledger"), self.directory, number, *ports)]
        self.lock = threading.Lock()
        self.process = None

    def start(self) -> None:
        with self.lock, self.log.open("ab") as log:
            self.process = subprocess.Popen(self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, bufsize=0)

    def kill(self) -> None:
        """Does not wait for the request that is under way."""
        if self.process is None:
            return
        self.process.kill()
        with self.lock, self.process:
            self.process = None

    def ask(self, line: str) -> str:
        with self.lock, suppress(BrokenPipeError):
            if self.process is not None:
                self.process.stdin.write(f"{line}\n".encode())
                assert select.select([self.process.stdout], [], [], PATIENCE_SECONDS)[0], f"no response to {line}"
                return self.process.stdout.readline().decode().strip() or "error"
        return "error"

    def balance(self, account: str) -> int:
        responses = []
        wait_until(lambda: responses.append(self.ask(account)) or not responses[-1].startswith("error"), "a read", PATIENCE_SECONDS)
        return int(responses[-1])


class LedgerTest(unittest.TestCase):
    def setUp(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="ledger-test-")))
        ports = [free_port() for _ in range(3)]
        self.nodes = [Ledger(directory, number, ports) for number in (1, 2, 3)]
        self.numbers, self.sent, self.acknowledged = itertools.count(), [], []
        self.stopping = threading.Event()
        self.clients = [threading.Thread(target=self.transfer, args=(node,)) for node in self.nodes]
        for node, client in zip(self.nodes, self.clients, strict=True):
            node.start()
            client.start()
            self.addCleanup(node.kill)
        self.addCleanup(self.stop_clients)

    def transfer(self, node: Ledger) -> None:
        while not self.stopping.wait(0.02):
            if node.process is not None:
                self.sent.append(account := f"account{next(self.numbers)}")
                if node.ask(f"bank {account} 1") == "done":
                    self.acknowledged.append(account)

    def stop_clients(self) -> None:
        self.stopping.set()
        for client in self.clients:
            client.join()

    def await_transfers(self, count: int) -> None:
        wanted = len(self.acknowledged) + count
        wait_until(lambda: len(self.acknowledged) >= wanted, "transfers are acknowledged", PATIENCE_SECONDS)

    def restart(self, node: Ledger, lost: tuple, event: str) -> None:
        """The node loses these folders, and logs `event` when it is back."""
        node.kill()
        for name in lost:
            shutil.rmtree(node.directory / name)
        self.await_transfers(10 if lost else TRANSFERS_PER_SNAPSHOT)
        logged = node.log.stat().st_size
        node.start()
        wait_until(lambda: f"event={event}".encode() in node.log.read_bytes()[logged:], event, PATIENCE_SECONDS)
        node.balance("bank")

    def inflict_faults(self) -> None:
        one, two, three = self.nodes
        self.await_transfers(30)
        self.restart(one, (), "snapshot-installed")
        self.restart(two, ("node", "accounts"), "snapshot-installed")
        self.restart(three, ("accounts",), "repair-completed")
        self.restart(one, ("node",), "snapshot-installed")
        self.assertEqual(len(list(one.directory.glob("node/state.replaced-at-*"))), 1)
        for _ in range(2):
            for action in (Ledger.kill, Ledger.start):
                for node in self.nodes:
                    action(node)
            self.await_transfers(30)

    def test_each_transfer_is_applied_once(self):
        try:
            self.inflict_faults()
        except AssertionError:
            for node in self.nodes:
                print(node.log, *node.log.read_text().splitlines()[-20:], sep="\n")
            raise
        self.stop_clients()
        for node in self.nodes:  # a node applies its transfers in order, so none is under way afterwards
            wait_until(lambda node=node: node.ask("nobody bank 1") == "refused", "a last command", PATIENCE_SECONDS)
        for node in self.nodes:
            balances = {account: node.balance(account) for account in self.sent}
            self.assertEqual([account for account in self.acknowledged if balances[account] != 1], [])
            self.assertLessEqual(set(balances.values()), {0, 1})
            self.assertEqual(node.balance("bank"), -sum(balances.values()))


if __name__ == "__main__":
    unittest.main()
