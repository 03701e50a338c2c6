"""etcd's pages "Authentication" and "Role-based access control"."""

from pathlib import Path

from certificates import Authority


def _enable(lab):
    lab.run("etcdctl role add root; etcdctl user add root:secret; etcdctl user grant-role root root")
    lab.run("etcdctl auth enable", "Authentication Enabled")


def users_and_roles(lab):
    """Give a user access to some keys, change the password, and take it all back."""
    cluster = lab.cluster(1, bcrypt_cost=4)
    _enable(lab)
    root, ann = "etcdctl --user root --password secret", "etcdctl --user ann:first"
    lab.fails("etcdctl get app/1", "user name is empty")
    lab.run("curl -fsS 10.0.0.1:2379/health", '"health":"true"')
    lab.run(f"echo first | {root} user add ann --interactive=false", "User ann created")
    lab.run(f"{root} role add staff; {root} user grant-role ann staff")
    for permission in ("--prefix=true read app/", "write inbox", "readwrite a1 a5"):
        lab.run(f"{root} role grant-permission staff {permission}", "Role staff updated")
    lab.run(f"{root} role get staff", r"(?s)KV Read:.*\(prefix app/\).*KV Write:.*inbox")
    lab.run(f"{root} user get ann; {root} user list; {root} role list", "^User: ann\nRoles: staff\nann\nroot\nroot\nstaff$")
    lab.run(f"{ann} get app/1; {ann} put inbox 1; {ann} put a4 1", "app/1\nOK\nOK")
    lab.run(f"{root} role revoke-permission staff inbox")
    for words in ("put app/1 x", "put inbox 2", "put a5 1", "defrag", "snapshot save denied.db"):
        lab.fails(f"{ann} {words}", "permission denied")
    lab.run(f"echo second | {root} user passwd ann --interactive=false", "Password updated")
    lab.fails(f"{ann} get app/1", "authentication failed")
    lab.run("etcdctl --user ann:second get app/1", "app/1")
    lab.run(f"{root} user revoke-role ann staff; {root} role delete staff; {root} user delete ann; {root} auth disable")
    lab.check(cluster)


def common_name(lab):
    """A certificate names the user, unless the client also logs in."""
    cluster = lab.bootstrap(lab.secure(lab.machines(1)), bcrypt_cost=4)
    Authority(Path("pki")).issue("job")
    lab.run("etcdctl user add job --no-password; etcdctl role add jobs; etcdctl user grant-role job jobs")
    lab.run("etcdctl role grant-permission jobs readwrite result")
    _enable(lab)
    job = "ETCDCTL_CERT=pki/job.pem ETCDCTL_KEY=pki/job.key etcdctl"
    lab.run(f"{job} put result 1")
    lab.fails(f"{job} get app/1", "permission denied")
    lab.run(f"{job} --user root:secret get app/1", "app/1")
    lab.check(cluster)


def restore_and_grow(lab):
    """Users survive a restore, and a member joins while authentication is enabled."""
    (first,) = lab.cluster(1, bcrypt_cost=4)
    _enable(lab, [first])
    lab.environment["ETCDCTL_USER"] = "root:secret"
    lab.backup(first)
    first.destroy()
    lab.restore([first])
    first.start()
    lab.check([first])
    lab.add(second := lab.machine())
    lab.check([first, second])
    lab.fails("env -u ETCDCTL_USER etcdctl get app/1", "user name is empty")
