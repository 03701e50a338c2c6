"""Checks that a user is served exactly while the user has the permission."""

from dataclasses import dataclass, field


@dataclass
class Account:
    """A user with a role of the same name."""

    name: str
    password: str = "secret"
    # From each of these times on, the user may write `shared` (True), may not (False), or is being changed (None).
    states: list = field(default_factory=lambda: [(0.0, False)])

    @property
    def own(self) -> bytes:
        return f"user/{self.name}/own".encode()

    @property
    def shared(self) -> bytes:
        return f"user/{self.name}/shared".encode()

    def state_during(self, asked: float, ended: float) -> bool | None:
        at = max(number for number, (since, _) in enumerate(self.states) if since <= asked)
        has_changed = at + 1 < len(self.states) and self.states[at + 1][0] <= ended
        return None if has_changed else self.states[at][1]


def check_attempt(account: Account, key: bytes, asked: float, ended: float, is_written: bool):
    """Judges a put that was either acknowledged or denied."""
    state = account.state_during(asked, ended)
    may = {account.shared: state, account.own: None if state is None else True}.get(key, False)
    if may is not None and may != is_written:
        yield "permission", f"{account.name} {'may' if may else 'may not'} write {key}, but was {'served' if is_written else 'denied'}"
