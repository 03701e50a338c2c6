#!/usr/bin/env python3
"""Tokens: where and how long they are valid, limits for guessing passwords, and no secrets on disk or in logs."""

import http.client
import json
import os
import signal
import subprocess
import sys
import threading
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))
sys.path.append(str(Path(__file__).resolve().parents[1] / "conformance"))

import stopwatch  # noqa: E402
import testenv  # noqa: E402
from api import grpc, rpc_pb2 as pb  # noqa: E402
from policy_test import BAD_TOKEN, NO_TOKEN, PERMISSION_DENIED, AuthApi, AuthTestCase, Caller, metadata_of  # noqa: E402
from raw_steps import put, txn  # noqa: E402
from user_api import UserApi  # noqa: E402
from waiting import wait_until  # noqa: E402
from watch_stream import Ended, WatchStream  # noqa: E402

WRONG = ("INVALID_ARGUMENT", "etcdserver: authentication failed, invalid user ID or password")


def as_root(endpoint: str) -> UserApi:
    return UserApi(endpoint, "root", "rootpw")


def outcome(call, *arguments) -> tuple:
    try:
        return "OK", call(*arguments)
    except grpc.RpcError as error:
        return error.code().name, error.details()


class Tokens(AuthTestCase):
    def read(self, token: str, api=None) -> tuple:
        return outcome((api or self.root).as_user, token, "/etcdserverpb.KV/Range", pb.RangeRequest(key=b"r/a"))[:2]

    def write(self, token: str, key: bytes = b"r/w") -> tuple:
        return outcome(self.root.as_user, token, "/etcdserverpb.KV/Put", pb.PutRequest(key=key, value=b"x"))

    def admin(self, method: str, **fields) -> bytes:
        return self.root.as_user(self.tokens["root"], f"/etcdserverpb.Auth/{method}", getattr(pb, f"Auth{method}Request")(**fields))

    def log_in(self, user: str) -> str:
        return self.root.authenticate(user, f"{user}pw")

    def add_user(self, name: str, *roles: str) -> str:
        """Creates a user with these roles. Returns a token."""
        self.admin("UserAdd", name=name, password=f"{name}pw")
        for role in roles:
            self.admin("UserGrantRole", user=name, role=role)
        return self.log_in(name)


