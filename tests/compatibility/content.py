"""What clients can read from a server, in a form that can be stored and compared."""

import hashlib
import json
import subprocess

import testenv
from api import SECONDS, Api, rpc_pb2

COMPACTED = 4


def run(line, server=None):
    program, *words = line.split()
    return subprocess.run([testenv.binary(program), *words], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False,
                          cwd=server and server.directory, timeout=120 * testenv.time_scale(),
                          env=testenv.environment(**{"KVCTL_ENDPOINTS": server.endpoint} if server else {}))


def content(server):
    """Returns the keys at every revision, the leases, the users and their permissions."""
    with Api(server.endpoint) as api:
        newest = api.range(b"a").header.revision
        history = [[[kv.key.hex(), hashlib.sha256(kv.value).hexdigest()[:16], kv.create_revision, kv.mod_revision, kv.version, kv.lease]
                    for kv in api.range(b"\0", range_end=b"\0", revision=revision).kvs] for revision in range(COMPACTED, newest + 1)]
        lease = api.lease.LeaseTimeToLive(rpc_pb2.LeaseTimeToLiveRequest(ID=7, keys=True), timeout=SECONDS)
        user = api.auth.UserGet(rpc_pb2.AuthUserGetRequest(name="alice"), timeout=SECONDS)
        role = api.auth.RoleGet(rpc_pb2.AuthRoleGetRequest(role="reader"), timeout=SECONDS)
        return {"history": history, "lease": [lease.grantedTTL, [key.hex() for key in lease.keys]], "roles": list(user.roles),
                "permissions": [permission.SerializeToString().hex() for permission in role.perm]}


def members(server):
    """Returns the ID of the cluster, and those of the members by their names."""
    listed = json.loads(run("kvctl member list -w json", server).stdout)
    return {"cluster": listed["header"]["cluster_id"]} | {one["name"]: one["ID"] for one in listed["members"]}
