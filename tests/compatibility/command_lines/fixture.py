"""Makes the stores and files that all invocations begin with. Runs in a sandbox."""

import json
import shutil
import subprocess

import testenv
from member import Member

CONTENT = """
put a 1; put app/x x; put a 2; put gone 1; del gone; put a 3; put counter 10; put app/deep/y <y>
put binary --value-file binary; compaction 3
lease grant 86400 --id 1234; lease grant 86000 --id 694d5765fc71500b; put app/leased me --lease 1234
user add root:secret; user grant-role root root; user add alice:secret; role add reader; user grant-role alice reader
role grant-permission reader read app/ --prefix; role grant-permission reader readwrite a
member add learner --learner --peer-urls http://127.0.0.1:2580
"""


def lines_of(script):
    return [line.split() for line in script.strip().replace("\n", "; ").split("; ")]


def save_with_etcd(etcd, here):
    """Only a snapshot of etcd itself has a storage version."""
    member = Member(etcd / "etcd", here / "etcd", 2679)
    member.start("--election-timeout=100", "--heartbeat-interval=10")
    for words in lines_of("put a 1; put b 2; put a 3; del b; put c 4; put d 5; compaction 3; snapshot save work/saved.db"):
        subprocess.run([etcd / "etcdctl", "--endpoints=127.0.0.1:2679", "--command-timeout=60s", *words], cwd=here, check=True,
                       capture_output=True, env=testenv.environment())
    member.stop()


def make(here, target, etcd):
    """Fills `target` with the folders plain, login, alarm, other and work. Returns the IDs and paths that values refer to."""
    work = here / "work"
    (work / "home").mkdir(parents=True)
    (work / "binary").write_bytes(b"\0\xff\n\x1b")
    (work / "value.txt").write_text("from a file\n")
    (work / "empty.pem").touch()

    def run(program, *words):
        done = subprocess.run([testenv.binary(program), *words], cwd=work, capture_output=True, check=False,
                              env=testenv.environment(KVCTL_TIMEOUT="60s", HOME=str(work / "home")))
        assert done.returncode == 0, done
        return done.stdout

    def keep(member, name):
        member.stop(orderly=True)
        shutil.copytree(member.directory, target / name, symlinks=True)

    main, other = Member(testenv.binary("kvd"), here / "main", 2379), Member(testenv.binary("kvd"), here / "other", 2479)
    other.start()
    run("kvctl", "--endpoints=127.0.0.1:2479", "put", "app/x", "of the other cluster")
    keep(other, "other")
    main.start()
    for words in lines_of(CONTENT):
        run("kvctl", *words)
    run("kvctl", "cert", "create", "--initial-cluster", "a=https://127.0.0.1:3380", "--output-dir", "certs")
    listed = json.loads(run("kvctl", "member", "list", "-w", "json"))
    ids = {"cluster": listed["header"]["cluster_id"]} | {"learner" if one.get("isLearner") else "member": one["ID"]
                                                         for one in listed["members"]}
    keep(main, "plain")
    main.serve(target / "plain")
    run("kvctl", "auth", "enable")
    keep(main, "login")
    main.serve(target / "plain")
    assert "alarms" in main.post("maintenance/alarm", action="ACTIVATE", memberID=str(ids["member"]), alarm="NOSPACE")
    keep(main, "alarm")

    save_with_etcd(etcd, here)
    shutil.copytree(work, target / "work", symlinks=True)
    return {"work": str(work)} | {name: f"{number:x}" for name, number in ids.items()}
