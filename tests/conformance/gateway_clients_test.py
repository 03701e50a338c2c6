#!/usr/bin/env python3
"""python3-etcd3gw, python3-tooz and Patroni get the same responses and errors from kvd and from Debian's etcd."""

import sys
from importlib.util import find_spec

import compare_with_etcd
from allowed import GATEWAY_CLIENTS
from gateway_client_steps import gateway_client_steps
from patroni_steps import patroni_steps
from tooz_steps import tooz_steps

# etcd 3.4 returns the list of members without a login, which Patroni relies on.
ENVIRONMENT = {"KVD_MEMBER_LIST_WITHOUT_LOGIN": "true"}


def script(transcript, server, _cluster) -> None:
    gateway_client_steps(transcript, server)
    tooz_steps(transcript, server, "etcd3+http", "api_version=v3")
    if find_spec("tooz.drivers.etcd3"):  # newer versions of tooz have no driver for gRPC
        tooz_steps(transcript, server, "etcd3", "")
    patroni_steps(transcript, server)  # last, because it enables authentication


if __name__ == "__main__":
    sys.exit(compare_with_etcd.main(script, GATEWAY_CLIENTS, environment=ENVIRONMENT))
