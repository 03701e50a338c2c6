#!/usr/bin/env python3
"""Calls every method with every kind of outdated login, at a leader and at a follower. kvd permits nothing that etcd 3.7 refuses."""

import os
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import policy_table as policy
import testenv
import wire
from api import rpc_pb2 as pb
from cluster import Cluster
from peer_network import PeerNetwork
from policy_test import BAD_TOKEN, PERMISSION_DENIED, AuthApi, Caller, make_users
from waiting import wait_until

OLD_REVISION = "etcdserver: revision of auth store is old"
REFUSALS = (OLD_REVISION, BAD_TOKEN[1], PERMISSION_DENIED[1])
USER_NOT_FOUND = "etcdserver: user name not found"
ROLES = {"user": ("reading", "writing"), "admin": ("root",)}
# What an administrator does after the login.
CHANGES = ("new-password", "other-user-added", "roles-revoked", "deleted", "created-again")
LEASE_METHODS = tuple(policy.LEASE + name for name in ("LeaseRevoke", "LeaseKeepAlive", "LeaseTimeToLive", "LeaseLeases"))
KEY_SERVICES = (policy.KV, policy.WATCH, policy.LOCK, policy.ELECTION)
RECIPE_LEASE = 103


def rows():
    """One request for each method and set of permissions. Locks and campaigns also name a lease, which saves them a write."""
    chosen = {(row.method, row.needs): row for row in reversed(policy.all_rows()) if "root" not in row.not_by}
    for method in (policy.LOCK + "Lock", policy.ELECTION + "Campaign"):
        request = wire.bytes_field(1, b"r/lock-leased") + wire.int_field(2, RECIPE_LEASE)
        chosen[method, "leased"] = policy.Row(f"{method} with a lease", method, request, (policy.R, policy.W))
    return list(chosen.values())


def uses_keys(row):
    return row.method.startswith(KEY_SERVICES) and row.method != policy.KV + "Compact"


class Site:
    """A cluster with the users of policy_test.py."""

    def __init__(self, cluster):
        self.leader, self.follower = (AuthApi(server.endpoint) for server in (cluster.leader(), cluster.follower()))
        make_users(self.leader)

    def close(self):
        self.leader.channel.close()
        self.follower.channel.close()

    def auth(self, method, **fields):
        self.leader.call_auth(method, getattr(pb, f"Auth{method}Request")(**fields))

    def add_user(self, name, roles):
        self.auth("UserAdd", name=name, password="old")
        for role in roles:
            self.auth("UserGrantRole", user=name, role=role)

    def outdated_token(self, name, roles, change):
        self.add_user(name, roles)
        token = self.leader.authenticate(name, "old")
        if change == "new-password":
            self.auth("UserChangePassword", name=name, password="new")
        if change == "roles-revoked":
            for role in roles:
                self.auth("UserRevokeRole", name=name, role=role)
        if change in ("deleted", "created-again"):
            self.auth("UserDelete", name=name)
        if change in ("created-again", "other-user-added"):
            self.add_user(name if change == "created-again" else f"beside-{name}", roles)
        self.leader.log_in("root", "rootpw")
        return token

    def as_root(self, method, request, member=None):
        return Caller((member or self.leader).channel, self.leader.token)(policy.Row("", method, request, ()), "root")

    def prepare(self, member):
        """Restores what a request may have changed, and waits until the member has applied that."""
        for prefix in (b"r/lock", b"o/lock", b"r/office", b"o/office"):
            self.as_root(policy.KV + "DeleteRange", pb.DeleteRangeRequest(key=prefix + b"-", range_end=prefix + b"."))
        for lease, key in ((policy.OWN_LEASE, b"r/held/1"), (policy.OTHER_LEASE, b"o/held/1"), (RECIPE_LEASE, b"")):
            self.as_root(policy.LEASE + "LeaseGrant", pb.LeaseGrantRequest(ID=lease, TTL=600))
            self.as_root(policy.KV + "Put", pb.PutRequest(key=key, value=b"secret", lease=lease))
        self.as_root(policy.KV + "Range", pb.RangeRequest(key=b"any"), member)

    def refusals(self, member, token, name):
        """Returns for each row the text with which it is refused, or None."""
        found = {}
        self.prepare(member)
        for row in rows():
            code, text = Caller(member.channel, token)(row, name)
            is_about_caller = text == USER_NOT_FOUND and name.endswith("deleted")
            found[row.title, row.needs] = text if text in REFUSALS or is_about_caller else None
            if code == "OK" and (row.method.endswith(("Revoke", "/Lock", "/Campaign"))):
                self.prepare(member)
            if code == "UNIMPLEMENTED":
                del found[row.title, row.needs]
        return found


