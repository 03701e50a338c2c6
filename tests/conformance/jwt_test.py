#!/usr/bin/env python3
"""JSON Web Tokens: kvd and Debian's etcd accept each other's tokens, and a token is valid on all members."""

import shutil
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

from api import grpc, rpc_pb2 as pb  # noqa: E402
from certificates import Authority  # noqa: E402
from cluster import Cluster  # noqa: E402
from policy_test import BAD_TOKEN, AuthApi  # noqa: E402
from waiting import wait_until  # noqa: E402

OLD_REVISION = ("INVALID_ARGUMENT", "etcdserver: revision of auth store is old")
VERIFY_ONLY = ("UNKNOWN", "auth: token signing attempted with verify-only key")
ALGORITHMS = {"RS256": ("RSA",), "PS384": ("RSA",), "ES256": ("EC", "-pkeyopt", "ec_paramgen_curve:P-256"),
              "ES512": ("EC", "-pkeyopt", "ec_paramgen_curve:P-521"), "EdDSA": ("ED25519",)}


def call(api: AuthApi, token: str, method: str, request) -> tuple:
    try:
        api.as_user(token, f"/etcdserverpb.KV/{method}", request)
    except grpc.RpcError as error:
        return error.code().name, error.details()
    return ("OK",)


def first_answer(api: AuthApi, token: str, method: str, request) -> tuple:
    """Also works for streams."""
    answers = api.channel.unary_stream(f"/etcdserverpb.{method}")(request.SerializeToString(), metadata=[("token", token)], timeout=30)
    try:
        next(answers)
    except grpc.RpcError as error:
        return error.code().name, error.details()
    return ("OK",)


def read(api: AuthApi, token: str) -> tuple:
    return call(api, token, "Range", pb.RangeRequest(key=b"a"))


def enable(api: AuthApi) -> None:
    """Creates the user root and enables authentication."""
    api.call_auth("UserAdd", pb.AuthUserAddRequest(name="root", password="rootpw"))
    api.call_auth("RoleAdd", pb.AuthRoleAddRequest(name="root"))
    api.call_auth("UserGrantRole", pb.AuthUserGrantRoleRequest(user="root", role="root"))
    api.call_auth("AuthEnable")


