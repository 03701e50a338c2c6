#!/usr/bin/env python3
"""The programs under etcd's names, and kvd with KVD_AS_ETCD. The expected results are those of etcd 3.7's programs."""

import json
import os
import signal
import socket
import subprocess
import unittest

from cli_test import NO, OK, USAGE, KvctlTestCase, testenv
from cluster import Cluster

PROGRAMS = {"etcd": "kvd", "etcdctl": "kvctl", "etcdutl": "kvsnap"}
CODES = {
    "etcdctl get missing": 0, "etcdctl get": 128, "etcdctl get a --nonsense": 1, "etcdctl nonsense": 1,
    "etcdctl get a --limit x": 1, "etcdctl get a --prefix --from-key": 128, "etcdctl get a --order x": 4,
    "etcdctl get a -w table": 4, "etcdctl get a -w x": 4, "etcdctl get a --rev 9999": 1,
    "etcdctl put a": 128, "etcdctl put a 1 --lease x": 128, "etcdctl put a 1 --lease 7": 1,
    "etcdctl lease revoke 7": 1, "etcdctl lease keep-alive 7": 0, "etcdctl lease keep-alive 7 --once": 2,
    "etcdctl comp x": 1, "etcdctl lock l false": 1, "etcdctl lock l -- sh -c x": 127,
    "etcdctl lock l /no-such-program": 1, "etcdctl get a --endpoints unix://none --dial-timeout 100ms": 1,
    "etcdctl snapshot save f --endpoints unix://none --dial-timeout 100ms": 5, "etcdctl get a --dial-timeout 0": 0,
    "etcdutl snapshot status": 128, "etcdutl snapshot status missing": 1,
    "etcd --nonsense": 2, "etcd --election-timeout 1": 1, "etcd --name a nonsense": 1,
    "etcd --election-timeout x": 2, "etcd --pre-vote=x": 2, "etcd --listen-peer-urls x": 2,
    "etcd nonsense": 1,
    # kvd's own names and commands keep their codes.
    "kvctl get missing": NO, "etcdctl cas missing a b": 2, "kvsnap info missing": 66,
    "kvd config check --election-timeout 1": 78, "kvd join nonsense": USAGE, "etcd config check --election-timeout 1": 78,
}


