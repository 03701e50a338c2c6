#!/usr/bin/env python3
"""Every remedy for a data directory that kvd refuses works as printed, and loses nothing.

Each row of CASES is a test. `-k WORD` selects rows by their accident or their action.
"""

import hashlib
import json
import re
import shlex
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))

import testenv
from api import Api
from first_start_test import CONFIG, prepared_cluster, serve
from lost_data_test import DATA, remove
from member_folder_test import conversion_prevented, empty, shell
from mixed_parts_test import OFTEN_NEW_FILES
from waiting import wait_until


class Member:
    """A member, the keys that it has acknowledged, and the last message about it. Its paths have a space."""

    def __init__(self, cluster):
        self.server, *self.others = cluster.servers
        self.work = self.server.directory = cluster.directory / "a machine"
        self.data, self.folder = self.server.data_dir, self.server.data_dir / "member"
        self.data.mkdir(parents=True)
        self.backup = self.work / "backup.db"
        self.peer_url = f"http://127.0.0.1:{self.server.peer_port}"
        self.flags = self.server.flags
        self.wal_dir = None  # as it should be; use() can give the server another one
        self.keys = []
        self.originals = {}
        self.message = ""

    @property
    def log(self) -> Path:
        return self.wal_dir or self.server.log_dir

    @property
    def identity(self) -> Path:
        return self.server.home / "identity"

    @property
    def subject(self) -> Path:
        """The path at the beginning of the message, which it calls "this file", "this folder", "it" or "here"."""
        return Path(re.search(r"(/.*?): ", self.message)[1])

    def use(self, wal_dir, *flags: str) -> None:
        self.server.flags = (*self.flags, *([f"--wal-dir={wal_dir}"] if wal_dir else []), *flags)

    def run(self, command: str, *arguments, code: int = 0) -> str:
        line = f"{command} {shlex.join(map(str, arguments))}"
        done = subprocess.run(line, shell=True, cwd=self.work, env=testenv.environment(PATH=testenv.shell_path()), text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        assert done.returncode == code, f"{line} has ended with {done.returncode}: {done.stdout}"
        return done.stdout.strip()

    def restore_options(self) -> list:
        return [word for word in self.server.command() if word.startswith(("--name=", "--data-dir=", "--wal-dir=", "--initial-cluster="))]

    def write(self, count: int = 3) -> None:
        serve(self.server)
        with Api(self.server.endpoint) as api:
            for _ in range(count):
                self.keys.append(f"known/{self.server.starts}/{len(self.keys):03}".encode())
                api.put(self.keys[-1], self.keys[-1])
        self.server.terminate()

    def read(self) -> dict:
        serve(self.server)
        with Api(self.server.endpoint) as api:
            return {kv.key: kv.value for kv in api.range(b"known/", range_end=b"known0").kvs}

    def save(self) -> None:
        self.run("kvsnap convert", self.data, self.backup)

    def copy(self, path: Path) -> Path:
        return shutil.copytree(path, self.work / f"copy of {path.name}")

    def lose(self, *paths: Path) -> None:
        for path in paths:
            self.originals[path] = path.rename(self.work / f"original {len(self.originals)}")

    def replace(self, path: Path, other: Path) -> None:
        self.lose(path)
        other.rename(path)

    def files(self) -> set:
        return {(str(path.relative_to(self.work)), hashlib.sha256(path.read_bytes()).hexdigest())
                for path in self.work.rglob("*") if path.is_file() and path != self.server.log_path}

    def records(self) -> set:
        """Like files(), but with the entries and the keys instead of the files of LevelDB."""
        def printed(name: str, *words) -> bytes:
            return subprocess.run([testenv.binary(name), *words], capture_output=True, check=False, env=testenv.environment()).stdout

        # Without a usable log, only a chosen revision is read.
        revision = json.loads(printed("kvsnap", "info", self.data, "-w", "json") or "{}").get("revision", 0)
        dumps = {printed("kvwal", "dump", self.log), printed("kvsnap", "dump", self.data, f"--rev={revision}")}
        assert any(self.keys[0] in dump for dump in dumps), dumps
        # Even a start that fails must mark a log as copied, because opening it replaces the files that show this.
        changing = r"/(\d+\.\w+|MANIFEST-\d+|CURRENT|LOCK|SEGMENTS|copied)$"
        return dumps | {file for file in self.files() if not re.search(changing, file[0])}


# Members before the accident.

def plain(m):
    m.write()


def two_disks(m):
    m.wal_dir = m.work / "fast disk"
    m.use(m.wal_dir)
    m.write()


def power_cut(m):
    """The last writes are only in the log."""
    two_disks(m)
    [state] = m.server.states_dir.glob("0*")
    synced = m.copy(state)
    m.write()
    remove(state)
    synced.rename(state)


def flat(m):
    shell("tar", "-xf", testenv.ROOT / "tests/compatibility/releases/4c9a7d4.tar.xz", "--no-same-owner", "-C", m.data,
          "--strip-components=2", "./stopped")
    with conversion_prevented(m.data):
        m.write()


def etcd(m):
    m.server.kind = "etcd"
    two_disks(m)
    m.server.kind = "kvd"


def moving(m):
    etcd(m)
    run_with_options(m, "kvd move")


def one_of_three(m):
    for server in m.others:
        server.start()
    two_disks(m)


def plain_of_three(m):
    for server in m.others:
        server.start()
    plain(m)


# Accidents.

def not_moved(m):
    """kvd is started in the place of etcd."""


def options_swapped(m):
    m.use(m.data, f"--data-dir={m.wal_dir}")


def wal_dir_forgotten(m):
    m.use(None)


def data_unmounted(m):
    m.lose(m.data)
    m.data.mkdir()


def folder_nested(m):
    moved = m.folder.rename(m.work / "member")
    m.folder.mkdir()
    shell("mv", moved, m.folder)


def only_folder_kept(m):
    m.save()
    m.lose(m.data)
    shutil.copytree(m.originals[m.data] / "member", m.folder)


def folder_swapped_and_back(m):
    m.run("kvsnap restore", m.data, *m.restore_options(), "--data-dir=restored")
    m.replace(m.folder, m.work / "restored/member")
    m.write(0)
    put_back(m)


def restore_killed(m):
    m.save()
    m.lose(m.log, m.data)
    with subprocess.Popen([testenv.binary("kvsnap"), "restore", "-", *m.restore_options()], stdin=subprocess.PIPE,
                          env=testenv.environment()) as process:
        wait_until((m.work / "data.partial/unfinished-restore").exists, "the restore has begun")
        process.kill()


def backup_copied_in(m):
    m.save()
    shutil.copy(m.backup, m.folder / "snap/db")


def restore_copied_over(m):
    m.save()
    m.run("kvsnap restore", m.backup, *m.restore_options(), "--data-dir=restored", "--wal-dir=")
    shell("cp", "-a", m.work / "restored/member", m.data)


def restored_beside_old_log(m):
    m.save()
    m.lose(m.data)
    m.run("kvsnap restore", m.backup, *m.restore_options(), "--wal-dir=")


def restored_and_run_without_wal_dir(m):
    restored_beside_old_log(m)
    empty(m.log)
    m.use(None)
    m.write()
    correct_options(m)


def identity_lost(m):
    m.lose(m.identity)


def identities_lost(m):
    m.lose(m.identity, m.log / "owner")


def identity_damaged(m):
    m.identity.write_text("damaged")


def identities_damaged(m):
    identity_damaged(m)
    owner_damaged(m)


def later_release_has_run(m):
    later = m.work / "later"
    later.write_text(m.identity.read_text().replace("format 1", "format 9"))
    m.replace(m.identity, later)


def owner_damaged(m):
    (m.log / "owner").write_text("damaged")
    m.lose(m.log / "lineage")  # which would prove whose log it is


def home_lost(m):
    m.lose(m.server.home)


def log_of_stranger(m):
    m.run("kvsnap restore", m.data, "--data-dir=stranger")
    m.replace(m.log, m.work / "stranger/member/wal")


def wal_dir_of_stranger(m):
    m.run("kvsnap restore", m.data, "--data-dir=stranger")
    m.use(m.work / "stranger/member/wal")


def usual_log_of_stranger(m):
    m.run("kvsnap restore", m.data, "--data-dir=stranger")
    (m.work / "stranger/member/wal").rename(m.server.log_dir)
    m.use(None)


def wal_dir_of_unknown(m):
    wal_dir_of_stranger(m)
    m.lose(m.work / "stranger/member/wal/owner")


def bare_log_moved(m):
    m.lose(m.log / "owner", m.log / "lineage")
    m.use(m.log.rename(m.work / "new disk"))


def old_bare_log_moved(m):
    m.lose(m.server.states_dir / ".lineage")  # releases up to 0.3 write none
    bare_log_moved(m)


def wal_dir_outdated(m):
    old = m.copy(m.log)
    m.write()
    m.use(old)


def log_outdated(m):
    old = m.copy(m.log)
    m.write()
    m.replace(m.log, old)


def old_log_outdated(m):
    log_outdated(m)
    m.lose(m.server.states_dir / ".lineage", m.log / "lineage")


def database_outdated(m):
    old = m.copy(m.server.states_dir)
    m.use(m.wal_dir, *OFTEN_NEW_FILES)
    m.write()
    needed = m.keys[-1].decode()

    def is_discarded() -> bool:
        m.write(50)
        return needed not in m.run("kvwal dump", m.log)

    wait_until(is_discarded, "the log no longer has what the old database lacks")
    m.replace(m.server.states_dir, old)


def log_lost(m):
    m.lose(m.log)
    m.log.mkdir()


def log_nested(m):
    log_lost(m)
    shell("mv", m.originals[m.log], m.log)


def log_file_lost(m):
    m.lose(m.log / "CURRENT")


def database_file_lost(m):
    m.lose(*m.server.states_dir.glob("0*/MANIFEST-*"))


# What the operator does. The arguments after the member come from the message.

def put_back(m):
    for path, original in m.originals.items():
        remove(path)
        original.rename(path)


def correct_options(m):
    m.use(m.wal_dir)


def use_log(m, log):
    m.use(log)


def run_with_options(m, command):
    m.run(command, *m.server.command()[1:])


def copy(m, source, target):
    shell("cp", source, target)


def copy_and_delete(m, source, target, file):
    copy(m, source, target)
    Path(file).unlink()


def overwrite(m, target, source):
    copy(m, source, target)


def overwrite_it(m, source):
    m.run(f"cp {source}", m.subject)


def rename(m, old, new):
    (m.subject / old).rename(m.subject / new)


def delete_it(m):
    remove(m.subject)


def replace_it(m, other):
    m.replace(m.subject, Path(other))


def move_here(m, source):
    shell("mv", *Path(source).iterdir(), m.subject)


def move_up(m, folder=None):
    folder = Path(folder or m.subject)
    shell("mv", *folder.iterdir(), folder.parent)


def restore(m, command="kvsnap restore"):
    m.run(command, m.backup, *m.restore_options())


def move_away(m):
    m.lose(m.subject)


def move_and_restore(m, log=None):
    m.lose(m.subject, *(Path(log).iterdir() if log else ()))
    restore(m)


def restore_it(m, folder, *rest):
    *logs, command = rest
    m.lose(m.subject, Path(folder), *(path for log in logs for path in Path(log).iterdir()))
    m.run(command, m.originals[m.subject], *m.restore_options())


def move_and_copy(m):
    m.lose(m.subject)
    shell("cp", "-a", m.work / "restored/member", m.subject)


def salvage(m, command):
    """The command prints the next ones, and where the password of root is if it has set one."""
    printed = m.run(command)
    m.run(" && ".join(printed.partition("stop kvd and run:\n")[2].partition("Then start kvd")[0].splitlines()))
    if file := re.search(r"with the password in (\S+);", printed):
        serve(m.server)
        m.run("kvctl auth disable --timeout=60s", f"--endpoints={m.server.endpoint}",
              f"--user=root:{(m.work / file[1]).read_text().strip()}")
        m.server.terminate()


def follow_manual(m, section, page):
    text = (testenv.ROOT / f"man/{page}.7").read_text().partition(f".SH {section}\n")[2].partition("\n.SH ")[0]
    salvage(m, re.search(r"kvsnap salvage /var/lib/kvd [\w.]+", text)[0].replace("/var/lib/kvd", shlex.quote(str(m.data))))


def empty_data(m):
    empty(m.data)


def empty_both(m):
    empty(m.data)
    empty(m.wal_dir)


def replace_member(m, option, command):
    for server in m.others:
        server.terminate()
        server.flags += (option,)
    serve(*m.others)
    empty(m.data)
    printed = m.run(command, "n1", "n1", f"--peer-urls={m.peer_url}", f"--endpoints={m.others[0].endpoint}")
    m.server.initial_cluster = re.search(r'ETCD_INITIAL_CLUSTER="(.*)"', printed)[1]
    m.use(m.wal_dir, option, "--initial-cluster-state=existing")


def give_up_contents(m):
    empty(m.subject)
    m.keys.clear()


def keep_only_log(m):
    move_away(m)
    entries = m.run("kvwal dump", m.originals[m.subject])
    assert all(key.decode() in entries for key in m.keys), entries
    m.keys.clear()


def give_up(m, path):
    remove(Path(path))
    m.keys.clear()


# LevelDB rearranges its files when it is opened.
FOUND_WHEN_OPEN = (old_log_outdated, database_outdated, database_file_lost)
IF_MAJORITY = "if a majority of the cluster works without this member, start it with an empty data directory"

# The member, its accident, the words of the remedy, and the action that follows them. {} stands for a path or a command.
CASES = (
    (etcd, not_moved, "run {} with the same options, and start kvd again", run_with_options),
    (moving, data_unmounted, "check --data-dir and --wal-dir", put_back),
    (etcd, data_unmounted, "to start without data, use an empty --wal-dir", give_up_contents),
    (two_disks, options_swapped, "check whether --data-dir and --wal-dir are swapped", correct_options),

    (plain, folder_nested, "move its contents up", move_up),
    (flat, folder_swapped_and_back, "to use it again, rename {} to {}", rename),
    (flat, only_folder_kept, "put back the whole data directory", put_back),
    (flat, only_folder_kept, "or move this folder away and restore a backup", move_and_restore),
    (flat, only_folder_kept, "to start without data, delete the contents of this folder", give_up_contents),

    (two_disks, restore_killed, "run {} again", restore),
    (two_disks, restore_killed, "to start without its data, delete {}", give_up),
    (plain, backup_copied_in, "move it away;", move_away),
    (plain, backup_copied_in, "to restore it, also move {} away, and run {}", restore_it),
    (two_disks, backup_copied_in, "to restore it, also move {} and the contents of {} away, and run {}", restore_it),
    (plain, restore_copied_over, "move this folder away, and copy or restore again", move_and_copy),
    (plain, restore_copied_over, "move this folder away, and copy or restore again", move_and_restore),
    (two_disks, restore_copied_over, "move this folder and the contents of {} away, and copy or restore again", move_and_restore),
    (two_disks, restored_beside_old_log, "after a restore without --wal-dir, replace it by {}", replace_it),
    (two_disks, restored_and_run_without_wal_dir, "after a restore without --wal-dir, move the contents of {} here", move_here),

    (power_cut, identity_lost, "if only {} is lost, replace it with a copy of {}", overwrite),
    (flat, identity_lost, "if only {} is lost, replace it with a copy of {}", overwrite),
    (plain, identities_lost, "put the missing parts back", put_back),
    (power_cut, identities_lost, "follow {} in {}(7)", follow_manual),
    (power_cut, identity_damaged, "replace this file with a copy of {}", overwrite_it),
    (power_cut, identities_damaged, "see {} in {}(7)", follow_manual),
    (power_cut, identities_damaged, "first run: {}", salvage),
    (plain, later_release_has_run, "does not support; the data directory was not changed", put_back),
    (plain, home_lost, "put them back", put_back),
    (plain_of_three, home_lost, IF_MAJORITY, empty_data),
    (two_disks, data_unmounted, "check --data-dir, and that its disk is mounted", put_back),
    (two_disks, data_unmounted, "if it is lost, move the log away", keep_only_log),

    (plain, owner_damaged, "delete this file, and start the member again", delete_it),
    (plain, log_of_stranger, "put back the part that was replaced", put_back),
    (two_disks, usual_log_of_stranger, "or check --wal-dir", correct_options),
    (two_disks, wal_dir_of_stranger, "check --wal-dir", correct_options),
    (two_disks, wal_dir_of_unknown, "was last in {}; check --wal-dir", use_log),
    (power_cut, bare_log_moved, "only if you have moved that log here, copy {} to {}, and delete {}", copy_and_delete),
    (power_cut, old_bare_log_moved, "only if you have moved that log here, copy {} to {}", copy),

    (two_disks, wal_dir_outdated, "was last in {}; use that one", use_log),
    (plain, log_outdated, "put back the part that was replaced", put_back),
    (plain_of_three, log_outdated, IF_MAJORITY + ";", empty_data),
    (one_of_three, log_outdated, IF_MAJORITY + " and an empty --wal-dir", empty_both),
    (two_disks, log_outdated, "otherwise run: {}", salvage),
    (flat, old_log_outdated, "otherwise run: {}", salvage),
    (plain, database_outdated, "if the database was moved or replaced, put it back", put_back),

    (power_cut, wal_dir_forgotten, "had one in {}; check --wal-dir", use_log),
    (two_disks, log_lost, "and that its disk is mounted", put_back),
    (one_of_three, log_lost, "a majority works without this member, empty the data directory", empty_data),
    (one_of_three, log_lost, "empty the data directory, and with {} also run {}", replace_member),
    (two_disks, log_lost, "otherwise run: {}", salvage),
    (power_cut, log_nested, "there is one in {}; move its contents up", move_up),
    (power_cut, log_file_lost, "otherwise run: {}", salvage),
    (power_cut, database_file_lost, "otherwise run: {}", salvage),
)


def texts_in(source: Path) -> set:
    """Returns the string literals of a C++ file. Adjacent ones are joined."""
    code = re.sub(r"^#.*|//.*", "", source.read_text(), flags=re.MULTILINE)
    return set(re.findall(r'"(.*?)"', re.sub(r'"\n\s*"', "", code)))


class Remedies(unittest.TestCase):
    maxDiff = None
    messages = []

    def assert_refused(self, m: Member, contents) -> None:
        before = contents()
        self.assertIn(m.server.start().wait_exit(), (DATA, CONFIG))
        m.message = m.server.log().splitlines()[-1]
        self.messages.append(m.message)
        self.assertEqual(contents(), before, "the refusal has changed the data")

    def assert_tools_agree(self, m: Member) -> None:
        """Without --wal-dir, they take the log of the last start. They also read the data of etcd."""
        options = dict(word.split("=", 1) for word in m.server.command() if word.startswith(("--data-dir=", "--wal-dir=")))
        data = Path(options.pop("--data-dir"))
        if (m.wal_dir and not options) or not (data / "member").exists() or (data / "member/snap/db").is_file():
            return
        for name in ("kvsnap", "kvwal"):
            said = subprocess.run([testenv.binary(name), "verify", data, *map("=".join, options.items())], capture_output=True, text=True,
                                  check=False, env=testenv.environment()).stderr
            self.assertIn(m.message[m.message.index("/"):], said, name)

    def check(self, prepare, accident, words: str, action) -> None:
        size, timeout = (3, 1000) if prepare in (one_of_three, plain_of_three) else (1, 200)
        with prepared_cluster(size, ("--heartbeat-interval=20", f"--election-timeout={timeout}")) as (cluster, _):
            m = Member(cluster)
            prepare(m)
            accident(m)
            self.assert_refused(m, m.records if accident in FOUND_WHEN_OPEN else m.files)
            if accident not in FOUND_WHEN_OPEN:
                self.assert_tools_agree(m)
            said = re.search(re.escape(words).replace(r"\{\}", "([^;]+)"), m.message)
            self.assertTrue(said, f"{words!r} is not in {m.message!r}")
            action(m, *said.groups())
            self.assertEqual(m.read(), {key: key for key in m.keys})

    def test_every_text_of_a_refusal_was_printed(self):
        """Runs after the rows. A new refusal or remedy needs a new one."""
        texts = texts_in(testenv.ROOT / "libkv/directory/survey.cc")
        self.assertIn(IF_MAJORITY, texts)
        self.assertEqual({text for text in texts if not any(text in message for message in self.messages)}, set())


for number, row in enumerate(CASES, 1):
    setattr(Remedies, f"test_{number:02}_{row[1].__name__}_then_{row[3].__name__}", lambda self, row=row: self.check(*row))

if __name__ == "__main__":
    unittest.main(verbosity=2)
