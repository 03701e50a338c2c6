#!/usr/bin/env python3
"""Each response of a stream of the JSON gateway is one HTTP chunk or one WebSocket frame, because clients of etcd rely on that.

With KVD_TEST_SERVER=etcd, the tests run against etcd.
"""

import base64
import http.client
import json
import os
import socket
import sys
import unittest
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from cluster import Cluster
from raw_websocket import CLOSE, PING, Closed, WebSocket

KIND = os.environ.get("KVD_TEST_SERVER", "kvd")
PATIENCE = 60 * testenv.time_scale()
# Around the sizes at which the gateway changes the way in which it converts a response.
SIZES = (0, 65_000, 66_000, 10, 10, 262_000, 263_000, 10, 200_000, 200_000, 1_200_000, 10)


def b64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def span(prefix: str) -> dict:
    return {"key": b64(prefix + "/"), "range_end": b64(prefix + "0")}


class Streams:
    """The tests for both ways to carry a stream."""

    def setUp(self) -> None:
        self.server = self.enterContext(Cluster(KIND, 1)).servers[0]

    def responses(self, path: str, *requests: dict) -> Iterator[dict]:
        """Parses each chunk or frame by itself."""
        raise NotImplementedError

    def connect(self) -> socket.socket:
        return self.enterContext(socket.create_connection(("127.0.0.1", self.server.client_port), PATIENCE))

    def post(self, path: str, request: dict) -> dict:
        with closing(http.client.HTTPConnection(self.server.endpoint, timeout=PATIENCE)) as connection:
            connection.request("POST", path, json.dumps(request))
            response = connection.getresponse()
            self.assertEqual(response.status, 200)
            return json.load(response)

    def fill(self) -> list[str]:
        values = [b64(str(number % 10) * size) for number, size in enumerate(SIZES)]
        for number, value in enumerate(values):
            self.post("/v3/kv/put", {"key": b64(f"k/{number:02}"), "value": value})
        return values

    def test_events_of_all_sizes_and_what_follows_them(self) -> None:
        watch = self.responses("/v3/watch", {"create_request": span("k") | {"prev_kv": True}})
        self.assertTrue(next(watch)["result"]["created"])
        values = self.fill()
        self.post("/v3/kv/deleterange", span("k"))
        events = []
        while len(events) < 2 * len(values):
            events += next(watch)["result"]["events"]
        self.assertTrue([event.get("prev_kv", event["kv"]).get("value", "") for event in events] == 2 * values)

    def test_a_snapshot(self) -> None:
        self.fill()
        self.post("/v3/kv/put", {"key": b64("noise"), "value": base64.b64encode(os.urandom(1_000_000)).decode()})
        blobs = [base64.b64decode(one["result"]["blob"]) for one in self.responses("/v3/maintenance/snapshot", {})]
        self.assertGreater(sum(map(len, blobs)), 1_000_000)

    def test_an_observer_of_an_election(self) -> None:
        lease = self.post("/v3/lease/grant", {"TTL": 600})["ID"]
        value = b64("v" * 400_000)
        self.post("/v3/election/campaign", {"name": b64("e"), "lease": lease, "value": value})
        self.assertTrue(next(self.responses("/v3/election/observe", {"name": b64("e")}))["result"]["kv"]["value"] == value)


class Chunks(Streams, unittest.TestCase):
    def responses(self, path: str, *requests: dict) -> Iterator[dict]:
        connection, body = self.connect(), "".join(map(json.dumps, requests))
        connection.sendall(f"POST {path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        reader = self.enterContext(connection.makefile("rb"))
        self.assertIn(b" 200 ", reader.readline())
        http.client.parse_headers(reader)
        while size := int(reader.readline(), 16):
            chunk = reader.read(size)
            self.assertEqual(reader.read(2), b"\r\n")
            if chunk != b"\n":  # etcd can send the end of a line by itself
                yield json.loads(chunk)

    @unittest.skipUnless(KIND == "kvd", "etcd does not tell its watchers that it stops")
    def test_an_error_behind_a_large_response(self) -> None:
        watch = self.responses("/v3/watch", {"create_request": span("k")})
        next(watch)
        self.post("/v3/kv/put", {"key": b64("k/"), "value": b64("v" * 400_000)})
        self.assertIn("events", next(watch)["result"])
        self.server.terminate(PATIENCE)
        self.assertEqual(next(watch)["error"]["code"], 14)


class Frames(Streams, unittest.TestCase):
    def responses(self, path: str, *requests: dict) -> Iterator[dict]:
        """Sends a ping before it reads a response, so that pongs are due while frames are incomplete."""
        self.client = client = self.enterContext(closing(WebSocket(self.connect(), path, {})))
        for request in requests:
            client.send(request)
        try:
            while True:
                if path == "/v3/watch":
                    client.send_frame(PING, b"ping")
                pongs = len(client.pongs)
                while (message := client.step()) is None:
                    pongs += 1
                    self.assertEqual(len(client.pongs), pongs, "a message has fragments")
                yield json.loads(message)
        except Closed:
            return

    @unittest.skipUnless(KIND == "kvd", "etcd may close the connection at once")
    def test_a_pong_and_a_close_frame_wait_for_the_end_of_a_frame(self) -> None:
        values = self.fill()
        next(self.responses("/v3/watch", {"create_request": span("k") | {"prev_kv": True}}))
        while not self.client.pongs:
            self.client.step()
        self.post("/v3/kv/deleterange", span("k"))
        self.assertTrue(self.client.has_input(PATIENCE))
        self.client.send_frame(PING, b"last")
        self.client.send_frame(CLOSE, (4000).to_bytes(2))
        self.assertEqual(len(self.client.receive()["result"]["events"]), len(values))
        self.assertEqual((self.client.close_code(), self.client.pongs[-1]), (4000, b"last"))


if __name__ == "__main__":
    unittest.main()
