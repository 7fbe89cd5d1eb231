"""Locustfile that reports each request to the worker, as one line of JSON."""

import json
import os
from typing import Any

from locust import events

# Only this file writes to the worker's pipe. What the user's script prints goes to the log.
_PIPE = os.dup(1)
os.dup2(2, 1)


def _report(name: "str | None", milliseconds: float, status: object, error: object) -> None:
    code = status if isinstance(status, int) and 0 <= status < 1000 else 0
    message = f"{type(error).__name__}: {error}"[:300] if error else None
    os.write(_PIPE, json.dumps([name, milliseconds, code, message]).encode() + b"\n")


def _on_start(**_: Any) -> None:
    os.write(_PIPE, b"started\n")


def _on_request(
    name: object = "",
    response_time: "float | None" = None,
    response: object = None,
    exception: object = None,
    **_: Any,
) -> None:
    _report(str(name)[:300], float(response_time or 0), getattr(response, "status_code", 0), exception)


def _on_error(exception: object, **_: Any) -> None:
    _report(None, 0, 0, exception)


events.test_start.add_listener(_on_start)
events.request.add_listener(_on_request)
events.user_error.add_listener(_on_error)