class TokenValidity(Tokens):
    def test_each_login_returns_another_valid_token(self):
        tokens = [self.log_in("reader") for _ in range(3)]
        self.assertEqual(len(set(tokens)), 3)
        for token in tokens:
            self.assertRegex(token, r"^[A-Za-z]{16}\.\d+$")
            self.assertEqual(self.read(token)[0], "OK")

    def test_tokens_stay_valid_when_roles_change(self):
        token = self.add_user("steady", "reading")
        self.admin("RoleAdd", name="late")
        self.admin("RoleGrantPermission", name="late", perm={"permType": "WRITE", "key": b"late"})
        self.assertEqual(self.write(token, b"late"), PERMISSION_DENIED)
        self.admin("UserGrantRole", user="steady", role="late")
        self.assertEqual(self.write(token, b"late")[0], "OK")
        self.admin("RoleRevokePermission", role="late", key=b"late")
        self.assertEqual(self.write(token, b"late"), PERMISSION_DENIED)
        self.assertEqual(self.read(token)[0], "OK")
        self.admin("UserRevokeRole", name="steady", role="reading")
        self.assertEqual(self.read(token), PERMISSION_DENIED)

    def test_a_new_password_invalidates_only_the_tokens_of_its_user(self):
        mine, others = self.add_user("changer", "reading"), self.log_in("reader")
        self.admin("UserChangePassword", name="changer", password="another")
        self.assertEqual(self.read(mine), BAD_TOKEN)
        self.assertEqual(self.read(others)[0], "OK")
        self.assertEqual(outcome(self.log_in, "changer"), WRONG)
        self.assertEqual(self.read(self.root.authenticate("changer", "another"))[0], "OK")

    def test_tokens_of_a_deleted_user_stay_invalid(self):
        token = self.add_user("phoenix", "reading")
        self.admin("UserDelete", name="phoenix")
        self.assertEqual(self.read(token), BAD_TOKEN)
        self.add_user("phoenix", "reading")
        self.assertEqual(self.read(token), BAD_TOKEN)

    def test_invalid_tokens(self):
        for token in ("garbage", ".", "ABCDEFGHIJKLMNOP.", "ABCDEFGHIJKLMNOP.x", "ABCDEFGHIJKLMNOP.-1", "ABCDEFGHIJKLMNOP.1",
                      "ABCDEFGHIJKLMNOP.99999999999999999999999", "A" * 8000):
            self.assertEqual(self.read(token), BAD_TOKEN, token[:40])
        self.assertEqual(self.read(""), NO_TOKEN)

    def test_tokens_in_the_authorization_header(self):
        token = self.log_in("reader")
        for value in (token, f"Bearer {token}"):
            answer = self.root.raw("/etcdserverpb.KV/Range", pb.RangeRequest(key=b"r/a").SerializeToString(),
                                   metadata=(("authorization", value),))
            self.assertEqual(pb.RangeResponse.FromString(answer).kvs[0].key, b"r/a")

    def test_a_watch_is_cancelled_when_its_permission_is_revoked(self):
        """Unlike in etcd, which checks permissions only when the watch is created."""
        token = self.add_user("watcher", "reading")
        with WatchStream(self.root.channel, metadata_of(token)) as stream:
            stream.create(key=b"r/", range_end=b"r0")
            self.assertTrue(next(stream).created)
            self.add_user("bystander")
            self.write(self.tokens["root"])
            self.assertEqual(next(stream).events[0].kv.key, b"r/w", "other changes of users do not matter")
            self.admin("UserRevokeRole", name="watcher", role="reading")
            self.write(self.tokens["root"])
            answer = next(stream)
            self.assertEqual((answer.canceled, list(answer.events)), (True, []))
            self.assertIn(PERMISSION_DENIED[1], answer.reason)
            self.assertRaisesRegex(Ended, "PERMISSION_DENIED", stream.next)
        with WatchStream(self.root.channel, metadata_of(token)) as stream:
            stream.create(key=b"r/", range_end=b"r0")
            answer = next(stream)
            self.assertEqual((answer.created, answer.canceled), (True, True))
            self.assertIn(PERMISSION_DENIED[1], answer.reason)

    def test_a_download_ends_when_its_user_is_no_longer_root(self):
        token = self.add_user("downloader", "root")
        for number in range(30):  # more than the buffers on the way hold
            self.root.as_user(self.tokens["root"], "/etcdserverpb.KV/Put", pb.PutRequest(key=b"big/%d" % number, value=bytes(1_000_000)))
        parts = self.root.maintenance.Snapshot(pb.SnapshotRequest(), metadata=metadata_of(token))
        next(parts)
        self.admin("UserRevokeRole", name="downloader", role="root")
        self.assertEqual(outcome(list, parts), PERMISSION_DENIED)

    def test_a_refused_watch_gets_no_events(self):
        with WatchStream(self.root.channel, metadata_of(self.tokens["norole"])) as stream:
            stream.create(key=b"r/w")
            self.assertTrue(next(stream).canceled)
            self.write(self.tokens["root"])
            stream.ask_progress()
            stream.create(key=b"r/w")
            answer = next(stream)
            while not answer.canceled:  # progress notifications need no permission
                self.assertEqual(len(answer.events), 0)
                answer = next(stream)

    def test_disabling_authentication_invalidates_all_tokens(self):
        token = self.log_in("reader")
        self.root.as_user(self.tokens["root"], "/etcdserverpb.Auth/AuthDisable")
        self.assertEqual(self.read("")[0], "OK")
        self.assertEqual(self.read(token)[0], "OK", "a token that is not asked for does no harm")
        self.assertEqual(outcome(self.log_in, "reader"), ("FAILED_PRECONDITION", "etcdserver: authentication is not enabled"))
        self.root.as_user("", "/etcdserverpb.Auth/AuthEnable")
        self.assertEqual(self.read(token), BAD_TOKEN)
        self.tokens["root"] = self.root.log_in("root", "rootpw")


