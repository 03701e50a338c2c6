#!/usr/bin/env python3
"""The JSON gateway over WebSockets.

With KVD_TEST_SERVER=etcd, the tests of what both have in common run against etcd.
"""

import base64
import http.client
import json
import os
import signal
import socket
import ssl
import sys
import time
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from cluster import Cluster
from raw_websocket import BINARY, CLOSE, CONTINUATION, PING, PONG, TEXT, WebSocket, masked_frame
from waiting import wait_until

KIND = os.environ.get("KVD_TEST_SERVER", "kvd")
PATIENCE = 30 * testenv.time_scale()
NORMAL, PROTOCOL_ERROR, INVALID_TEXT, TOO_LARGE, FAILURE = 1000, 1002, 1007, 1009, 1011
only_kvd = unittest.skipUnless(KIND == "kvd", "etcd differs (libkv/api/ETCD_API.md#websocket)")


def b64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def watch_of(key: str) -> dict:
    return {"create_request": {"key": b64(key)}}


class WithServer(unittest.TestCase):
    """The tests of a class share a server."""

    FLAGS: tuple[str, ...] = ()
    HAS_TLS = False

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = cls.enterClassContext(Cluster(KIND, 1, cls.FLAGS, tls=cls.HAS_TLS)).servers[0]

    def connect(self, path: str, headers: dict[str, str] | None = None, **more: str | bytes) -> WebSocket:
        connection = socket.create_connection(("127.0.0.1", self.server.client_port), PATIENCE)
        return self.enterContext(closing(WebSocket(connection, path, headers or {}, **more)))

    def ask(self, path: str, request: dict, headers: dict[str, str] | None = None) -> tuple[WebSocket, dict]:
        """Returns the WebSocket and its first response."""
        client = self.connect(path, headers)
        self.assertEqual(client.status, 101)
        client.send(request)
        return client, client.receive()

    @classmethod
    def post(cls, path: str, request: dict) -> dict:
        with closing(http.client.HTTPConnection(cls.server.endpoint, timeout=PATIENCE)) as connection:
            connection.request("POST", path, json.dumps(request))
            response = connection.getresponse()
            body = json.load(response)
        assert response.status == 200, body
        return body

    def put(self, key: str, value: str) -> None:
        self.post("/v3/kv/put", {"key": b64(key), "value": b64(value)})

    def count(self, prefix: str) -> int:
        return int(self.post("/v3/kv/range", {"key": b64(prefix + "/"), "range_end": b64(prefix + "0")}).get("count", 0))