class OutdatedLogins(unittest.TestCase):
    def setUp(self):
        key = Path(self.enterContext(tempfile.TemporaryDirectory())) / "key"
        key.write_text("a shared secret\n")
        self.jwt = f"--auth-token=jwt,sign-method=HS256,priv-key={key},ttl=1h"

    def site(self, cluster):
        site = Site(self.enterContext(cluster))
        self.addCleanup(site.close)
        return site

    def outcomes(self, site):
        """Returns the refusals for each login and member."""
        found = {}
        for kind, roles in ROLES.items():
            for change in CHANGES:
                name = f"{kind}-{change}"
                token = site.outdated_token(name, roles, change)
                for place, member in (("leader", site.leader), ("follower", site.follower)):
                    found[kind, change, place] = site.refusals(member, token, name)
        return found

    def compare(self, token_flag, expected):
        """`expected(row, kind, change)` tells whether kvd refuses."""
        sites = [self.site(Cluster(kind, 3, ("--bcrypt-cost=4", token_flag))) for kind in ("kvd", "etcd")]
        with ThreadPoolExecutor() as pool:
            ours, theirs = pool.map(self.outcomes, sites)
        wrong, laxer = [], []
        for login, refusals in ours.items():
            for row in rows():
                refusal, of_etcd = refusals[row.title, row.needs], theirs[login].get((row.title, row.needs))
                if bool(refusal) != (row.needs is not None and expected(row, *login[:2])):
                    wrong.append(f"{login} {row.title} {row.needs}: {refusal}")
                if of_etcd and not refusal and row.needs is not None:  # AuthStatus needs no login
                    laxer.append(f"{login} {row.title} {row.needs}: etcd says {of_etcd}")
        self.assertEqual(wrong, [], "\n".join(wrong))
        self.assertEqual(laxer, [], "\n".join(laxer))

    @staticmethod
    def lacks_role(row, kind, change):
        permitted = () if change == "roles-revoked" else policy.ALL if kind == "admin" else (policy.R, policy.W)
        return not set(row.needs) <= set(permitted)

    def test_an_outdated_jwt_is_refused_wherever_keys_are_concerned(self):
        def is_refused(row, kind, change):
            is_root = kind == "admin" and change != "roles-revoked"
            has_keys = uses_keys(row) or (row.method in LEASE_METHODS and row.needs != policy.USER and not is_root)
            return change == "deleted" or has_keys or self.lacks_role(row, kind, change)

        self.compare(self.jwt, is_refused)

    def test_a_simple_token_ends_with_the_password_or_the_user(self):
        def is_refused(row, kind, change):
            return change in ("new-password", "deleted", "created-again") or self.lacks_role(row, kind, change)

        self.compare("--auth-token=simple", is_refused)

    def test_an_expired_jwt_is_refused_by_all_methods(self):
        site = self.site(Cluster("kvd", 3, ("--bcrypt-cost=4", self.jwt)))
        issuer = AuthApi(self.enterContext(Cluster("kvd", 1, ("--bcrypt-cost=4", self.jwt.replace("=1h", "=5s")))).endpoints)
        self.addCleanup(issuer.channel.close)
        for method, request in (("UserAdd", pb.AuthUserAddRequest(name="root", password="pw")),
                                ("UserGrantRole", pb.AuthUserGrantRoleRequest(user="root", role="root")), ("AuthEnable", b"")):
            issuer.call_auth(method, request)
        token, status = issuer.authenticate("root", "pw"), policy.Row("", policy.MAINTENANCE + "Status", b"", ())
        wait_until(lambda: Caller(site.leader.channel, token)(status, "root") == BAD_TOKEN, "the token expires", 30)
        for member in (site.leader, site.follower):
            refusals = site.refusals(member, token, "root")
            self.assertEqual(refusals, {(row.title, row.needs): None if row.needs is None else BAD_TOKEN[1] for row in rows()})

    def test_a_follower_that_has_not_heard_of_the_new_password_refuses_the_old_login(self):
        for flag in (self.jwt, "--auth-token=simple"):
            cluster = Cluster("kvd", 3, ("--bcrypt-cost=4", "--election-timeout=5000", flag))
            network = self.enterContext(PeerNetwork(cluster))
            site = self.site(cluster)
            lagging = next(server for server in cluster.servers if server.endpoint == site.follower.endpoint)
            site.prepare(site.follower)
            token = site.leader.authenticate("readwriter", "readwriterpw")
            site.prepare(site.follower)
            network.incoming[lagging].delay = 1
            site.auth("UserChangePassword", name="readwriter", password="new")
            # As in etcd, a watch and a transaction without operations use the local state, like a serializable read.
            chosen = [row for row in rows() if uses_keys(row) and row.allowed("readwriter") and row.kind != "watch"
                      and row.title not in ("Txn: nothing", "Txn: a compare")]
            with ThreadPoolExecutor(len(chosen)) as pool:
                answers = [pool.submit(Caller(site.follower.channel, token), row, "readwriter") for row in chosen]
            self.assertEqual([row.title for row, one in zip(chosen, answers, strict=True) if one.result()[1] not in REFUSALS], [], flag)
            network.heal(lagging)

    def test_calls_that_wait_outlive_a_change_of_other_users(self):
        site = self.site(Cluster("kvd", 3, ("--bcrypt-cost=4", self.jwt)))
        caller = Caller(site.follower.channel, site.leader.authenticate("readwriter", "readwriterpw"))
        site.prepare(site.follower)
        observer = site.follower.channel.unary_stream(policy.ELECTION + "Observe")(wire.bytes_field(1, b"r/held"), **caller.options())
        self.assertIn(b"secret", next(observer))
        request = wire.bytes_field(1, b"r/held") + wire.int_field(2, RECIPE_LEASE) + wire.bytes_field(3, b"successor")
        campaign = site.follower.channel.unary_unary(policy.ELECTION + "Campaign").future(request, **caller.options())
        wait_until(lambda: b"successor" in site.as_root(policy.KV + "Range", pb.RangeRequest(key=b"r/held/", range_end=b"r/held0"))[1],
                   "the candidate is in the queue")
        site.add_user("other", ())
        site.leader.log_in("root", "rootpw")
        site.as_root(policy.KV + "DeleteRange", pb.DeleteRangeRequest(key=b"r/held/1"))
        self.assertIn(b"r/held/", campaign.result())
        self.assertIn(b"successor", next(observer))
        observer.cancel()

    def test_a_call_that_waits_fails_if_its_user_has_lost_the_permission_meanwhile(self):
        site = self.site(Cluster("kvd", 3, ("--bcrypt-cost=4", self.jwt)))
        caller = Caller(site.follower.channel, site.leader.authenticate("readwriter", "readwriterpw"))
        site.prepare(site.follower)
        request = wire.bytes_field(1, b"r/held") + wire.int_field(2, RECIPE_LEASE) + wire.bytes_field(3, b"successor")
        campaign = site.follower.channel.unary_unary(policy.ELECTION + "Campaign").future(request, **caller.options())
        wait_until(lambda: b"successor" in site.as_root(policy.KV + "Range", pb.RangeRequest(key=b"r/held/", range_end=b"r/held0"))[1],
                   "the candidate is in the queue")
        site.as_root(policy.AUTH + "UserDelete", pb.AuthUserDeleteRequest(name="readwriter"))
        site.leader.log_in("root", "rootpw")
        site.as_root(policy.KV + "DeleteRange", pb.DeleteRangeRequest(key=b"r/held/1"))
        self.assertIn(campaign.exception().details(), ("etcdserver: revision of auth store is old", "etcdserver: permission denied"))


if __name__ == "__main__":
    os.environ.setdefault("KVD_TEST_TOOLS", str(testenv.ROOT / "build" / "deps" / "etcd" / "bin"))
    unittest.main()
