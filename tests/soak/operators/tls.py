"""Changes between http and https, and the rotation of the members' certificates and of their CA."""

import time
from contextlib import suppress

from certificates import Authority, Certificates, ManagedFiles
from operators.members import changing, id_of, is_settled, settle
from operators.restarts import stop
from schedule import operation
from world import Skipped


def issue(authority: Authority, machine) -> Certificates:
    return authority.issue_for_uris(machine.directory.name, f"spiffe://soak/{machine.directory.name}")


def set_up_peer_tls(world) -> None:
    """All machines get a certificate that has only a URI, and two of three begin with https."""
    world.authorities.append(Authority(world.directory / "ca-0"))
    for number, machine in enumerate(world.servers):
        machine.certificates = ManagedFiles(machine.directory / "tls", issue(world.authorities[0], machine), in_place=number % 2 == 0)
        machine.flags += (*machine.certificates.paths.flags("peer-"), "--peer-cert-allowed-uri=spiffe://soak/*")
        machine.scheme = "http" if number % 3 == 2 else "https"


@operation(every=10, needs=("peer-tls",))
def change_scheme(world, numbers):
    """The operator registers the new URL, or the member announces it."""
    with changing(world), world.claim(numbers, where=is_settled) as (machine,):
        member, scheme = id_of(world, machine), "https" if machine.scheme == "http" else "http"
        machine.is_settled = False
        if numbers.random() < 0.5:
            with suppress(Skipped):
                world.kvctl("member", "update", member, "--peer-urls", machine.peer_url.replace(machine.scheme, scheme))
        stop(world, machine)
        machine.scheme = scheme
        world.start(machine)
        settle(world, machine, "displaced")


@operation(every=10, needs=("peer-tls",))
def rotate_ca(world, numbers):
    old, new = world.authorities[-1], Authority(world.directory / f"ca-{len(world.authorities)}")
    world.authorities.append(new)
    for machine in world.servers:
        machine.certificates.trust(old, new)
    world.linger(numbers.uniform(0, 2))
    for machine in world.servers:
        machine.certificates.renew(issue(new, machine), lambda: time.sleep(0.05))
    world.linger(numbers.uniform(0, 2))
    for machine in world.servers:
        machine.certificates.trust(new)