class PasswordGuessing(Tokens):
    def test_wrong_passwords_and_unknown_users_have_the_same_error(self):
        for user, password in (("reader", "wrong"), ("reader", ""), ("nobody", "x"), ("reader", "readerpw ")):
            self.assertEqual(outcome(self.root.authenticate, user, password), WRONG)
        self.assertEqual(outcome(self.root.authenticate, "", "x")[0], "INVALID_ARGUMENT")

    def test_guessing_is_limited_for_each_user(self):
        """After some failures, passwords of this user are refused for a while without being checked."""
        outcomes = [outcome(self.root.authenticate, "writer", f"guess {number}") for number in range(40)]
        self.assertEqual(outcomes[0], WRONG)
        self.assertLess(outcomes.count(WRONG), 25, "forty guesses at once")
        self.assertEqual({code for code, _ in outcomes} - {"INVALID_ARGUMENT", "RESOURCE_EXHAUSTED", "UNKNOWN", "UNAVAILABLE"}, set())
        self.assertEqual(self.read(self.log_in("reader"))[0], "OK")
        wait_until(lambda: outcome(self.log_in, "writer")[0] == "OK", "the right password is taken again", 60)

    def log_in_from(self, address: str, user: str, password: str) -> int:
        """Returns the HTTP status."""
        host, port = self.server.endpoint.rsplit(":", 1)
        connection = http.client.HTTPConnection(host, int(port), timeout=60, source_address=(address, 0))
        try:
            connection.request("POST", "/v3/auth/authenticate", json.dumps({"name": user, "password": password}))
            return connection.getresponse().status
        finally:
            connection.close()

    def test_guesses_do_not_keep_a_user_from_logging_in_from_another_address(self):
        guess = 0
        while self.log_in_from("127.0.0.2", "readwriter", f"guess {guess}") != 429:
            guess += 1
        self.assertEqual(self.log_in_from("127.0.0.2", "readwriter", "readwriterpw"), 429)
        self.assertEqual(self.log_in_from("127.0.0.3", "readwriter", "readwriterpw"), 200)
        self.assertEqual(self.read(self.log_in("readwriter"))[0], "OK")

    def test_a_user_without_a_password(self):
        """The installed stubs lack the option no_password, which is field 1 in field 3."""
        self.root.as_user(self.tokens["root"], "/etcdserverpb.Auth/UserAdd", b"\x0a\x04cert\x1a\x02\x08\x01")
        for password in ("", "x"):
            self.assertEqual(outcome(self.root.authenticate, "cert", password),
                             ("UNKNOWN", "auth: authentication failed, password was given for no password user"))


class AuditLog(Tokens):
    flags = ("--bcrypt-cost=4", "--audit-log=keys")

    def lines(self, *words: str) -> list:
        return self.server.wait_for_log("event=audit ", *words)

    def test_changes_are_recorded_with_their_outcome(self):
        self.add_user("audited", "reading")
        self.assertEqual(self.write(self.tokens["writer"], b"r/audit")[0], "OK")
        self.assertEqual(self.write(self.tokens["reader"], b"r/audit"), PERMISSION_DENIED)
        refused = outcome(self.root.as_user, self.tokens["reader"], "/etcdserverpb.Cluster/MemberRemove", pb.MemberRemoveRequest(ID=1))
        self.assertEqual(refused, PERMISSION_DENIED)
        for words in (('user="root"', "client=127.0.0.1:", "operation=\"user_add user='audited'\"", 'outcome="OK"'),
                      ('user="writer"', "put key='r/audit' value_bytes=1", 'outcome="OK"'),
                      ('user="reader"', "put key='r/audit'", 'outcome="etcdserver: permission denied"'),
                      ('user="reader"', "Cluster/MemberRemove", 'outcome="etcdserver: permission denied"')):
            self.assertEqual(len(self.lines(*words)), 1, f"{words} in {self.lines()}")
        self.assertNotIn("auditedpw", self.server.log(), "a password")

    def test_downloads_of_snapshots_are_recorded(self):
        for user, result in (("root", "OK"), ("reader", "etcdserver: permission denied")):
            subprocess.run([testenv.binary("kvctl"), "snapshot", "save", "-", "--endpoints", self.server.endpoint, "--user", f"{user}:{user}pw"],
                           capture_output=True, check=user == "root", env=testenv.environment(), timeout=60 * testenv.time_scale())
            self.assertEqual(len(self.lines(f'user="{user}"', "napshot", f'outcome="{result}"')), 1, self.lines())