class Tokens(unittest.TestCase):
    def setUp(self):
        self.directory = Path(tempfile.mkdtemp(prefix="jwt-test-"))
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)

    def option(self, method: str, more: str = "", public: bool = False) -> str:
        """Returns --auth-token for this method. All options for a method have the same key."""
        key, public_key = self.directory / f"{method}.key", self.directory / f"{method}.pub"
        if not key.exists():
            if method.startswith("HS"):
                key.write_text("a shared secret\n")
            else:
                Authority.openssl("genpkey", "-algorithm", *ALGORITHMS[method], "-out", str(key))
                Authority.openssl("pkey", "-in", str(key), "-pubout", "-out", str(public_key))
        file = f"pub-key={public_key}" if public else f"priv-key={key}"
        return f"--auth-token=jwt,sign-method={method},{file}{more}"

    def start(self, kind: str, size: int, *flags: str) -> list:
        """Returns an API for each member. Authentication is enabled."""
        cluster = Cluster(kind, size, ("--bcrypt-cost=4", *flags))
        self.addCleanup(cluster.__exit__, None, None, None)
        cluster.start()
        apis = [AuthApi(server.endpoint) for server in cluster.servers]
        for api in apis:
            self.addCleanup(api.channel.close)
        enable(apis[0])
        self.servers = cluster.servers
        return apis

    def test_etcd_and_kvd_accept_the_tokens_of_each_other(self):
        for method in ("RS256", "PS384", "ES256", "ES512", "HS256"):
            with self.subTest(method=method):
                (etcd,), (kvd,) = (self.start(kind, 1, self.option(method)) for kind in ("etcd", "kvd"))
                for api, other in ((etcd, kvd), (kvd, etcd)):
                    token = api.authenticate("root", "rootpw")
                    self.assertEqual(token.count("."), 2)
                    self.assertEqual((read(api, token), read(other, token)), (("OK",), ("OK",)))
                    self.assertEqual(read(other, token[:-8] + "AAAAAAAA"), BAD_TOKEN)

    def test_a_token_is_valid_on_all_members_also_after_a_restart(self):
        apis = self.start("kvd", 3, self.option("EdDSA"))
        token = apis[0].authenticate("root", "rootpw")
        for api in apis:
            wait_until(lambda api=api: read(api, token) == ("OK",), "the member accepts the token", 30)
        self.servers[2].kill()
        self.servers[2].start().wait_healthy(30)
        self.assertEqual(read(apis[2], token), ("OK",))

    def test_tokens_are_too_old_after_a_change_of_users(self):
        (api,) = self.start("kvd", 1, self.option("HS512"))
        token = api.log_in("root", "rootpw")
        api.call_auth("UserAdd", pb.AuthUserAddRequest(name="other", password="x"))
        self.assertEqual(read(api, token), OLD_REVISION)
        self.assertEqual(read(api, api.authenticate("root", "rootpw")), ("OK",))

    def test_an_outdated_token_is_refused_only_where_permissions_for_keys_are_checked(self):
        (api,) = self.start("kvd", 1, self.option("HS256"))
        root = api.log_in("root", "rootpw")
        api.call_auth("RoleAdd", pb.AuthRoleAddRequest(name="app"))
        api.call_auth("RoleGrantPermission", pb.AuthRoleGrantPermissionRequest(name="app", perm={"permType": 2, "key": b"a"}))
        for user in ("app", "gone"):
            api.call_auth("UserAdd", pb.AuthUserAddRequest(name=user, password="pw"))
            api.call_auth("UserGrantRole", pb.AuthUserGrantRoleRequest(user=user, role="app"))
        app, gone = (api.authenticate(user, "pw") for user in ("app", "gone"))
        api.as_user(app, "/etcdserverpb.Lease/LeaseGrant", pb.LeaseGrantRequest(ID=1, TTL=600))
        self.assertEqual(call(api, app, "Put", pb.PutRequest(key=b"a", lease=1)), ("OK",))
        api.call_auth("UserDelete", pb.AuthUserDeleteRequest(name="gone"))

        def about(lease):
            return [("Lease/LeaseKeepAlive", pb.LeaseKeepAliveRequest(ID=lease)),
                    ("Lease/LeaseTimeToLive", pb.LeaseTimeToLiveRequest(ID=lease, keys=True)),
                    ("Lease/LeaseRevoke", pb.LeaseRevokeRequest(ID=lease))]

        keyless = [("Cluster/MemberList", pb.MemberListRequest()), ("Maintenance/Status", pb.StatusRequest()),
                   ("Maintenance/Alarm", pb.AlarmRequest()), ("Lease/LeaseTimeToLive", pb.LeaseTimeToLiveRequest(ID=1)),
                   ("Lease/LeaseGrant", pb.LeaseGrantRequest(ID=2, TTL=600)), *about(2)]
        with_keys = [("Lease/LeaseLeases", pb.LeaseLeasesRequest()), *about(1)]
        keys = [("KV/Range", pb.RangeRequest(key=b"a")), ("KV/Put", pb.PutRequest(key=b"a"))]
        for token, requests, expected in ((gone, keyless, OLD_REVISION), (app, keyless, ("OK",)), (app, with_keys + keys, OLD_REVISION),
                                          (root, keys, OLD_REVISION), (root, keyless + with_keys, ("OK",))):
            for method, request in requests:
                self.assertEqual(first_answer(api, token, method, request), expected, method)

    def test_a_token_of_an_earlier_cluster_is_valid_only_with_the_same_key(self):
        for kind in ("etcd", "kvd"):
            (old,), (same_key,), (other_key,) = (self.start(kind, 1, self.option(method)) for method in ("HS256", "HS256", "ES256"))
            old.log_in("root", "rootpw")
            old.call_auth("RoleAdd", pb.AuthRoleAddRequest(name="raises the auth revision"))
            token = old.authenticate("root", "rootpw")
            writes = [call(api, token, "Put", pb.PutRequest(key=b"a")) for api in (same_key, other_key)]
            self.assertEqual(writes, [("OK",), BAD_TOKEN], kind)
            self.assertEqual(read(same_key, token), ("OK",) if kind == "kvd" else OLD_REVISION)

    def test_tokens_expire_although_they_are_used(self):
        (api,) = self.start("kvd", 1, self.option("HS256", ",ttl=2s"))
        token = api.authenticate("root", "rootpw")
        wait_until(lambda: read(api, token) == BAD_TOKEN, "the token expires", 30)

    def test_a_member_with_the_public_key_accepts_tokens_but_issues_none(self):
        (signer,) = self.start("kvd", 1, self.option("ES256"))
        (verifier,) = self.start("kvd", 1, self.option("ES256", public=True))
        self.assertEqual(read(verifier, signer.authenticate("root", "rootpw")), ("OK",))
        with self.assertRaises(grpc.RpcError) as refused:
            verifier.authenticate("root", "rootpw")
        self.assertEqual((refused.exception.code().name, refused.exception.details()), VERIFY_ONLY)


if __name__ == "__main__":
    unittest.main(verbosity=1)
