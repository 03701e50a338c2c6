"""The faults of the table `outages`. Each is a context manager, at whose end the fault is repaired."""

import os
import subprocess
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from dataclasses import dataclass

import testenv
from api import Api, grpc
from server import Server
from sync_delay import delayed_syncs
from waiting import wait_until

LARGE_PACKET_BYTES = 1400
SLOW_LINK_BYTES_PER_SECOND = 1_000_000
BACKLOG_VALUE_BYTES = 250_000


@dataclass(frozen=True)
class Scene:
    victim: Server
    others: list[Server]  # the leader comes first, unless it is the victim
    api: Api  # of the first of the others
    seconds: float  # of the fault


def nft(namespace: str, commands: str) -> None:
    enter = [testenv.tool("ip", "iproute2"), "netns", "exec", namespace] if namespace else []
    subprocess.run([*enter, testenv.tool("nft", "nftables"), commands], check=True)


@contextmanager
def dropped(rules: dict[str, str]) -> Iterator[None]:
    """`rules` has an expression of nftables by network namespace; that of the clients has an empty name.

    The packets that match are dropped where they arrive, so the sender gets no error, just as if a switch had lost them.
    """
    for namespace, rule in rules.items():
        nft(namespace, f"table ip fault {{ chain arriving {{ type filter hook input priority 0; {rule} drop; }}; }}")
    yield
    for namespace in rules:
        nft(namespace, "delete table ip fault")


def one_way(senders: list[Server], receivers: list[Server], condition: str = "") -> dict[str, str]:
    addresses = ", ".join(sender.ip_address for sender in senders)
    return {receiver.namespace: f"ip saddr {{ {addresses} }} {condition}" for receiver in receivers}


def both_ways(one: Server, others: list[Server], condition: str = "") -> dict[str, str]:
    return one_way(others, [one], condition) | one_way([one], others, condition)


def cut_off(scene: Scene) -> AbstractContextManager[None]:
    return dropped(both_ways(scene.victim, scene.others))


def all_cut_off(scene: Scene) -> AbstractContextManager[None]:
    members = [scene.victim, *scene.others]
    return dropped(one_way(members, members, "iifname != lo"))


def vanished(scene: Scene) -> AbstractContextManager[None]:
    from_victim = f"ip saddr {scene.victim.ip_address}"
    return dropped({scene.victim.namespace: "iifname != lo", "": from_victim} | one_way([scene.victim], scene.others))


def write_backlog(scene: Scene) -> None:
    """Writes as much as the slow link carries during the whole fault. The first put may have to wait for an election."""
    def put() -> bool:
        with suppress(grpc.RpcError):
            return bool(scene.api.put(b"backlog", os.urandom(BACKLOG_VALUE_BYTES), timeout=0.5))
        return False

    for _ in range(int(scene.seconds * SLOW_LINK_BYTES_PER_SECOND / BACKLOG_VALUE_BYTES)):
        wait_until(put, "the other members accept a write")


@contextmanager
def slow_link(to: Server) -> Iterator[None]:
    """The bridge's end of a member's link has the name of its namespace."""
    tc, link = testenv.tool("tc", "iproute2"), ("dev", to.namespace, "root")
    subprocess.run([tc, "qdisc", "add", *link, "tbf", "rate", f"{SLOW_LINK_BYTES_PER_SECOND}bps", "burst", "64k", "latency", "50ms"],
                   check=True)
    yield
    subprocess.run([tc, "qdisc", "delete", *link], check=True)


@contextmanager
def catching_up(scene: Scene) -> Iterator[None]:
    with slow_link(scene.victim):
        with cut_off(scene):
            write_backlog(scene)
        yield


@contextmanager
def restarted(scene: Scene) -> Iterator[None]:
    scene.victim.kill()
    write_backlog(scene)
    with slow_link(scene.victim):
        scene.victim.start()
        yield


VANISHED = "vanished"
FAULTS: dict[str, Callable[[Scene], AbstractContextManager[None]]] = {
    "cut off": cut_off,
    "one broken link": lambda scene: dropped(both_ways(scene.victim, scene.others[:1])),
    "cannot send": lambda scene: dropped(one_way([scene.victim], scene.others)),
    "cannot receive": lambda scene: dropped(one_way(scene.others, [scene.victim])),
    "no large packets": lambda scene: dropped(both_ways(scene.victim, scene.others, f"meta length > {LARGE_PACKET_BYTES}")),
    "hung disk": lambda scene: delayed_syncs(scene.victim, 2 * scene.seconds),
    "catching up": catching_up,
    "restarted": restarted,
    VANISHED: vanished,
}
