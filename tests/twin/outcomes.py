"""What an application or an operator sees."""

import traceback
from typing import NamedTuple

from clients.base import CallError

# From best to worst. What can be lost is a lease, a lock or a member.
RANKS = COMPLETE, ERROR, SILENCE, LOST, WRONG = "complete", "error", "silence", "lost", "wrong data"
TEST_FAULT = "test fault"


class Outcome(NamedTuple):
    kind: str
    detail: str = ""

    def __str__(self) -> str:
        return f"{self.kind}: {self.detail}" if self.detail else self.kind


class Failed(Exception):
    """Ends a call or a step. The arguments are those of its Outcome."""


def observe(action, *arguments) -> Outcome:
    try:
        action(*arguments)
    except CallError as error:
        return Outcome(ERROR, str(error))
    except Failed as failure:
        return Outcome(*failure.args)
    except Exception:
        return Outcome(TEST_FAULT, traceback.format_exc())
    return Outcome(COMPLETE)