class Calls(WithServer):
    def test_watches_are_created_and_cancelled_on_one_websocket(self) -> None:
        client, created = self.ask("/v3/watch", watch_of("a"))
        self.assertTrue(created["result"]["created"])
        client.send(watch_of("b"))
        self.assertEqual(client.receive()["result"]["watch_id"], "1")
        self.put("a", "1")
        self.assertEqual(client.receive()["result"]["events"][0]["kv"]["value"], b64("1"))
        client.send({"cancel_request": {"watch_id": 0}})
        self.assertTrue(client.receive()["result"]["canceled"])
        self.put("a", "2")
        self.put("b", "3")
        self.assertEqual(client.receive()["result"]["events"][0]["kv"]["value"], b64("3"))

    def test_each_message_renews_a_lease(self) -> None:
        lease = self.post("/v3/lease/grant", {"TTL": 600})["ID"]
        client = self.connect("/v3beta/lease/keepalive?method=GET")
        for _ in range(3):
            client.send({"ID": lease})
            self.assertEqual(client.receive()["result"]["TTL"], "600")

    def test_requests_need_not_match_frames(self) -> None:
        client = self.connect("/v3/lease/keepalive")
        client.send_frame(TEXT, b'{"ID":"1', is_final=False)
        client.send_frame(PING, b"between")
        client.send_frame(CONTINUATION, b'1"}')
        client.send_frame(PONG, b"not asked for")
        client.send_frame(TEXT, b"")
        client.send_frame(BINARY, b'{"ID":12}{"ID":')
        client.send_frame(TEXT, b"13}")
        self.assertEqual([client.receive()["result"]["ID"] for _ in range(3)], ["11", "12", "13"])
        self.assertEqual(client.pongs, [b"between"])

    def test_a_close_frame_is_answered_and_ends_the_watch(self) -> None:
        watchers = "etcd_debugging_mvcc_watcher_total"
        if KIND == "kvd":
            wait_until(lambda: self.server.metric(watchers) == 0, "earlier watches have ended")
        client, _ = self.ask("/v3/watch", watch_of("a"))
        client.send_frame(CLOSE, (4000).to_bytes(2) + b"done")
        self.assertEqual(client.close_code(), 4000)
        if KIND == "kvd":
            wait_until(lambda: self.server.metric(watchers) == 0, "the watch has ended")

    def test_a_frame_without_a_mask_closes_the_websocket(self) -> None:
        client = self.connect("/v3/watch")
        client.socket.sendall(b"\x81\x02{}")
        self.assertEqual(client.close_code(), PROTOCOL_ERROR)

    def test_invalid_handshakes_are_refused(self) -> None:
        self.assertEqual(self.connect("/v3/watch", {"Sec-WebSocket-Version": "8"}).status, 400)
        self.assertEqual(self.connect("/v3/watch", {"Sec-WebSocket-Key": ""}).status, 400)
        self.assertEqual(self.connect("/v3/watch", method="POST").status, 405)
        self.assertEqual(self.connect("/version").status, 200)
        self.assertEqual(self.connect("/v3/watch", {"Connection": "keep-alive, upgrade", "Upgrade": "WebSocket"}).status, 101)

    def test_an_unknown_path_is_reported_in_a_message(self) -> None:
        self.assertIn(b"Not Found", self.connect("/v3/nonsense").step())

    @only_kvd
    def test_a_unary_call_has_one_response(self) -> None:
        client, response = self.ask("/v3/kv/put", {"key": b64("unary"), "value": b64("v" * 200_000)})
        self.assertIn("revision", response["header"])
        self.assertEqual(client.close_code(), NORMAL)
        client, response = self.ask("/v3/kv/put", {})
        self.assertEqual((response["code"], client.close_code()), (3, FAILURE))

    @only_kvd
    def test_frames_may_follow_the_handshake_at_once(self) -> None:
        self.assertIn("version", self.connect("/v3/maintenance/status", early=masked_frame(TEXT, b"{}")).receive())

    @only_kvd
    def test_an_observer_sees_each_value_of_the_leader(self) -> None:
        lease = self.post("/v3/lease/grant", {"TTL": 600})["ID"]
        leader = self.post("/v3/election/campaign", {"name": b64("election"), "lease": lease, "value": b64("1")})["leader"]
        client, first = self.ask("/v3/election/observe", {"name": b64("election")})
        self.post("/v3/election/proclaim", {"leader": leader, "value": b64("2")})
        self.assertEqual([one["result"]["kv"]["value"] for one in (first, client.receive())], [b64("1"), b64("2")])

    @only_kvd
    def test_a_waiter_for_a_lock_gets_pongs_and_leaves_the_queue_when_it_closes(self) -> None:
        holder, waiter = ({"name": b64("lock"), "lease": self.post("/v3/lease/grant", {"TTL": 600})["ID"]} for _ in range(2))
        self.assertEqual(self.ask("/v3/lock/lock", holder)[0].close_code(), NORMAL)
        client = self.connect("/v3/lock/lock")
        client.send(waiter)
        wait_until(lambda: self.count("lock") == 2, "it waits")
        client.send_frame(PING, b"waiting")
        client.send_frame(CLOSE, NORMAL.to_bytes(2))
        self.assertEqual((client.close_code(), client.pongs), (NORMAL, [b"waiting"]))
        wait_until(lambda: self.count("lock") == 1, "it has left the queue")

    @only_kvd
    def test_malformed_and_endless_requests_are_refused(self) -> None:
        for path in ("/v3/kv/range", "/v3/watch"):
            client = self.connect(path)
            client.send_frame(TEXT, b"nonsense")
            self.assertIn("json", client.receive()["message"])
            self.assertEqual(client.close_code(), FAILURE)
            client = self.connect(path)
            client.send_frame(TEXT, b'{"key":"' + b"A" * 4_300_000, is_final=False)
            self.assertEqual((client.receive()["code"], client.close_code()), (8, TOO_LARGE))

    @only_kvd
    def test_text_is_utf8_in_both_directions(self) -> None:
        client = self.connect("/v3/kv/range")
        client.send_frame(TEXT, b'{"key":"\xff"}')
        self.assertEqual(client.close_code(), INVALID_TEXT)
        client = self.connect("/v3/kv/range")
        client.send_frame(TEXT, rb'{"sort_order":"\udc00"}')
        self.assertEqual(json.loads(client.step().decode())["code"], 3)

    @only_kvd
    def test_a_client_may_send_pings_until_it_has_read_the_close_frame(self) -> None:
        client, _ = self.ask("/v3/maintenance/status", {})
        for _ in range(8):  # longer than other connections linger; after a reset, sending would fail
            time.sleep(0.2)
            client.send_frame(PING, b"")
        self.assertEqual(client.close_code(), NORMAL)

    def test_large_responses_are_complete_after_a_pause(self) -> None:
        values = [str(number % 10) * 500_000 for number in range(16)]
        span = {"key": b64("large/"), "range_end": b64("large0")}
        client, _ = self.ask("/v3/watch", {"create_request": span})
        for number, value in enumerate(values):
            self.put(f"large/{number:02}", value)
        client.send_frame(PING, b"paused")
        events = []
        while len(events) < len(values):
            events += client.receive()["result"]["events"]
        self.assertTrue([event["kv"]["value"] for event in events] == list(map(b64, values)))
        if KIND == "kvd":
            while not client.pongs:
                client.step()
            client, listed = self.ask("/v3/kv/range", span)
            self.assertTrue([kv["value"] for kv in listed["kvs"]] == list(map(b64, values)))
            self.assertEqual(client.close_code(), NORMAL)