class Switch(KvctlTestCase):
    flags = ("--bcrypt-cost=4",)

    def call(self, line, *more, switch=None, stdin="", code=OK, server=None):
        words = [*line.split(), *more]
        done = subprocess.run(words, executable=testenv.binary(PROGRAMS.get(words[0], words[0])), cwd=self.directory, input=stdin,
                              capture_output=True, text=True, start_new_session=True, timeout=120 * testenv.time_scale(),
                              env=testenv.environment(ETCDCTL_ENDPOINTS=(server or self.server).endpoint, KVD_AS_ETCD=switch,
                                                      ETCDCTL_COMMAND_TIMEOUT="60s"))
        self.assertEqual(done.returncode, code, (switch, done))
        self.stderr = done.stderr
        return done.stdout

    def test_the_exit_codes_of_common_mistakes(self):
        for line, code in CODES.items():
            for switch in (None, "false", "true"):
                self.call(line, switch=switch, code=code)
        self.call("etcdctl txn", stdin="nonsense\n\n\n\n", code=3)

    def test_a_transaction_that_is_cut_off_changes_nothing(self):
        self.call("etcdctl txn", stdin="\nput cut hal", code=3)
        self.call("kvctl get cut", code=NO)

    def test_the_command_of_a_lock_leaves_the_input_to_the_script(self):
        self.assertEqual(self.call("etcdctl lock l cat", stdin="next job"), "")
        self.assertEqual(self.call("kvctl lock l cat", stdin="for the command"), "for the command")

    def test_the_command_of_a_watch_gets_no_input_and_fails_like_any_other(self):
        self.call("etcdctl put watched 1")
        line = "etcdctl watch watched --rev 1 --once --"
        self.assertEqual(self.call(line, "cat"), "PUT\nwatched\n1\n")
        self.assertIn('"type":"PUT"', self.call(line.replace("etcdctl", "kvctl"), "cat"))
        self.call(line, "/no-such-program", code=1)
        self.assertIn("/no-such-program", self.stderr)

    def test_repeated_endpoints_add_up(self):
        line = f"etcdctl --endpoints unix://none --dial-timeout 100ms endpoint health --endpoints {self.server.endpoint}"
        self.call(line, code=1)
        self.call(line.replace("etcdctl", "kvctl"))
        line = f"etcdctl --endpoints {self.server.endpoint} --endpoints unix://none --dial-timeout 1s put both -- -1"
        self.call(line)
        self.call(line.replace("etcdctl", "kvctl"), code=69)

    def test_the_path_of_an_endpoint_and_options_of_a_single_get_are_ignored(self):
        self.call(f"etcdctl put ignoring 1 --endpoints http://{self.server.endpoint}/v3")
        request = "\nget ignoring --consistency=s --print-value-only --stream\n\n\n"
        self.assertEqual(self.call("etcdctl txn", stdin=request), "SUCCESS\n\nignoring\n1\n")

    def in_background(self, line, interrupt):
        process = subprocess.Popen(line.split(), executable=testenv.binary("kvctl"), stdout=subprocess.PIPE,
                                   env=testenv.environment(ETCDCTL_ENDPOINTS=self.server.endpoint),
                                   preexec_fn=lambda: signal.signal(signal.SIGINT, interrupt))
        self.enterContext(process)
        self.addCleanup(process.kill)
        return process

    def test_a_script_can_end_a_lock_or_an_election_in_the_background(self):
        for line in ("etcdctl lock held", "etcdctl elect led me"):
            process = self.in_background(line, signal.SIG_IGN)
            process.stdout.readline()
            process.send_signal(signal.SIGINT)
            self.assertEqual(process.wait(30 * testenv.time_scale()), 0)

    def test_a_mirror_can_be_interrupted_while_its_destination_is_silent(self):
        silent = self.enterContext(socket.socket(socket.AF_UNIX))
        silent.bind(str(self.directory / "silent"))
        silent.listen()
        process = self.in_background(f"etcdctl make-mirror unix://{self.directory}/silent --dial-timeout 1h --command-timeout 1h",
                                     signal.SIG_DFL)
        silent.settimeout(30 * testenv.time_scale())
        self.enterContext(silent.accept()[0])
        process.send_signal(signal.SIGINT)
        self.assertEqual(process.wait(30 * testenv.time_scale()), -signal.SIGINT)

    def test_a_watch_prints_the_revision_of_a_compaction(self):
        server = self.enterContext(Cluster("kvd", 1)).servers[0]
        for line in ("put a 1", "put a 2", "compact 3"):
            self.call(f"etcdctl {line}", server=server)
        told = json.loads(self.call("etcdctl watch a --rev 1 -w json", server=server, code=5))
        self.assertEqual((told["CompactRevision"], told["Canceled"]), (3, True))
        self.assertEqual(self.call("etcdctl watch a --rev 1", server=server, code=5), "")

    def test_the_variable_affects_only_a_server_that_is_called_kvd(self):
        self.call("kvd --nonsense", code=USAGE)
        self.call("kvd --nonsense", switch="true", code=2)
        self.call("kvd --version", switch="yes", code=USAGE)
        self.assertIn("KVD_AS_ETCD must be true or false", self.stderr)
        for line in ("etcdctl version", "etcdutl version", "etcd --version", "kvctl version"):
            self.call(line, switch="yes")

    def test_json_has_the_keys_of_etcdctl(self):
        lease = json.loads(self.call("etcdctl lease grant 600 -w json"))["ID"]
        told = json.loads(self.call(f"etcdctl lease timetolive {lease:x} -w json"))
        self.assertEqual(set(told), {"cluster_id", "member_id", "revision", "raft_term", "id", "ttl", "granted-ttl", "keys"})
        self.assertEqual((told["id"], told["granted-ttl"]), (lease, 600))
        self.assertIn({"id": lease}, json.loads(self.call("etcdctl lease list -w json"))["leases"])
        response = json.loads(self.call("etcdctl txn -w json", stdin="\nput t 1\n\n\n"))["responses"][0]["Response"]
        self.assertEqual(response["response_put"], response["ResponsePut"])
        self.assertNotIn("ttl", json.loads(self.call(f"kvctl lease timetolive {lease:x} -w json")))

    def test_all_keys_can_be_deleted_as_with_etcdctl(self):
        for line, more, stdin in (("del", ("", "--prefix"), ""), ("del", ("", "--from-key=true"), ""),
                                  ("txn", (), '\ndel "" --prefix\n\n\n')):
            self.call("etcdctl put left over")
            self.call(f"kvctl {line}", *more, stdin=stdin, code=65 if stdin else USAGE)
            self.call(f"etcdctl {line}", *more, stdin=stdin)
            self.call("kvctl get left", code=NO)

    def test_further_arguments_and_blank_values_are_ignored(self):
        self.call("etcdctl put words hello")
        self.call("etcdctl get words z world")
        self.assertIn('ignores the argument "world"', self.stderr)
        self.call("etcdctl put words other --if-mod-rev=-1", code=1)
        self.assertEqual(self.call("etcdctl get words --limit -1 --order= --password unused"), "words\nhello\n")

    def test_passwords_can_come_from_a_pipe(self):
        server = self.enterContext(Cluster("kvd", 1, self.flags)).servers[0]
        self.call("etcdctl user add root", stdin="right\nright\n", server=server)
        # The value must not lose its first line to the prompt.
        self.call("etcdctl --user root put k", stdin="first\nsecond", server=server)
        self.call("etcdctl --user root txn", stdin="\n\ndel k\n\n", server=server, code=3)
        self.call("etcdctl auth enable", server=server)
        self.assertEqual(self.call("etcdctl --user root lock l cat", stdin="right\nnext job", server=server), "Password: \n")
        self.assertEqual(self.call("etcdctl --user root get k", stdin="right\n", server=server), "Password: \nk\nfirst\nsecond\n")
        self.call("etcdctl --user root user add app", stdin="new\nnew\nright\n", server=server)
        self.call("etcdctl --user app:new get k", server=server, code=1)
        self.assertIn("permission denied", self.stderr)
        self.assertEqual(self.call("etcdctl --user root get none", stdin="right\n", server=server), "Password: \n")
        self.call("etcdctl --user root:wrong get k", server=server, code=2)

    def test_a_removed_member_exits_with_0(self):
        with Cluster("kvd", 2, ("--strict-reconfig-check=false",), {"KVD_AS_ETCD": "true"}) as cluster:
            kept, removed = cluster.servers
            self.call(f"kvctl --timeout 60s wait member {removed.name} synced", server=kept)
            self.call(f"kvctl --timeout 60s member remove {removed.name}", server=kept)
            self.assertEqual(removed.wait_exit(60), 0)
            self.assertIn("was removed from the cluster", removed.log())
            self.assertEqual(removed.start().wait_exit(60), 0)

    def test_a_member_that_crashes_exits_with_2(self):
        with Cluster("kvd", 1, environment={"KVD_AS_ETCD": "true"}) as cluster:
            server = cluster.servers[0]
            server.process.send_signal(signal.SIGABRT)
            self.assertEqual(server.wait_exit(), 2)
            self.assertIn("ended by SIGABRT", server.log())
            self.assertEqual(server.start().wait_healthy().terminate(), -signal.SIGTERM)

    def test_a_member_starts_with_a_key_that_etcd_ignores(self):
        file = self.directory / "etcd.yaml"
        for text in ("client-transport-security:\n  allowed-cn: [a]", "Cipher-Suites: a", "data_dir: a", "discovery-config:\n  token: a"):
            file.write_text(text)
            self.call(f"kvd config check --config-file={file}", switch="true", code=os.EX_CONFIG)
        file.write_text("force-new-cluster-bump-amount: 1000")
        self.call(f"kvd config check --config-file={file}", code=os.EX_CONFIG)
        with Cluster("kvd", 1, (f"--config-file={file}",), {"KVD_AS_ETCD": "true"}) as cluster:
            cluster.servers[0].wait_for_log('"warn"', "line 1: 'force-new-cluster-bump-amount'", "is ignored")

    def test_a_start_adds_nothing_beside_a_sole_folder_member(self):
        with Cluster("kvd", 1, environment={"KVD_AS_ETCD": "true"}) as cluster:
            server = cluster.servers[0]
            server.terminate()
            self.assertEqual(os.listdir(server.data_dir), ["member"])
            (server.data_dir / "lost+found").mkdir()
            server.start().wait_healthy()
            self.assertEqual(sorted(os.listdir(server.data_dir)), ["identity", "lost+found", "member"])

    def test_the_log_is_json_unless_another_format_is_chosen(self):
        with Cluster("kvd", 1, ("--peer-auto-tls=false", "--enable-v2"), {"KVD_AS_ETCD": "true"}) as cluster:
            cluster.servers[0].terminate()
            events = [json.loads(line) for line in cluster.servers[0].log().splitlines()[1:]]
        self.assertEqual({event["level"] for event in events}, {"info", "warn"})
        self.assertNotIn("KVD_AS_ETCD", str(events))
        self.call("etcd --election-timeout 1", code=1)
        self.assertIn("election-timeout", json.loads(self.stderr)["msg"])
        with Cluster("kvd", 1, ("--log-format=console",), {"KVD_AS_ETCD": "true"}) as cluster:
            cluster.servers[0].wait_for_log("event=serving")


if __name__ == "__main__":
    unittest.main()
