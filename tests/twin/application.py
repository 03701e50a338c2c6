"""Runs the calls of a scenario against one side, at the scenario's pace."""

import threading
import time
from concurrent.futures import FIRST_COMPLETED, Future, wait
from contextlib import suppress

import calls
from clients.base import CallError, Target
from clients.go_client import GoClient
from clients.grpc_client import GrpcClient
from clients.json_clients import CurlClient, HttpClient
from clients.link import open_link
from outcomes import SILENCE, Outcome, observe
from side import PATIENCE_SECONDS, in_background

CLIENTS = {"go": GoClient, "python-grpc": GrpcClient, "python-json": HttpClient, "curl": CurlClient}
ROUND_SECONDS = 5
RETRIES_MAX = 3  # after an outage has ended
SHORT_DEADLINES, LONG_DEADLINE = (0.001, 0.003, 0.01, 0.03), 3600


class Application:
    def __init__(self, scenario, side):
        self.scenario, self.side, self.running = scenario, side, {}
        self.held = {"lease": Future(), "lock": Future()}
        port = open_link(side.port, self.slowly) if scenario.pace == "slow-link" else side.port
        user = "" if not scenario.situation.login else "root" if "snapshot" in scenario.calls else "app"
        client = CLIENTS[scenario.client](Target(port, side.ca, user, scenario.ping_seconds))
        self.client = client.using(pace=self.at_once, deadline=LONG_DEADLINE if scenario.pace == "deadlines" else None)
        self.client.login()

    def start(self) -> None:
        """Returns when the operator may begin: leases and locks are held, and lists at full speed have ended. Otherwise the speed of the
        machine would decide whether they meet a low disk or a compaction."""
        for call in (call for call in self.scenario.calls if call in self.held):
            self.running[call] = in_background(observe, calls.BY_NAME[call], self, self.client)
            wait([self.held[call], self.running[call]], PATIENCE_SECONDS, FIRST_COMPLETED)
        slow = {"slow": self.slowly, "paused": self.after_pause, "never-read": self.never}.get(self.scenario.pace)
        lists = []
        for call in (call for call in self.scenario.calls if call not in self.held):
            pace = slow if call == self.scenario.calls[0] else None
            started = in_background(observe, calls.BY_NAME[call], self, self.client.using(pace=pace or self.at_once))
            if pace != self.never:  # of which only the effect on other calls counts
                self.running[call] = started
            if "range-stream" in call and not pace and self.scenario.pace != "slow-link":
                lists.append(started)
        if self.scenario.pace == "deadlines":
            self.running["expired deadlines"] = in_background(observe, self.miss_deadlines)
        wait(lists, PATIENCE_SECONDS)

    def is_done(self) -> bool:
        return all(call.done() for call in self.running.values())

    def outcomes(self) -> dict:
        return {name: call.result() if call.done() else Outcome(SILENCE) for name, call in self.running.items()}

    def at_once(self, _size: int) -> None:
        self.side.note_progress()

    def slowly(self, size: int) -> None:
        self.side.finishing.wait(size / self.scenario.bytes_per_second)
        self.side.note_progress()

    def after_pause(self, _size: int) -> None:
        self.side.finishing.wait()
        self.side.note_progress()

    def never(self, _size: int) -> None:
        threading.Event().wait()

    def miss_deadlines(self) -> None:
        """Whether a call meets such a deadline depends on the machine. What counts is that the client still works afterwards."""
        for deadline in SHORT_DEADLINES:
            hurried = self.client.using(deadline=deadline)
            with suppress(CallError):
                hurried.get("data/large/")
            with suppress(CallError):
                hurried.put(self.key("hurried"), bytes(100_000))
            with suppress(CallError):
                list(hurried.watch(self.key("quiet"), 0))
        self.request(self.client.get, self.key("hurried"))

    def key(self, name: str) -> str:
        return f"own/{self.scenario.seed}/{name}"

    def rounds(self, seconds: float | None = ROUND_SECONDS):
        """Yields at once, then at this interval if there is one, and a last time after the operator's procedure."""
        yield
        while not self.side.finishing.wait(seconds):
            yield
        yield

    def request(self, call, *arguments):
        """Makes a call that needs a leader. It is retried only if the operator has caused an election or restarted the member."""
        return self.retry(("election", "restart"), call, arguments)

    def transfer(self, call, *arguments):
        """Makes a long call that must survive an election."""
        return self.retry(("restart",), call, arguments)

    def renew(self, lease: int) -> bool:
        """Is no progress, because renewals go on beside a call that hangs."""
        return self.retry(("election", "restart"), self.client.using(pace=lambda _size: None).renew, (lease,), is_progress=False)

    def retry(self, outages: tuple, call, arguments: tuple, is_progress: bool = True):
        retries = 0
        while True:
            began = time.monotonic()
            try:
                result = call(*arguments)
            except CallError as error:
                if self.side.note_refusal(error, began):
                    time.sleep(2)
                    continue
                retries += self.side.outage_is_over
                if self.side.last_outage not in outages or retries > RETRIES_MAX:
                    raise
                time.sleep(2)
                with suppress(CallError):
                    self.client.login()
            else:
                if is_progress:
                    self.side.note_progress()
                return result
