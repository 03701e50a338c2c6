"""Generates a scenario from a seed. Consecutive seeds have the same situation, so that they can share a pair of clusters."""

import random
from dataclasses import dataclass

SEEDS_PER_SITUATION = 20

GRPC_CLIENTS = ("go", "python-grpc")
CLIENTS = (*GRPC_CLIENTS, "python-json", "curl")
CALLS = ("small-read", "large-read", "sorted-read", "range-stream", "many-range-streams", "small-write", "large-write", "watch", "lease",
         "lock", "snapshot", "history-watch")
STREAMS = ("range-stream", "many-range-streams", "watch", "snapshot", "history-watch")
PACES = ("fast", "slow", "slow-link", "paused", "pings", "deadlines", "never-read")
# The procedures of meanwhile.py, each with the settings that it requires.
MEANWHILE = {
    "nothing": {},
    "low-disk-delete": {},
    "restart": {},
    "compaction": {},
    "election": {"members": 3, "at_leader": False},
    "permission-revoked": {"login": True},
    "low-disk-reclaim": {"members": 1},
    "few-descriptors": {"descriptors": 1024},
    "defrag": {},
    "crash": {},
    "low-disk-defrag": {"members": 1},
    "leader-transfer": {"members": 3},
    "other-permissions": {"login": True},
    "low-disk-restart": {},
    "no-descriptors": {"descriptors": 1024},
}


@dataclass(frozen=True)
class Situation:
    """The settings of the servers, and what the operator does while the applications run."""

    meanwhile: str
    members: int = 1
    at_leader: bool = True  # whether the applications connect to the leader
    tls: bool = False
    login: bool = False
    descriptors: int = 0  # the limit of open files, if it is lowered

    def __str__(self) -> str:
        member = "single member" if self.members == 1 else f"{'leader' if self.at_leader else 'follower'} of {self.members}"
        return f"meanwhile {self.meanwhile}, {member}{', TLS' * self.tls}{', login' * self.login}"


@dataclass(frozen=True)
class Scenario:
    """One application in a situation. Its calls run at the same time, through one client."""

    seed: int
    situation: Situation
    client: str
    calls: tuple
    pace: str  # slow, paused and never-read apply to the first call, the others to the client
    bytes_per_second: int
    ping_seconds: int

    def __str__(self) -> str:
        rate = f" at {self.bytes_per_second // 1000} kB/s" if self.bytes_per_second else ""
        pings = f" every {self.ping_seconds} s" if self.ping_seconds else ""
        return f"{self.client}, {' + '.join(self.calls)}, {self.pace}{rate}{pings}; {self.situation}"

    def dimensions(self) -> list:
        """Returns pairs of a dimension and a value."""
        settings = [(name, str(getattr(self.situation, name))) for name in ("meanwhile", "members", "tls", "login")]
        return [("client", self.client), *(("call", call) for call in self.calls), ("calls at once", str(len(self.calls))),
                ("pace", self.pace), *settings]


def situation(number: int) -> Situation:
    draw = random.Random(f"situation {number}")
    meanwhile = list(MEANWHILE)[number % len(MEANWHILE)]
    settings = {"members": draw.choice((1, 3))} | {name: draw.random() < 0.5 for name in ("at_leader", "tls", "login")}
    return Situation(meanwhile, **settings | MEANWHILE[meanwhile])


def scenario(seed: int) -> Scenario:
    draw, around = random.Random(f"scenario {seed}"), situation(seed // SEEDS_PER_SITUATION)
    client = draw.choice(CLIENTS)
    is_grpc = client in GRPC_CLIENTS
    pace = draw.choice([pace for pace in PACES if is_grpc or pace != "pings"])
    possible = [call for call in CALLS if is_grpc or "range-stream" not in call]  # the JSON API has no RangeStream
    if "defrag" in around.meanwhile and pace not in ("fast", "deadlines"):
        possible.remove("snapshot")  # etcd's defrag would wait for it and block all other calls, which leaves nothing to compare with
    # A gRPC library transfers a unary call at its own speed, so only the link can slow that down.
    bulky = (*STREAMS, "large-read", "sorted-read", "large-write")
    held = STREAMS if is_grpc else bulky
    suitable = {"slow": held, "paused": held, "never-read": held, "slow-link": bulky, "pings": ("watch", "lock", "large-read")}
    first = draw.choice([call for call in possible if call in suitable.get(pace, CALLS)])
    count = draw.choice((1, 2, 3) if pace == "never-read" else (0, 0, 1, 2, 3))
    others = draw.sample([call for call in possible if call not in (first, "many-range-streams", "snapshot")], count)
    rate = draw.choice({"slow": (5000, 20000, 100000), "slow-link": (100000, 200000)}.get(pace, (0,)))
    pings = 0 if pace != "pings" else 10 if client == "go" else draw.choice((1, 2, 6))  # Go allows no less than 10 s
    return Scenario(seed, around, client, (first, *others), pace, rate, pings)


def batches(seeds) -> list:
    """Returns the lists of seeds that share a pair of clusters."""
    found = {}
    for seed in sorted(set(seeds)):
        found.setdefault(seed // SEEDS_PER_SITUATION, []).append(seed)
    return list(found.values())
