#!/usr/bin/env python3
"""What installers do to a member that they take for etcd: probes, copies of its directory, and etcd itself."""

import gzip
import http.client
import json
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))
sys.path.append(str(Path(__file__).resolve().parents[1] / "server"))

import testenv
from first_start_test import CONFIG, prepared_cluster, serve
from ports import free_port
from salvage import salvage_and_restore
from waiting import wait_until

DATA = 65


def fetch(port: int, path: str, body: str | None = None, headers: dict | None = None) -> tuple:
    """Returns the status and the body; the status is 0 if nothing listens."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=20 * testenv.time_scale())
    try:
        connection.request("POST" if body else "GET", path, body, headers or {})
        response = connection.getresponse()
        return response.status, response.read()
    except ConnectionRefusedError:
        return 0, b""
    finally:
        connection.close()


def run(program: str, *arguments) -> None:
    subprocess.run([testenv.binary(program), *map(str, arguments)], check=True, stdout=subprocess.DEVNULL)


class InPlaceOfEtcd(unittest.TestCase):
    def assert_only_kvd_starts(self, server, kvctl) -> None:
        server.kind = "etcd"
        self.assertNotEqual(server.start().wait_exit(), 0)
        server.kind = "kvd"
        serve(server)
        self.assertEqual(kvctl("get", "k"), "k\nv\n")
        server.terminate()

    def test_etcd_does_not_start_in_a_data_directory(self):
        with prepared_cluster(1) as (cluster, kvctl):
            [server] = cluster.servers
            serve(server)
            kvctl("put", "k", "v")
            server.terminate()
            self.assert_only_kvd_starts(server, kvctl)

            for part in (server.log_dir, *server.home.iterdir()):
                part.rename(server.data_dir / part.name)
            shutil.rmtree(server.data_dir / "member")  # as an older version left it
            server.kind = "etcd"
            serve(server)
            server.terminate()
            server.kind = "kvd"
            serve(server)
            server.terminate()
            self.assertIn("event=etcd-data-set-aside", server.log())
            self.assertTrue((server.data_dir / "member.of-etcd-1/snap/db").exists())
            self.assert_only_kvd_starts(server, kvctl)

            old = server.data_dir.rename(cluster.directory / "old")
            run("kvsnap", "restore", old, f"--data-dir={server.data_dir}", "--name=n1", f"--initial-cluster={server.initial_cluster}")
            self.assert_only_kvd_starts(server, kvctl)

    def test_a_copy_of_a_live_directory_names_the_command_that_repairs_it(self):
        with prepared_cluster(1) as (cluster, kvctl):
            [server] = cluster.servers
            serve(server)
            log = shutil.copytree(server.log_dir, cluster.directory / "copied first")
            kvctl("put", "k", "v")
            server.terminate()
            shutil.rmtree(server.log_dir)
            log.rename(server.log_dir)
            self.assertEqual(server.start().wait_exit(), DATA)
            advice = server.log().splitlines()[-1]
            self.assertIn(f"run: kvsnap salvage {server.data_dir} ", advice)
            salvage_and_restore(server.data_dir)
            serve(server)
            self.assertEqual(kvctl("get", "k"), "k\nv\n")

    def test_a_copy_that_is_put_back_over_newer_files_starts_as_it_was(self):
        with prepared_cluster(1) as (cluster, kvctl):
            [server] = cluster.servers
            serve(server)
            kvctl("put", "k", "copied")
            server.pause()  # or a file may vanish between the listing and its copy
            copy = shutil.copytree(server.data_dir, cluster.directory / "copy")
            server.resume()
            for value in ("before the upgrade", "after it"):
                kvctl("put", "k", value)
                server.terminate()
                serve(server)
            kvctl("put", "k", "last")
            server.terminate()
            shutil.rmtree(server.data_dir / "member")
            shutil.copytree(copy, server.data_dir, dirs_exist_ok=True)
            serve(server)
            self.assertEqual(kvctl("get", "k"), "k\ncopied\n")
            kvctl("put", "k", "again")
            server.terminate()
            run("kvsnap", "verify", server.data_dir)

    def test_a_variable_does_not_lead_away_from_the_data(self):
        with prepared_cluster(1) as (cluster, _):
            [server] = cluster.servers
            serve(server)
            file = cluster.directory / "etcd.yml"
            file.write_text(f"data-dir: {server.data_dir}\n")
            done = subprocess.run([testenv.binary("kvd"), "config", "check", f"--config-file={file}"], capture_output=True, text=True,
                                  env=testenv.environment(ETCD_DATA_DIR=str(cluster.directory / "default")), check=False)
            self.assertEqual(done.returncode, CONFIG)
            self.assertIn("ETCD_DATA_DIR leads to the empty data directory", done.stderr)

    def test_ports_for_http_answer_from_the_beginning(self):
        with prepared_cluster(2) as (cluster, kvctl):
            first, second = cluster.servers
            metrics, pages = free_port(), free_port()
            first.flags = (f"--listen-metrics-urls=http://127.0.0.1:{metrics}", f"--listen-client-http-urls=http://127.0.0.1:{pages}")
            first.start()
            for port in (metrics, pages):
                wait_until(lambda port=port: fetch(port, "/livez")[0] == 200, first.log_tail)
                statuses = [fetch(port, path)[0] for path in ("/health?serializable=true", "/health", "/readyz")]
                self.assertEqual(statuses, [200, 503, 503])
            serve(second)
            for port in (metrics, pages):
                wait_until(lambda port=port: fetch(port, "/readyz")[0] == 200, first.log_tail)
            kvctl("put", "k", "v", endpoints=first.endpoint)
            self.assertEqual(json.loads(fetch(pages, "/v3/kv/range", '{"key": "aw=="}')[1])["kvs"][0]["value"], "dg==")
            self.assertEqual([fetch(port, "/version")[0] for port in (pages, metrics, first.client_port)], [200, 404, 404])

            compressed = fetch(metrics, "/metrics", headers={"Accept-Encoding": "zstd, gzip"})[1]
            self.assertIn(b'\netcd_server_healthcheck{name="linearizable_read",type="readyz"} 1\n', gzip.decompress(compressed))
            self.assertIn(b"\netcd_server_has_leader 1\n", fetch(metrics, "/metrics", headers={"Accept-Encoding": "gzip;q=0"})[1])

    def test_the_role_root_has_all_keys(self):
        with prepared_cluster(1) as (cluster, kvctl):
            [server] = cluster.servers
            serve(server)
            kvctl("role", "add", "root")
            role = json.loads(fetch(server.client_port, "/v3/auth/role/get", '{"role": "root"}')[1])
            self.assertEqual(role["perm"], [{"permType": "READWRITE", "range_end": "AA=="}])


if __name__ == "__main__":
    unittest.main(verbosity=2)
