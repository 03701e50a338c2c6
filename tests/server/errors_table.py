"""The errors of ETCD_API.md#errors that kvd can return, with the tests that provoke them."""

INVALID, NOT_FOUND, EXHAUSTED = "INVALID_ARGUMENT", "NOT_FOUND", "RESOURCE_EXHAUSTED"
PRECONDITION, RANGE, UNAVAILABLE, UNKNOWN = "FAILED_PRECONDITION", "OUT_OF_RANGE", "UNAVAILABLE", "UNKNOWN"

REQUEST_ERRORS = {
    "etcdserver: key is not provided": INVALID,
    "etcdserver: key not found": INVALID,
    "etcdserver: value is provided": INVALID,
    "etcdserver: lease is provided": INVALID,
    "etcdserver: too many operations in txn request": INVALID,
    "etcdserver: duplicate key given in txn request": INVALID,
    "etcdserver: invalid sort option": INVALID,
    "etcdserver: mvcc: required revision has been compacted": RANGE,
    "etcdserver: mvcc: required revision is a future revision": RANGE,
    "etcdserver: mvcc: database space exceeded": EXHAUSTED,
    "etcdserver: requested lease not found": NOT_FOUND,
    "etcdserver: lease already exists": PRECONDITION,
    "etcdserver: too large lease TTL": RANGE,
    "etcdserver: Peer URLs already exists": PRECONDITION,
    "etcdserver: given member URLs are invalid": INVALID,
    "etcdserver: member not found": NOT_FOUND,
    "etcdserver: can only promote a learner member": PRECONDITION,
    "etcdserver: can only promote a learner member which is in sync with leader": PRECONDITION,
    "etcdserver: too many learner members in cluster": PRECONDITION,
    "etcdserver: re-configuration failed due to not enough started members": UNKNOWN,
    "etcdserver: request is too large": INVALID,
    "etcdserver: wrong downgrade target version format": INVALID,
    "etcdserver: invalid downgrade target version": INVALID,
    "etcdserver: no inflight downgrade job": PRECONDITION,
    "etcdserver: no leader": UNAVAILABLE,
    "etcdserver: not leader": PRECONDITION,
    "etcdserver: bad leader transferee": PRECONDITION,
    "etcdserver: server stopped": UNAVAILABLE,
    "etcdserver: request timed out, possibly due to previous leader failure": UNAVAILABLE,
    "etcdserver: request timed out, possibly due to connection lost": UNAVAILABLE,
    "etcdserver: unhealthy cluster": UNAVAILABLE,
    "etcdserver: corrupt cluster": "DATA_LOSS",
    "etcdserver: rpc not supported for learner": PRECONDITION,
    "grpc: received message larger than max": EXHAUSTED,
    "grpc: error unmarshalling request": "INTERNAL",
}

# Provoked by auth_errors_test.py.
AUTH_ERRORS = {
    "etcdserver: root user does not exist": PRECONDITION,
    "etcdserver: root user does not have root role": PRECONDITION,
    "etcdserver: user name already exists": PRECONDITION,
    "etcdserver: user name is empty": INVALID,
    "etcdserver: user name not found": PRECONDITION,
    "etcdserver: role name already exists": PRECONDITION,
    "etcdserver: role name not found": PRECONDITION,
    "etcdserver: role name is empty": INVALID,
    "etcdserver: authentication failed, invalid user ID or password": INVALID,
    "etcdserver: permission not given": INVALID,
    "etcdserver: permission denied": "PERMISSION_DENIED",
    "etcdserver: role is not granted to the user": PRECONDITION,
    "etcdserver: permission is not granted to the role": PRECONDITION,
    "etcdserver: authentication is not enabled": PRECONDITION,
    "etcdserver: invalid auth token": "UNAUTHENTICATED",
    "etcdserver: invalid auth management": INVALID,
    "auth: authentication failed, password was given for no password user": UNKNOWN,
}

TESTED_ELSEWHERE = {
    "etcdserver: revision of auth store is old": "users change between a check and its entry: tests/unit/machine/auth_test.cc",
    "etcdserver: invalid client api version": "tests/unit/api/services_test.cc: grpcio does not send such metadata",
    "etcdserver: too many requests": "the backlog of the store: tests/unit/api/errors_test.cc for the text",
    "etcdserver: request timed out": "a quorum is connected and yet nothing commits: tests/unit/api/errors_test.cc for the text",
    "etcdserver: leader changed": "reads that a change of leader interrupts are asked again",
    "etcdserver: request timed out, leader transfer took too long": "tests/unit/server/leader_tracker_test.cc",
    "etcdserver: not capable": "a member that knows less than the log: tests/unit/api/errors_test.cc for the text",
    "etcdserver: watch canceled": "how a stream ends that its client has left: nobody is there to see it",
}
