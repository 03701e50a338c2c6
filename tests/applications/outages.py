"""What the tests of a faulty member share. With KVD_TEST_OUTAGES, they also run their long forms."""

import os
import unittest
from collections.abc import Callable
from contextlib import ExitStack

import stopwatch
from api import Api, rpc_pb2
from cluster import Cluster
from member_faults import Links
from server import Server
from waiting import wait_until

IS_LONG = bool(os.environ.get("KVD_TEST_OUTAGES"))
GO_ELSEWHERE = "there is no connection available"
CONDITION = 'kvd_condition_seconds{condition="cannot-serve"'
LARGE = os.urandom(2000).hex()  # does not fit into a small packet, even if it is compressed


def on_demand(test: Callable[..., None]) -> Callable[..., None] | None:
    """Removes a test from the short form. A skipped test would fail CI."""
    return test if IS_LONG else None


def cannot_serve(member: Server) -> bool:
    return CONDITION in member.http("/metrics", timeout=60)[1]


class OutageTest(unittest.TestCase):
    def start(self, size: int = 3, flags: tuple[str, ...] = (), tls: bool = False, user: str = "", **environment: str) -> None:
        """Starts a cluster whose links can be impaired. `user` enables authentication, with the name as the password."""
        self.cluster = Cluster("kvd", size, ("--bcrypt-cost=4", *flags), environment, tls)
        self.network, self.members, self.user = Links(self.cluster), self.cluster.servers, user
        self.running = self.enterContext(ExitStack())
        self.running.enter_context(self.network)
        self.running.enter_context(self.cluster)
        if user:
            with Api(self.members[0].endpoint) as api:
                api.auth.UserAdd(rpc_pb2.AuthUserAddRequest(name=user, password=user), timeout=60)
                api.auth.UserGrantRole(rpc_pb2.AuthUserGrantRoleRequest(user=user, role="root"), timeout=60)
                api.auth.AuthEnable(rpc_pb2.AuthEnableRequest(), timeout=60)

    def _callTestMethod(self, method: Callable[[], None]) -> None:
        """A cleanup does not learn that its test has failed, so the cluster is closed here, where it can keep and print its logs."""
        try:
            method()
        except BaseException as error:
            if hasattr(self, "running"):
                self.running.__exit__(type(error), error, None)
            raise

    def leader(self) -> Server:
        """Needs no login."""
        found: list[Server] = []

        def has_one_leader() -> bool:
            found[:] = [one for one in self.cluster.running() if one.metric("etcd_server_is_leader")]
            return len(found) == 1

        wait_until(has_one_leader, "one leader")
        return found[0]

    def follower(self) -> Server:
        return self.network.others(self.leader())[0]

    @staticmethod
    def let_notice(member: Server, meanwhile: Callable[[], object] = lambda: None) -> None:
        """Gives a member the time to notice its fault. If it does not, the test goes on, to show what this does to clients."""
        for _ in stopwatch.attempts(20, pause=0.1):
            if cannot_serve(member):
                return
            meanwhile()