class Access(WithServer):
    FLAGS = ("--cors=https://listed.example:8443", "--host-whitelist=127.0.0.1,good.example", "--bcrypt-cost=4")
    HAS_TLS = True

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.post("/v3/auth/user/add", {"name": "root", "password": "secret"})
        cls.post("/v3/auth/role/add", {"name": "root"})
        cls.post("/v3/auth/user/grant", {"user": "root", "role": "root"})
        cls.post("/v3/auth/enable", {})
        cls.token = cls.post("/v3/auth/authenticate", {"name": "root", "password": "secret"})["token"]

    def may_watch(self, headers: dict[str, str]) -> bool:
        return not self.ask("/v3/watch", watch_of("a"), headers)[1]["result"].get("canceled")

    def test_the_token_is_taken_from_the_cookie_or_else_from_the_subprotocol(self) -> None:
        self.assertFalse(self.may_watch({}))
        for separator in (",", ", "):
            self.assertTrue(self.may_watch({"Sec-WebSocket-Protocol": f"Bearer{separator}{self.token}"}))
        self.assertFalse(self.may_watch({"Sec-WebSocket-Protocol": "Bearer, wrong"}))
        self.assertTrue(self.may_watch({"Cookie": f"other_token=1; token={self.token}", "Sec-WebSocket-Protocol": "Bearer, wrong"}))
        self.assertTrue(self.may_watch({"Cookie": f'token="{self.token}"', "Origin": "https://listed.example:8443"}))

    def test_only_the_subprotocol_of_the_token_is_confirmed(self) -> None:
        for offered, confirmed in ((f"Bearer, {self.token}", "Bearer"), ("chat", None)):
            self.assertEqual(self.connect("/v3/watch", {"Sec-WebSocket-Protocol": offered}).headers["Sec-WebSocket-Protocol"], confirmed)

    @only_kvd
    def test_the_authorization_header_counts_last(self) -> None:
        self.assertTrue(self.may_watch({"Authorization": self.token}))
        self.assertTrue(self.may_watch({"Authorization": "wrong", "Sec-WebSocket-Protocol": f"Bearer, {self.token}"}))

    def test_the_host_must_be_permitted(self) -> None:
        self.assertEqual([self.connect("/v3/watch", {"Host": host}).status for host in ("good.example", "bad.example")], [101, 421])

    def test_own_and_listed_origins_are_admitted(self) -> None:
        for origin in ("https://listed.example:8443", "http://good.example:1", "https://GOOD.example:1/", "good.example:1"):
            self.assertEqual(self.connect("/v3/watch", {"Host": "good.example:1", "Origin": origin}).status, 101, origin)

    @only_kvd
    def test_foreign_origins_are_refused(self) -> None:
        for origin in ("https://other.example", "http://listed.example:8443", "http://good.example", "http://good.example:12", "null", ""):
            self.assertEqual(self.connect("/v3/watch", {"Host": "good.example:1", "Origin": origin}).status, 403, origin)

    @only_kvd
    def test_with_tls(self) -> None:
        context = ssl.create_default_context(cafile=self.server.tls.authority)
        context.load_cert_chain(self.server.tls.certificate, self.server.tls.key)

        def connect(origin: str) -> WebSocket:
            connection = socket.create_connection(("127.0.0.1", self.server.tls_port), PATIENCE)
            headers = {"Host": "any.example", "Origin": origin, "Cookie": f"token={self.token}"}
            return self.enterContext(closing(WebSocket(context.wrap_socket(connection, server_hostname="127.0.0.1"), "/v3/watch", headers)))

        client = connect("https://any.example")
        client.send(watch_of("a"))
        self.assertNotIn("canceled", client.receive()["result"])
        self.assertEqual(connect("http://any.example").status, 403)


@only_kvd
class AllOrigins(WithServer):
    FLAGS = ("--cors=*", "--bcrypt-cost=4")

    def test_a_foreign_page_needs_a_token_of_its_own(self) -> None:
        self.post("/v3/auth/user/add", {"name": "root", "password": "secret"})
        self.post("/v3/auth/user/grant", {"user": "root", "role": "root"})
        self.post("/v3/auth/enable", {})
        token = self.post("/v3/auth/authenticate", {"name": "root", "password": "secret"})["token"]
        origin, request = {"Origin": "https://other.example"}, {"key": b64("a")}
        self.assertIn("header", self.ask("/v3/kv/range", request, {**origin, "Sec-WebSocket-Protocol": f"Bearer, {token}"})[1])
        self.assertIn("error", self.ask("/v3/kv/range", request, {**origin, "Cookie": f"token={token}"})[1])


@only_kvd
class Stop(WithServer):
    def test_a_watch_is_told_that_the_member_stops(self) -> None:
        client, _ = self.ask("/v3/watch", watch_of("a"))
        without_request = self.connect("/v3/kv/range")
        self.assertEqual(self.server.terminate(PATIENCE), -signal.SIGTERM)
        self.assertEqual((client.receive()["error"]["code"], client.close_code()), (14, FAILURE))
        self.assertEqual((without_request.receive()["code"], without_request.close_code()), (14, FAILURE))


if __name__ == "__main__":
    unittest.main()