class TokenExpiry(Tokens):
    flags = ("--bcrypt-cost=4", "--auth-token-ttl=2")

    def test_each_use_extends_the_validity(self):
        def stays_valid() -> bool:
            """False if the token has expired because this process stalled and left it unused for its TTL."""
            used_at = time.monotonic()
            token = self.log_in("reader")
            until = time.monotonic() + 5  # more than twice the TTL
            while (asked_at := time.monotonic()) < until:
                answer = self.read(token)
                if answer == BAD_TOKEN and time.monotonic() - used_at >= 2:
                    return False
                self.assertEqual(answer[0], "OK")
                used_at = asked_at
                time.sleep(0.2)
            return True

        wait_until(stays_valid, "five seconds without a stall")

    def test_unused_tokens_expire(self):
        token = self.log_in("reader")
        time.sleep(5 + testenv.time_scale())  # there is no other way to wait for this, because using the token would renew it
        self.assertEqual(self.read(token), BAD_TOKEN)


class TokensOnAllMembers(Tokens):
    size = 3

    def test_tokens_are_valid_on_all_members_at_once(self):
        apis = [AuthApi(server.endpoint) for server in self.cluster.servers]
        for number in range(30):
            token = apis[number % 3].authenticate("reader", "readerpw")
            for api in apis:
                self.assertEqual(self.read(token, api)[0], "OK")
        for api in apis:
            api.channel.close()

    def test_a_token_from_a_longer_log_is_refused_before_the_request_timeout(self):
        """Clients have such tokens after the cluster was created again, or restored from a backup."""
        token = "ABCDEFGHIJKLMNOP.1000000"
        calls = (("unary", "KV/Range", pb.RangeRequest(key=b"r/a")),
                 ("unary", "KV/Range", pb.RangeRequest(key=b"r/a", serializable=True)),
                 ("unary", "KV/Put", pb.PutRequest(key=b"r/w")),
                 ("unary", "Lease/LeaseGrant", pb.LeaseGrantRequest(TTL=60)),
                 ("answers", "Maintenance/Snapshot", pb.SnapshotRequest()),
                 ("keep_alive", "Lease/LeaseKeepAlive", pb.LeaseKeepAliveRequest(ID=1)),
                 ("watch", "Watch/Watch", pb.WatchRequest(create_request={"key": b"r/a"})))
        for server in self.cluster.servers:
            with AuthApi(server.endpoint) as api:
                for kind, method, request in calls:
                    began = stopwatch.now()
                    code, answer = outcome(getattr(Caller(api.channel, token), kind), f"/etcdserverpb.{method}", request.SerializeToString())
                    self.assertEqual(answer if code == "OK" else (code, answer), BAD_TOKEN, method)
                    self.assertLess(stopwatch.now() - began, 5, method)

    def test_a_token_is_valid_on_a_member_that_lags(self):
        leader = self.cluster.leader(connect=as_root)
        lagging = next(server for server in self.cluster.servers if server is not leader)
        request = pb.RangeRequest(key=b"r/a", serializable=True).SerializeToString()
        with AuthApi(leader.endpoint) as ahead, AuthApi(lagging.endpoint) as behind:
            for _ in range(10):
                self.assertEqual(self.read(self.tokens["nobody"], behind), NO_TOKEN, "it is connected")
                lagging.pause()
                token = ahead.authenticate("reader", "readerpw")
                call = behind.channel.unary_unary("/etcdserverpb.KV/Range").future(request, timeout=60, metadata=metadata_of(token))
                lagging.resume()
                self.assertEqual(outcome(call.result)[0], "OK")

    def test_changed_permissions_apply_to_later_requests_on_all_members(self):
        apis = [AuthApi(server.endpoint) for server in self.cluster.servers]
        token = self.add_user("moved")
        for _ in range(5):
            self.admin("UserGrantRole", user="moved", role="reading")
            self.assertEqual([self.read(token, api)[0] for api in apis], ["OK"] * 3)
            self.admin("UserRevokeRole", name="moved", role="reading")
            self.assertEqual([self.read(token, api) for api in apis], [PERMISSION_DENIED] * 3)
        for api in apis:
            api.channel.close()

    def test_tokens_survive_the_loss_of_the_leader(self):
        token = self.log_in("readwriter")
        leader = self.cluster.leader(connect=as_root)
        leader.kill()
        put_request = pb.PutRequest(key=b"r/w", value=b"x")
        for survivor in self.cluster.running():
            with AuthApi(survivor.endpoint) as api:
                wait_until(lambda: outcome(api.as_user, token, "/etcdserverpb.KV/Put", put_request)[0] == "OK", "a write with a token of before")
        leader.start().wait_healthy(30)

    def test_a_follower_that_was_down_learns_of_new_users(self):
        leader = self.cluster.leader(connect=as_root)
        away = next(s for s in self.cluster.servers if s is not leader and s.endpoint != self.root.endpoint)
        away.kill()
        token = self.add_user("while-away", "reading")
        away.start().wait_healthy(30)
        with AuthApi(away.endpoint) as api:
            wait_until(lambda: self.read(token, api)[0] in ("OK", "UNAUTHENTICATED"), "an answer")
            again = api.authenticate("while-away", "while-awaypw")
            self.assertEqual(self.read(again, api)[0], "OK")
            self.assertEqual(outcome(api.as_user, again, "/etcdserverpb.KV/Txn", txn([], [put(b"r/w")])), PERMISSION_DENIED)


