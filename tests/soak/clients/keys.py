"""Clients that write, delete, read and list keys."""

from calls import read, write
from history import COLD, below, only
from schedule import client, operation

HOT_KEYS = [b"hot/%02d" % number for number in range(12)]
BATCH_KEYS, BATCH_BYTES = 500, 200_000
MAX_LOADED_VALUES = 100_000  # the record of more would take too long to check


def bulk_key(number: int) -> bytes:
    return b"bulk/%05d" % number


def write_batch(world, numbers) -> int:
    """Writes many keys in one transaction, and returns the size of their values."""
    count = min(BATCH_KEYS, world.settings.keys, 2 * BATCH_BYTES // world.settings.value_bytes[1])
    puts = {bulk_key(key): world.value(numbers) for key in numbers.sample(range(world.settings.keys), count)}
    puts[COLD + b"%08x" % numbers.getrandbits(32)] = world.value(numbers)  # like most real keys, it is never written again
    write(world, world.some_member(numbers), puts)
    return sum(map(len, puts.values()))


def load(world, numbers, share: float = 1) -> None:
    """Writes the amount of history that the seed has chosen, as fast as the cluster takes it."""
    left = share * min(world.settings.megabytes << 20, MAX_LOADED_VALUES * sum(world.settings.value_bytes) // 2)
    while left > 0 and not world.is_over.is_set():
        left -= world.until(lambda: write_batch(world, numbers), "many keys are written")


@operation(every=40)
def burst(world, numbers):
    load(world, numbers, 0.5)


def compete(world, numbers, machine) -> None:
    """Reads or changes some of the few keys that all writers share."""
    key, other = numbers.sample(HOT_KEYS, 2)
    kind = numbers.choices(("put", "delete", "swap", "move", "read"), (4, 1, 2, 1, 3))[0]
    if kind == "put":
        write(world, machine, {key: world.value(numbers)})
    elif kind == "delete":
        write(world, machine, deletes=only(key))
    elif kind == "read":
        read(world, machine, only(key))
    elif kind == "swap":
        row = read(world, machine, only(key), is_serializable=True).rows.get(key)
        write(world, machine, {key: world.value(numbers), other: world.value(numbers)}, condition=(key, row.modified if row else 0))
    else:
        write(world, machine, {key: world.value(numbers)}, deletes=only(other), reads=only(other))


@client(threads=3)
def writer(world, numbers):
    compete(world, numbers, world.some_member(numbers))
    world.sleep(0.04)


@client()
def bulk_writer(world, numbers):
    """Keeps the history growing, so that compactions and snapshots have work to do."""
    if numbers.random() < 0.1:
        first = numbers.randrange(world.settings.keys)
        write(world, world.some_member(numbers), deletes=(bulk_key(first), bulk_key(first + 20)))
    else:
        write_batch(world, numbers)
    world.sleep(0.5)


@client()
def lister(world, numbers):
    """Lists the present state and past ones."""
    first = numbers.randrange(world.settings.keys)
    span = numbers.choice((below(b"hot/"), below(b"lease/"), (bulk_key(first), bulk_key(first + 50))))
    at = numbers.choice((0, 0, max(1, world.acknowledged - numbers.randrange(500))))
    read(world, world.some_member(numbers), span, at, is_serializable=numbers.random() < 0.4)
    world.sleep(0.1)
