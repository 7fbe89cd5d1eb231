"""Locustfile that reports each request to the worker, and gives this process its part of the users."""

import functools
import json
import os
import signal
import sys
import time
from collections.abc import Callable
from typing import Any

import gevent
from locust import events, log
from locust.clients import HttpSession
from locust.contrib.fasthttp import FastHttpSession
from locust.runners import LocalRunner, WorkerNode

_SETTINGS: dict[str, Any] = json.loads(os.environ["SOAK_LOCUST_SETTINGS"])
# A request that is this old when Locust kills its user has had the whole stop timeout.
_HANGING_SECONDS = 10

# Only this file writes to the worker's pipe. What the user's script prints goes to the log.
_PIPE = os.dup(1)
os.dup2(2, 1)


def _send(message: object) -> None:
    os.write(_PIPE, json.dumps(message).encode() + b"\n")


def _describe(error: object) -> str:
    return f"{type(error).__name__}: {error}"[:500]


def _on_request(
    request_type: object = "",
    name: object = "",
    response_time: "float | None" = None,
    response: object = None,
    exception: object = None,
    **_: Any,
) -> None:
    status = getattr(response, "status_code", 0)
    request = {
        "method": str(request_type)[:20],
        "name": str(name)[:300],
        "milliseconds": float(response_time or 0),
        "status": status if isinstance(status, int) and 0 <= status < 1000 else 0,
        "error": _describe(exception) if exception else None,
    }
    _send({"request": request})


def _on_error(exception: object, **_: Any) -> None:
    _send({"exception": _describe(exception)})


def _report_hanging(request: Callable[..., Any]) -> Callable[..., Any]:
    """Wraps the method of a client. Locust has no event for a request that it interrupts."""

    @functools.wraps(request)
    def wrapper(session: Any, method: str, url: str, *args: Any, **kwargs: Any) -> Any:
        started = time.monotonic()
        try:
            return request(session, method, url, *args, **kwargs)
        except gevent.GreenletExit:
            seconds = time.monotonic() - started
            if seconds >= _HANGING_SECONDS:
                name = kwargs.get("name") or getattr(session, "request_name", None) or url
                _on_request(method, name, 1000 * seconds, None, TimeoutError("no response until the end of the load"))
            raise

    return wrapper


def _report_idleness(runner: Any) -> None:
    """Tells the worker each second in which no user runs a task, so that a long wait_time doesn't look like a server that hangs."""
    while True:
        users = (greenlet.args[0] for greenlet in runner.user_greenlets if greenlet.args)
        if all(getattr(user, "_state", None) == "waiting" for user in users):
            _send("idle")
        gevent.sleep(1)


def _share_users(environment: Any) -> None:
    """Lets Locust's dispatcher divide the users among all workers. Each process computes the same shares, and starts its own."""
    runner, create = environment.runner, environment.dispatcher_class

    def create_for_all(worker_nodes: list[Any], user_classes: list[Any]) -> Any:
        nodes = [WorkerNode(f"{index:03}") for index in range(_SETTINGS["workers"])]
        nodes[_SETTINGS["worker"]] = worker_nodes[0]
        worker_nodes[0].id = f"{_SETTINGS['worker']:03}"
        return create(worker_nodes=nodes, user_classes=user_classes)

    environment.dispatcher_class = create_for_all
    runner.worker_index, runner.worker_count = _SETTINGS["worker"], _SETTINGS["workers"]


def _share_shape(shape: Any, runner: Any) -> None:
    """Shows a shape the time of the load and the users of all workers."""
    own_time = shape.get_run_time
    shape.get_run_time = lambda: own_time() + _SETTINGS["elapsedSeconds"]
    shape.get_current_user_count = lambda: (
        runner._users_dispatcher.get_current_user_count() if runner._users_dispatcher else 0
    )


def _keep_exit_code(environment: Any) -> None:
    """Limits --exit-code-on-error to failed requests in a load that runs to its end."""
    runner, quit_runner = environment.runner, environment.runner.quit
    has_given_up = False

    def quit_and_note() -> None:
        nonlocal has_given_up
        has_given_up |= not sys._getframe(1).f_globals.get("__name__", "").startswith("locust.")
        quit_runner()

    def on_quitting(**_: Any) -> None:
        if environment.process_exit_code is not None:
            return
        if log.unhandled_greenlet_exception:
            environment.process_exit_code = 2
        elif has_given_up and _SETTINGS["isJudged"] and (runner.errors or runner.exceptions):
            environment.process_exit_code = 1

    runner.quit = quit_and_note
    # Locust calls these listeners in reverse order, so this one comes after those of the script.
    environment.events.quitting._handlers.insert(0, on_quitting)


def _on_init(environment: Any, **_: Any) -> None:
    shape = environment.shape_class
    if shape:
        # While a shape runs, Locust has no handler for the signal, and would die without its exit code.
        gevent.signal_handler(signal.SIGTERM, setattr, shape, "tick", lambda: None)
    if _SETTINGS["sharesShape"]:
        if not shape:
            print("locust.shareShape requires a LoadTestShape in the locustfile", file=sys.stderr)
            sys.exit(2)
        _share_shape(shape, environment.runner)
    # With --processes, this Locust has its own master.
    if (shape and not _SETTINGS["sharesShape"]) or not isinstance(environment.runner, LocalRunner):
        options = environment.parsed_options
        options.num_users, options.spawn_rate = _SETTINGS["ownUsers"], (options.spawn_rate or 1) / _SETTINGS["workers"]
    elif _SETTINGS["workers"] > 1:
        _share_users(environment)
    _keep_exit_code(environment)


def _on_start(environment: Any, **_: Any) -> None:
    _send({"started": {"hasShape": environment.shape_class is not None}})
    gevent.spawn(_report_idleness, environment.runner)


HttpSession.request = _report_hanging(HttpSession.request)
FastHttpSession.request = _report_hanging(FastHttpSession.request)
events.init.add_listener(_on_init)
events.test_start.add_listener(_on_start)
events.request.add_listener(_on_request)
events.user_error.add_listener(_on_error)
