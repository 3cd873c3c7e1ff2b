"""Waits for conditions, with a deadline. The suites never just sleep until something has probably happened.
"""

import os
import time
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")

POLL_S = 0.1
# Whether tests run with their largest inputs, which takes hours.
FULL_SIZE = os.environ.get("MUCURA_FULL_SIZE") == "1"
# The deadline for anything that has no shorter one of its own.
WAIT_MAX_S = 900 if FULL_SIZE else 180


class Late(AssertionError):
    """The condition did not hold before its deadline."""


class Final(AssertionError):
    """A failure that no waiting can mend."""


def wait_for(condition: Callable[[], T], deadline_s: float, what: str, poll_s: float = POLL_S) -> T:
    """Waits until `condition` gives a true result, and returns it. An exception means "not yet", unless it is
    a `Final` one."""
    end = time.monotonic() + deadline_s
    while True:
        last: object
        try:
            result = condition()
            if result:
                return result
            last = result
        except Final:
            raise
        except Exception as error:  # whatever it is, it is part of the message
            last = error
        if time.monotonic() >= end:
            raise Late(f"{what}: not within {deadline_s} s; last: {last!r}")
        time.sleep(poll_s)
