"""A client that has all endpoints, and retries as etcd's Go client does."""

import time
from collections.abc import Callable

from api import CHANNEL_OPTIONS, Api, grpc, identity, rpc_pb2 as pb
from user_api import TOKEN_REFUSED

# The Go client repeats any call after this answer, so it promises that the attempt has had no effect.
NO_CONNECTION = "there is no connection available"
GO_ATTEMPTS, GO_PAUSE_SECONDS = 100, 0.025


def go_channel(endpoint: str) -> grpc.Channel:
    return grpc.insecure_channel(endpoint, options=[*CHANNEL_OPTIONS, ("grpc.primary_user_agent", "grpc-go/1.75.0")])


class RetryingClient(Api):
    """For one thread. It can take the place of a machine in calls.py. All instances share the connections and the token."""

    name = "any member"
    retries = True

    def __init__(self, world, attempts: int = GO_ATTEMPTS):
        self.world, self.attempts, self.api = world, attempts, self
        self.admitted = 0  # the attempts of the last call that got any other answer than NO_CONNECTION, or none
        self._turn = next(world.first_turns)
        self.use_channel(self)

    def __str__(self) -> str:
        return self.name

    def next_channel(self) -> grpc.Channel:
        """Takes the members in turn, however they fare. Like the Go client, it leaves out only those that it cannot connect to."""
        members = self.world.members
        members = [machine for machine in members if machine.is_on] or members
        self._turn += 1
        return members[self._turn % len(members)].go_channel

    def metadata(self) -> tuple:
        token = self.world.go_token
        return ("client-api-version", "3.7"), *((("token", token),) if token else ())

    def repeat(self, attempt: Callable, seconds: float):
        """Returns the result of `attempt(channel, timeout=, metadata=)`. Raises the grpc.RpcError of the last attempt."""
        ends, left, self.admitted = time.monotonic() + seconds, self.attempts, 0
        while True:
            self.admitted += 1
            try:
                return attempt(self.next_channel(), timeout=max(ends - time.monotonic(), 0.01), metadata=self.metadata())
            except grpc.RpcError as error:
                left -= 1
                if error.details() == NO_CONNECTION:
                    self.admitted -= 1
                    self.world.completed["sent-elsewhere"] += 1
                elif error.details() in TOKEN_REFUSED:
                    self.log_in(seconds)
                else:
                    raise
                if left == 0 or time.monotonic() + GO_PAUSE_SECONDS > ends:
                    raise
            time.sleep(GO_PAUSE_SECONDS)

    def log_in(self, seconds: float) -> None:
        self.world.go_token = ""
        request = pb.AuthenticateRequest(name=self.world.servers[0].api.user, password=self.world.servers[0].api.password)
        self.world.go_token = RetryingClient(self.world).auth.Authenticate(request, timeout=seconds).token

    def raw(self, method: str, request: bytes, timeout: float) -> bytes:
        return self.unary_unary(method, identity, identity)(request, timeout)

    def renew(self, lease: int, seconds: float) -> int:
        """Returns the TTL."""

        def attempt(channel: grpc.Channel, **options) -> int:
            call = channel.stream_stream("/etcdserverpb.Lease/LeaseKeepAlive", pb.LeaseKeepAliveRequest.SerializeToString,
                                         pb.LeaseKeepAliveResponse.FromString)
            return max((response.TTL for response in call(iter([pb.LeaseKeepAliveRequest(ID=lease)]), **options)), default=0)

        return self.repeat(attempt, seconds)

    # What the generated stubs need of a channel. They offer no streams here.

    def unary_unary(self, method: str, request_serializer: Callable, response_deserializer: Callable, **_) -> Callable:
        def call(request, timeout: float):
            def attempt(channel: grpc.Channel, **options):
                return channel.unary_unary(method, request_serializer, response_deserializer)(request, **options)

            return self.repeat(attempt, timeout)

        return call

    def unary_stream(self, *_, **__) -> None:
        return None

    stream_stream = unary_stream
