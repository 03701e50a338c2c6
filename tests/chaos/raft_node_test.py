#!/usr/bin/env python3
"""An application on raft::Node runs as real processes under kills, cut links, lost disks and changes of members.

Its history must be linearizable, and all members must serve and vote again after each fault. A seed decides the order of the
faults, their victims and the operations, but not the timing. With --from, the nodes begin with an older build, and are upgraded
and rolled back instead.
"""

import argparse
import random
import shutil
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[1] / folder) for folder in ("support", "soak")]

import testenv
from checkers.record import check_calls, check_end, check_order
from history import Record
from peer_network import PeerNetwork
from ports import free_port, release_ports
from register_nodes import Client, Node, history_of
from waiting import wait_until

FAULTS = ("kill_leader", "kill_all", "cut", "lose_disk", "lose_disk_of_majority", "replace_leader", "replace_unseen", "interrupt_change")
SIZE = 3
CLIENTS_PER_NODE = 2
WRITES_PER_STEP = 10
# How long members that must not elect a leader get to try it. If they are too slow, the run only proves less.
TEMPTATION_SECONDS = 2


class Run:
    def __init__(self, seed: int, faults: list, program: str, old_program: str = ""):
        self.seed, self.random = seed, random.Random(seed)
        self.new_program, self.old_program = program, old_program
        program = old_program or program
        self.faults = self.random.sample(faults, len(faults))
        self.directory = Path(tempfile.mkdtemp(prefix="raft-node-test-"))
        self.servers = [Node("node", str(number), self.directory / str(number), 0, free_port(), program=program, has_pipes=True)
                        for number in range(1, SIZE + len(faults) + 1)]
        self.members, self.spares = self.servers[:SIZE], self.servers[SIZE:]
        self.network = PeerNetwork(self)
        for node in self.servers:
            node.listen_port, node.known = self.network.listen_ports[node], tuple(self.members)
        self.clients = [Client(node, f"{seed} {node.name} {number}") for node in self.servers for number in range(CLIENTS_PER_NODE)]

    def wait(self, condition, what: str) -> None:
        def holds() -> bool:
            if ended := [node.name for node in self.servers if node.exit_status() not in (None, -9)]:
                raise AssertionError(f"nodes {ended} have ended by themselves")
            return condition()

        wait_until(holds, what, 60)

    def insist(self, node: Node, request: str, accepted: tuple = ("ok",)) -> list:
        responses = []
        self.wait(lambda: responses.append(node.ask(request)) or responses[-1][0] in accepted, f"node {node.name} does {request}")
        return responses[-1][1]

    def await_writes(self) -> None:
        wanted = sum(client.writes for client in self.clients) + WRITES_PER_STEP
        self.wait(lambda: sum(client.writes for client in self.clients) >= wanted, "writes are acknowledged")

    def await_voters(self, nodes: list) -> None:
        names = {node.name for node in self.members}
        self.wait(lambda: all(node.ask("get a")[0] == "ok" and node.roles()[1] == names for node in nodes), f"{names} serve and vote")

    def shuffled(self) -> list:
        return self.random.sample(self.members, len(self.members))

    def leader_first(self) -> list:
        return sorted(self.shuffled(), key=lambda node: node.roles()[0] != node.name)

    def wipe(self, node: Node) -> None:
        """The node keeps its options, unless they name no member that is left."""
        node.kill()
        shutil.rmtree(node.data_dir)
        if set(node.known) & set(self.members) == {node}:
            node.known, node.joins = tuple(self.members), True
        node.start()

    def add(self, through: Node) -> Node:
        new = self.spares.pop(0)
        self.members.append(new)
        new.known, new.joins = tuple(self.members), True
        for step in self.random.sample([new.start, lambda: self.insist(through, f"add {new.name} {new.peer_port}")], 2):
            step()
        return new

    def remove(self, node: Node, through: Node) -> None:
        self.insist(through, f"remove {node.name}", ("ok", "not-found"))  # not-found: an attempt that timed out has worked
        self.members.remove(node)

    def kill_leader(self) -> None:
        leader = self.leader_first()[0]
        leader.kill()
        self.await_writes()
        leader.start()

    def kill_all(self) -> None:
        for action in (Node.kill, Node.start):
            for node in self.shuffled():
                action(node)

    def cut(self) -> None:
        """The leader cannot send, receive, or both. What it has sent is lost, or arrives late."""
        leader, network = self.leader_first()[0], self.network
        for direction in self.random.sample([network.outgoing, network.incoming], self.random.randint(1, 2)):
            direction[leader].is_cut = True
        self.await_writes()
        if self.random.random() < 0.5:
            network.reset(leader)
        network.heal(leader)

    def lose_disk(self) -> None:
        """The node may also be killed while it rejoins."""
        node = self.shuffled()[0]
        self.wipe(node)
        if self.random.random() < 0.5:
            time.sleep(self.random.uniform(0, 0.6))
            node.kill()
            node.start()

    def lose_disk_of_majority(self) -> None:
        """Two members acknowledge writes. One of them loses its disk, and meets only the third, which lacks them."""
        behind, keeper, emptied = self.shuffled()
        behind.kill()
        self.await_writes()
        keeper.kill()
        self.wipe(emptied)
        behind.start()
        time.sleep(TEMPTATION_SECONDS)
        keeper.start()

    def replace_leader(self) -> None:
        """The removed leader runs on for a while, and its clients keep trying."""
        leader, follower, _ = self.leader_first()
        self.add(follower)
        self.await_voters(self.members)
        self.remove(leader, follower)
        self.await_writes()
        leader.kill()

    def replace_unseen(self) -> None:
        """A member misses a change, and can then only form a majority with the new member, which it does not know."""
        absent, leaving, staying = self.shuffled()
        absent.kill()
        new = self.add(staying)
        self.await_voters([leaving, staying, new])
        self.remove(leaving, staying)
        leaving.kill()
        self.await_writes()
        staying.kill()
        absent.start()
        self.await_writes()
        staying.start()

    def interrupt_change(self) -> None:
        """The leader is killed while a member joins, and a member is removed while it is cut off."""
        leader, leaving, staying = self.leader_first()
        self.add(staying)
        time.sleep(self.random.uniform(0, 0.3))
        leader.kill()
        leader.start()
        self.await_voters(self.members)
        self.network.impair(leaving, is_cut=True)
        self.remove(leaving, staying)
        self.network.heal(leaving)
        self.await_writes()
        leaving.kill()

    def install(self, program: str) -> None:
        """Restarts one node after the other with this build. While the builds are mixed, each of them has to serve and to elect."""
        for node in self.leader_first():
            node.kill()
            self.await_writes()
            node.program = program
            node.start()
            self.await_voters(self.members)
            self.kill_leader()
            self.await_voters(self.members)

    def upgrade_and_roll_back(self) -> None:
        for program in (self.new_program, self.old_program, self.new_program):
            self.install(program)

    def inflict_faults(self) -> None:
        for node in self.members:
            node.start()
        self.await_voters(self.members)
        for fault in self.faults:
            print(f"{time.strftime('%T')} seed {self.seed}: {fault}", flush=True)
            getattr(self, fault)()
            self.await_voters(self.members)
            self.await_writes()

    def operations(self) -> list:
        return [operation for client in self.clients for operation in client.operations]

    def check_history(self) -> list:
        """Writes that have timed out may still arrive, so one history may be longer than another."""
        *others, longest = sorted((self.insist(node, "history") for node in self.members), key=len)
        findings = ["DIVERGED: members have different histories" for one in others if one != longest[: len(one)]]
        record = Record(history_of(longest), calls=self.operations())
        return findings + [f"{kind}: {text}" for check in (check_calls, check_end) for kind, text in check(record)]

    def findings(self) -> list:
        stopping = threading.Event()
        with self.network, ThreadPoolExecutor(len(self.clients)) as pool:
            running = [pool.submit(client.run, stopping) for client in self.clients]
            try:
                self.inflict_faults()
                stopping.set()
                for one in running:
                    one.result()
                found = self.check_history()
            except AssertionError as error:  # there is no final history, but the responses may contradict each other
                answered = {call: call.revision for call in self.operations() if call.done}
                found = [str(error), *(text for _, text in check_order(answered))]
            finally:
                stopping.set()
                for node in self.servers:
                    node.kill()
        return found + [report for node in self.servers if (report := node.sanitizer_reports())]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1, help="the first seed")
    parser.add_argument("--seeds", type=int, default=1, help="how many seeds to run")
    parser.add_argument("--faults", nargs="+", choices=FAULTS, default=FAULTS, help="may name a fault several times")
    parser.add_argument("--program", help="register_node of another build")
    parser.add_argument("--from", dest="old", type=Path, help="register_node of the build to upgrade from")
    options = parser.parse_args()
    faults = ["upgrade_and_roll_back"] if options.old else list(options.faults)
    program = str(Path(options.program or testenv.binary("register_node")).absolute())
    for seed in range(options.seed, options.seed + options.seeds):
        run = Run(seed, faults, program, str(options.old.absolute()) if options.old else "")
        if findings := run.findings():
            print(*(node.log_tail(15) for node in run.members), *findings[:10], sep="\n")
            print(f"seed {seed}: {len(findings)} findings; the logs stay in {run.directory}")
            return 1
        print(f"seed {seed}: {len(run.operations())} operations are linearizable")
        shutil.rmtree(run.directory)
        release_ports()
    return 0


if __name__ == "__main__":
    sys.exit(main())
