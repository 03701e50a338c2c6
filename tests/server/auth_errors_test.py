#!/usr/bin/env python3
"""The errors about users, roles and permissions, with exact codes and messages. Requests that fail change nothing."""

import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import errors_test  # noqa: E402
from api import Api, rpc_pb2 as pb  # noqa: E402
from errors_table import AUTH_ERRORS  # noqa: E402
from user_api import UserApi  # noqa: E402

EMPTY, NO_USER, NO_ROLE = "etcdserver: user name is empty", "etcdserver: user name not found", "etcdserver: role name not found"
MANAGEMENT, DENIED = "etcdserver: invalid auth management", "etcdserver: permission denied"
READ, BOTH = {"key": b"a"}, {"permType": "READWRITE", "key": b"a", "range_end": b"b"}


class AuthErrors(errors_test.ErrorTestCase):
    """The tests run in the order of their names. The second one enables authentication."""

    FLAGS, CODES = ("--bcrypt-cost=4",), AUTH_ERRORS

    def call_auth(self, method: str, **fields) -> None:
        getattr(self.api.auth, method)(getattr(pb, f"Auth{method}Request")(**fields), timeout=30)

    def auth_refused(self, text: str, method: str, **fields) -> None:
        name = method if method.startswith("Auth") else f"Auth{method}"
        self.refused(text, getattr(self.api.auth, method), getattr(pb, f"{name}Request")(**fields))

    def test_1_while_authentication_is_off(self):
        self.auth_refused("etcdserver: root user does not exist", "AuthEnable")
        self.auth_refused("etcdserver: authentication is not enabled", "Authenticate", name="root", password="x")
        self.call_auth("UserAdd", name="root", password="rootpw")
        self.auth_refused("etcdserver: root user does not have root role", "AuthEnable")
        self.auth_refused("etcdserver: user name already exists", "UserAdd", name="root", password="x")
        self.auth_refused(EMPTY, "UserAdd", password="x")
        for method in ("UserGet", "UserDelete", "UserChangePassword"):
            self.auth_refused(NO_USER, method, name="nobody")
        self.auth_refused(NO_USER, "UserGrantRole", user="nobody", role="root")
        self.auth_refused(NO_USER, "UserRevokeRole", name="nobody", role="root")
        self.call_auth("RoleAdd", name="root")
        self.auth_refused("etcdserver: role name already exists", "RoleAdd", name="root")
        self.auth_refused("etcdserver: role name is empty", "RoleAdd")
        for method in ("RoleGet", "RoleDelete"):
            self.auth_refused(NO_ROLE, method, role="nothing")
        self.auth_refused(NO_ROLE, "UserGrantRole", user="root", role="nothing")
        self.auth_refused("etcdserver: role is not granted to the user", "UserRevokeRole", name="root", role="root")
        self.permissions()

    def permissions(self) -> None:
        self.auth_refused(NO_ROLE, "RoleGrantPermission", name="nothing", perm=READ)
        self.auth_refused(NO_ROLE, "RoleRevokePermission", role="nothing", key="a")
        self.call_auth("RoleAdd", name="one")
        self.auth_refused("etcdserver: permission not given", "RoleGrantPermission", name="one")
        for span in ({"key": b""}, {"key": b"b", "range_end": b"a"}, {"key": b"a", "range_end": b"a"}):
            self.auth_refused(MANAGEMENT, "RoleGrantPermission", name="one", perm=span)
        self.call_auth("RoleGrantPermission", name="one", perm=BOTH)
        for span in ({"key": "a"}, {"key": "a", "range_end": "c"}, {"key": "c"}):
            self.auth_refused("etcdserver: permission is not granted to the role", "RoleRevokePermission", role="one", **span)

    def test_2_while_authentication_is_on(self):
        for user, role in (("root", "root"), ("one", "one")):
            if user == "one":
                self.call_auth("UserAdd", name="one", password="onepw")
            self.call_auth("UserGrantRole", user=user, role=role)
        self.api.auth.AuthEnable(pb.AuthEnableRequest(), timeout=30)
        self.strangers = Api(self.server.endpoint)
        type(self).api = UserApi(self.server.endpoint, "root", "rootpw")
        self.auth_refused(MANAGEMENT, "UserDelete", name="root")
        self.auth_refused(MANAGEMENT, "RoleDelete", role="root")
        self.auth_refused(MANAGEMENT, "UserRevokeRole", name="root", role="root")
        self.refused(EMPTY, self.strangers.kv.Put, pb.PutRequest(key=b"a"))
        self.refused("etcdserver: invalid auth token", self.strangers.kv.Put, pb.PutRequest(key=b"a"), metadata=(("token", "x"),))
        for name, password in (("one", "wrong"), ("nobody", "x")):
            self.refused("etcdserver: authentication failed, invalid user ID or password", self.strangers.auth.Authenticate,
                         pb.AuthenticateRequest(name=name, password=password))
        one = UserApi(self.server.endpoint, "one", "onepw")
        self.refused(DENIED, one.kv.Put, pb.PutRequest(key=b"b"))
        self.refused(DENIED, one.auth.UserList, pb.AuthUserListRequest())
        # The installed stubs lack the option no_password, which is field 1 in field 3.
        self.api.raw("/etcdserverpb.Auth/UserAdd", b"\x0a\x04cert\x1a\x02\x08\x01")
        self.refused("auth: authentication failed, password was given for no password user", self.strangers.auth.Authenticate,
                     pb.AuthenticateRequest(name="cert", password="x"))
        one.close()
        self.strangers.channel.close()

    @classmethod
    def tearDownClass(cls):
        if isinstance(cls.api, UserApi):
            cls.api.close()
            cls.api = Api(cls.server.endpoint)
        super().tearDownClass()


if __name__ == "__main__":
    program = unittest.main(verbosity=1, exit=False)
    missed = sorted(set(AUTH_ERRORS) - errors_test.PROVOKED_ERRORS)
    if missed:
        print("no test has provoked:", *missed, sep="\n  ")
    sys.exit(0 if program.result.wasSuccessful() and not missed else 1)
