"""Outputs of a step, and waiting for success."""

import json
import time
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

T = TypeVar("T")


class NotYet(Exception):
    """A condition is false now, but is expected to become true."""


def write_outputs(**outputs: object) -> None:
    print(json.dumps(outputs), flush=True)
    Path("/dev/termination-log").write_text(json.dumps(outputs))


def retry(action: Callable[[], T], pause: float = 0.5, seconds: float = 60) -> T:
    """Returns the first result of an action that raises neither NotYet nor a network error."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            return action()
        except (NotYet, OSError):
            if time.monotonic() > deadline:
                raise
            time.sleep(pause)