class Secrets(Tokens):
    def test_no_secrets_on_disk_or_in_the_log(self):
        self.add_user("secretive")
        words = [b"secretivepw", b"rootpw", self.log_in("secretive").encode(), self.tokens["root"].encode()]
        words.append(words[2].split(b".")[0])
        outcome(self.root.authenticate, "secretive", "wrong but mine")
        words.append(b"wrong but mine")
        self.write(self.tokens["root"])
        self.server.wait_for_log("event=authentication-failed", "secretive")
        self.server.process.send_signal(signal.SIGSTOP)  # or the database may replace a file meanwhile
        try:
            os.waitpid(self.server.process.pid, os.WUNTRACED)
            files = {path: path.read_bytes() for path in (self.server.log_path, *self.server.data_dir.rglob("*")) if path.is_file()}
        finally:
            self.server.process.send_signal(signal.SIGCONT)
        self.assertGreater(len(files), 3)
        for path, data in files.items():
            for word in words:
                self.assertFalse(word in data, f"{word} in {path}")

    def test_no_secrets_in_metrics_and_pages(self):
        for path in ("/metrics", "/health", "/version"):
            _, text = self.server.http(path)
            for word in ("secretive", "rootpw", self.tokens["root"]):
                self.assertFalse(word in text, f"{word} in {path}")

    def test_many_logins_at_once_all_get_a_response(self):
        """There are more logins than may wait for their password to be hashed. Each of them gets a response."""
        outcomes = []
        threads = [threading.Thread(target=lambda: outcomes.append(outcome(self.log_in, "reader")[0])) for _ in range(64)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(len(outcomes), 64)
        self.assertIn("OK", outcomes)
        self.assertEqual(set(outcomes) - {"OK", "RESOURCE_EXHAUSTED", "UNKNOWN"}, set())


if __name__ == "__main__":
    unittest.main(verbosity=1)
