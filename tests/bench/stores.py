"""What the tables of libraries.py and heavy.py share: their options, a store with many keys, and commands whose output is checked."""

import random
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

import commands
import testenv
from api import Api
from cluster import Cluster
from load import VALUE_BYTES, Figure

PREFIX = "/data/"
FLAGS = (f"--quota-backend-bytes={1 << 34}", "--log-level=error")  # etcd would spend time on a warning for each slow request
NOISE = random.Random(1).randbytes(1 << 20).hex()


@dataclass(frozen=True)
class Options:
    kind: str
    seconds: float  # for which an operation is repeated
    scale: float = 1  # of all numbers of keys, watches and bytes of state
    members: int = 1
    etcd: str = ""
    wants: Callable[[str], bool] = lambda _case: True

    def sized(self, usual: int) -> int:
        return max(round(usual * self.scale), 10)


def require(holds: bool, otherwise: str) -> None:
    if not holds:
        raise AssertionError(otherwise)


def for_each_size(measure: Callable[[Options], Iterator[Figure]], options: Options, sizes: Iterable[int]) -> Iterator[Figure]:
    """Measures clusters of these numbers of members."""
    for members in sizes:
        for figure in measure(replace(options, members=members)):
            yield replace(figure, name=f"{members} members, {figure.name}") if members > 1 and figure.name else figure


def key_of(number: int, prefix: str = PREFIX) -> str:
    """Each directory has ten keys."""
    return f"{prefix}{number // 10:06}/{number % 10}"


def value_of(number: int, size: int = VALUE_BYTES) -> str:
    start = number * 257 % (len(NOISE) - size)
    return NOISE[start:start + size]


class Store:
    """A running cluster. All requests go to its first leader."""

    def __init__(self, cluster: Cluster, options: Options):
        self.cluster, self.options, self.directory, self.leader = cluster, options, cluster.directory, cluster.leader()

    def kvctl(self, *words: object) -> list[str]:
        return [testenv.binary("kvctl"), "--endpoints", self.leader.endpoint, "--command-timeout=300s", *map(str, words)]

    def own_client(self, *words: object) -> list[str]:
        """kvctl for kvd, and etcdctl for etcd."""
        return [commands.client_of(self.options.kind, self.options.etcd), *self.kvctl(*words)[1:]]

    def time(self, command: list[str], text: str = "", times: int | None = None) -> float:
        """Returns the ms that the command takes. Its output must contain the text: so many times, or at least once."""
        output = self.directory / "output"
        elapsed, _ = commands.run(command, testenv.environment(), output)
        found = output.read_bytes().count(text.encode())
        require(found > 0 if times is None else found == times, f"{' '.join(command)} has printed {text!r} {found} times")
        return elapsed

    def write_keys(self, count: int, size: int = VALUE_BYTES, prefix: str = PREFIX, has_leases: bool = False) -> Path:
        """Returns a file for kvctl import. With `has_leases`, each key has a lease of its own."""
        path = self.directory / "keys"
        with path.open("w", encoding="ascii") as lines:
            for number in range(count):
                lease = f',"lease":"{number + 1}","ttl":600' if has_leases else ""
                lines.write(f'{{"key":"{key_of(number, prefix)}","value":"{value_of(number, size)}"{lease}}}\n')
        return path

    def fill(self, count: int, size: int = VALUE_BYTES, prefix: str = PREFIX) -> None:
        self.time(self.kvctl("import", "--quiet", "--mode=overwrite", self.write_keys(count, size, prefix)))

    def expect_keys(self, count: int, prefix: str = PREFIX, endpoint: str = "") -> None:
        with Api(endpoint or self.leader.endpoint) as api:
            found = api.range(prefix.encode(), timeout=60, range_end=prefix[:-1].encode() + b"0", count_only=True).count
        require(found == count, f"{prefix} has {found} keys instead of {count}")


@contextmanager
def running(options: Options, tls: bool = False) -> Iterator[Store]:
    program = options.etcd if options.kind == "etcd" else ""
    with Cluster(options.kind, options.members, flags=FLAGS, tls=tls, program=program) as cluster:
        yield Store(cluster, options)
