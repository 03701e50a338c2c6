#!/usr/bin/env python3
"""Clusters whose peer URLs have both schemes, and the changes between http and https."""

import json
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

from certificates import Authority
from ports import free_port
from server import Server
from steady_writer import SteadyWriter, kvctl
from waiting import wait_until


class Member(Server):
    scheme = "http"
    listens = ()  # the schemes, if they are not the advertised one

    def url(self, scheme: str = "") -> str:
        return f"{scheme or self.scheme}://127.0.0.1:{self.peer_port}"

    def command(self) -> list:
        return [*super().command(), f"--initial-advertise-peer-urls={self.url()}",
                f"--listen-peer-urls={','.join(map(self.url, self.listens or [self.scheme]))}"]


class PeerSchemes(unittest.TestCase):
    def setUp(self):
        self.directory = Path(tempfile.mkdtemp(prefix="schemes-test-"))
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.flags = Authority(self.directory / "certificates").issue("peer").flags("peer-")
        self.members = []

    def tearDown(self):
        for member in self.members:
            member.kill()
        self.assertEqual("".join(member.sanitizer_reports() for member in self.members), "")

    def add(self, *schemes: str) -> list:
        for scheme in schemes:
            name = f"n{len(self.members)}"
            self.members.append(Member("kvd", name, self.directory / name, free_port(), free_port(), flags=self.flags))
            self.members[-1].scheme = scheme
        self.list_urls_in_options()
        return self.members[-len(schemes):]

    def list_urls_in_options(self) -> None:
        for member in self.members:
            member.initial_cluster = ",".join(f"{one.name}={one.url()}" for one in self.members)

    def restart(self, *members: Member) -> None:
        for member in members:
            if member.is_running():
                member.terminate()
        for member in members:
            member.start()
        for member in members:
            member.wait_healthy(60)

    def ask(self, *words: str) -> str:
        done = kvctl(f"--endpoints={','.join(one.endpoint for one in self.members)}", *words)
        self.assertEqual(done.returncode, 0, f"{words}: {done.stderr}")
        return done.stdout

    def listed(self) -> dict:
        """Returns the ID for each peer URL."""
        return {one["peerURLs"][0]: f"{one['ID']:x}" for one in json.loads(self.ask("member", "list", "-w", "json"))["members"]}

    def await_urls(self) -> None:
        wait_until(lambda: self.listed().keys() == {one.url() for one in self.members}, self.listed)

    def register(self, member: Member, scheme: str) -> None:
        self.ask("member", "update", self.listed()[member.url()], f"--peer-urls={member.url(scheme)}")
        member.scheme = scheme

    def test_one_member_at_a_time_changes_to_https_and_back(self):
        self.restart(*self.add("http", "http", "http"))
        wait_until(lambda: all(one.metric("kvd_command_version") > 1 for one in self.members), "kvctl can retry writes")
        with SteadyWriter(lambda number: self.ask("put", f"k{number}", "v")) as writer:
            for scheme in ("https", "http"):
                for member in self.members:
                    if member is self.members[1]:
                        member.scheme = scheme  # it announces the URL itself
                    else:
                        self.register(member, scheme)
                    self.restart(member)
                    self.await_urls()
                    writer.await_writes(1)
                self.members[-1].wait_for_log("event=peer-connected", f"scheme={scheme}")
        self.assertEqual(len(self.ask("get", "k", "--prefix", "--keys-only").split()), writer.count)

    def test_all_members_change_at_once_and_one_loses_its_disk(self):
        self.restart(*self.add("http", "http", "http"))
        for member in self.members:
            member.scheme = "https"
        self.restart(*self.members)
        self.await_urls()
        self.assertNotIn("peer-scheme-mismatch", "".join(member.log() for member in self.members))
        self.list_urls_in_options()
        lost = self.members[0]
        lost.kill()
        shutil.rmtree(lost.data_dir)
        self.restart(lost)
        lost.wait_for_log("event=member-replaced")

    def test_members_with_different_schemes_bootstrap_and_join(self):
        self.flags = ("--peer-auto-tls",)
        self.restart(*self.add("http", "https"))
        (new,) = self.add("https")
        wait_until(lambda: new.url() in self.listed() or kvctl(f"--endpoints={self.members[0].endpoint}", "member", "add", new.name,
                                                               "--learner", f"--peer-urls={new.url()}").returncode == 0, "it is added")
        new.flags += ("--initial-cluster-state=existing",)
        new.start()
        for other in self.members[:2]:
            new.wait_for_log("event=peer-connected", f":{other.peer_port} scheme={other.scheme}")
            other.wait_for_log("event=peer-connected", f":{new.peer_port} scheme=https")

    def test_a_cluster_that_has_http_urls_for_tls_goes_on_and_says_how_to_correct_them(self):
        for member in self.add("http", "http"):
            member.listens = ("http", "https")
        self.restart(*self.members)
        for member in self.members:
            member.listens = ("https",)
        self.restart(*self.members)
        for member in self.members:
            line = member.wait_for_log("event=peer-scheme-mismatch")[0]
            self.ask(*line.partition("kvctl ")[2].rstrip('"').split())
            member.scheme = "https"
        self.await_urls()

    def test_connections_that_remain_without_tls_are_reported(self):
        first, second = self.add("http", "http")
        first.listens = ("http", "https")
        self.restart(first, second)
        first.wait_for_log("event=peer-not-encrypted", "has an http URL")
        second.wait_for_log("event=peer-connected")  # only a complete connection outlasts a change of the URL
        self.register(first, "https")
        second.wait_for_log("event=peer-not-encrypted", "until that member restarts")
        first.kill()
        self.assertTrue(second.wait_for_log("event=peer-disconnected")[0].endswith("scheme=http"))

    def test_an_https_url_in_a_cluster_without_certificates_is_reported(self):
        self.flags = ()
        first, second = self.add("http", "http")
        self.restart(first, second)
        self.register(first, "https")
        first.wait_for_log("event=peer-scheme-mismatch", "all members need --peer-cert-file")
        second.wait_for_log("has no certificate or CA")

    def test_an_https_url_is_never_used_without_tls(self):
        for member in self.add("https", "https"):
            member.listens = ("http",)
            member.start()
        for member in self.members:
            member.wait_for_log("has the other scheme")
            member.wait_for_log("event=waiting-for-members", "TLS handshake failed")


if __name__ == "__main__":
    unittest.main(verbosity=2)
