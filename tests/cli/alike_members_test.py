#!/usr/bin/env python3
"""kvctl with members that share a name or a client URL."""

import json
import re
import shutil
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

from cli_test import NO, OK, TIMEOUT, UNAVAILABLE

import testenv
from cluster import Cluster
from ports import free_port
from server import Server
from waiting import wait_until

TO_EACH_MEMBER = {"endpoint health": NO, "endpoint status": NO, "endpoint hashkv": NO, "defrag": UNAVAILABLE}


class AlikeMembers(unittest.TestCase):
    def kvctl(self, endpoints, line, code=OK, name="kvctl"):
        done = subprocess.run([name, *line.split()], executable=testenv.binary("kvctl"), capture_output=True, text=True, check=False,
                              env=testenv.environment(KVCTL_ENDPOINTS=endpoints, KVCTL_TIMEOUT="60s"))
        self.assertEqual(done.returncode, code, f"{line}: {done.stderr}")
        return done

    def members(self, server):
        return json.loads(self.kvctl(server.endpoint, "member list -w json").stdout)["members"]

    def test_the_printed_settings_start_a_member_whose_name_is_in_use(self):
        for verb, voters in (("add --promote", 2), ("replace {}", 1)):
            with self.subTest(verb), Cluster("kvd", 1) as cluster:
                old = cluster.servers[0]
                new = Server("kvd", old.name, cluster.directory / "new", free_port(), free_port())
                new.flags = ("--initial-cluster-state=existing",)
                added = self.kvctl(old.endpoint, f"member {verb.format(old.name)} {old.name} --peer-urls=http://127.0.0.1:{new.peer_port}")
                self.assertEqual("is also named" in added.stderr, voters == 2)
                new.initial_cluster = re.search('ETCD_INITIAL_CLUSTER="(.*)"', added.stdout)[1]
                cluster.servers.append(new)
                new.start()
                self.kvctl(new.endpoint, f"wait member {added.stdout.split()[1]} voter")
                self.kvctl(new.endpoint, "put k v")
                self.assertEqual([member["name"] for member in self.members(new)], [old.name] * voters)

    def test_a_member_can_be_replaced_at_its_address_as_soon_as_it_is_added(self):
        with Cluster("kvd", 1) as cluster:
            urls = f"--peer-urls=http://127.0.0.1:{free_port()}"
            ids = [self.kvctl(cluster.endpoints, f"member add new --learner {urls}").stdout.split()[1]]
            for _ in range(3):
                ids.append(self.kvctl(cluster.endpoints, f"member replace {ids[-1]} new {urls}").stdout.split()[1])
            self.assertEqual(len(set(ids)), 4)

    def test_waiting_for_a_member_that_has_lost_its_disk_ends_with_its_successor(self):
        with Cluster("kvd", 3) as cluster:
            first, second, lost = cluster.servers

            def ids():
                return {member["ID"] for member in self.members(first) if member.get("name") == lost.name}

            self.kvctl(first.endpoint, f"wait member {lost.name} voter")
            before = ids()
            lost.kill()
            self.kvctl(first.endpoint, f"wait member {lost.name} voter --timeout=1s", TIMEOUT)
            shutil.rmtree(lost.data_dir)
            with ThreadPoolExecutor() as pool:
                waits = [pool.submit(self.kvctl, first.endpoint, f"wait member {lost.name} {what}") for what in ("synced", "voter")]
                lost.start()
                for wait in waits:
                    wait.result()
            self.assertTrue(ids() - before)
            second.kill()
            self.kvctl(first.endpoint, "put k v")

    def test_a_member_that_is_being_replaced_does_not_end_the_wait_for_its_name(self):
        with Cluster("kvd", 1) as cluster:
            name = cluster.servers[0].name
            self.kvctl(cluster.endpoints, f"member replace {name} {name} --peer-urls=http://127.0.0.1:{free_port()}")
            for what in ("synced", "voter"):
                self.assertIn("is being replaced", self.kvctl(cluster.endpoints, f"wait member {name} {what} --timeout=3s", TIMEOUT).stderr)

    def advertise(self, server, *owners):
        urls = sorted(f"http://{owner.endpoint}" for owner in owners)
        server.kill()
        server.flags = (f"--advertise-client-urls={','.join(urls)}",)
        server.start()
        wait_until(lambda: any((one.get("name"), sorted(one.get("clientURLs", []))) == (server.name, urls)
                               for one in self.members(owners[0])), "the URLs are published", 60)

    def test_a_member_does_not_answer_for_another(self):
        with Cluster("kvd", 3) as cluster:
            first, _, hidden = cluster.servers
            synced = f"wait member {hidden.name} synced"
            self.advertise(hidden, first, hidden)
            self.kvctl(first.endpoint, synced)
            for command in TO_EACH_MEMBER:
                self.kvctl(first.endpoint, f"{command} --cluster")

            self.advertise(hidden, first)
            self.kvctl(cluster.endpoints, synced)
            hidden.kill()
            for command, code in TO_EACH_MEMBER.items():
                self.assertIn(f"instead of {hidden.name} ", self.kvctl(first.endpoint, f"{command} --cluster", code).stderr)
            self.kvctl(first.endpoint, f"{synced} --timeout=1s", TIMEOUT)
            self.kvctl(first.endpoint, "endpoint health --cluster", name="etcdctl")


if __name__ == "__main__":
    unittest.main()
