"""Outputs of a step, and waiting for a condition."""

import json
import time
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

T = TypeVar("T")


def write_outputs(**outputs: object) -> None:
    print(json.dumps(outputs), flush=True)
    Path("/dev/termination-log").write_text(json.dumps(outputs))


def poll(read: Callable[[], T], seconds: float = 60) -> T:
    """Returns the first result that is true, or the last one when the time has passed."""
    deadline = time.monotonic() + seconds
    while not (result := read()) and time.monotonic() < deadline:
        time.sleep(0.5)
    return result
