"""Executes operations within a memory pool, and measures them."""

import asyncio
import multiprocessing
import os
from collections.abc import Callable, Iterator
from concurrent.futures import BrokenExecutor, ProcessPoolExecutor
from contextlib import contextmanager, nullcontext
from functools import partial
from typing import TypeVar

from . import metrics, telemetry
from .switches import Switches

T = TypeVar("T")

POOL_BYTES = 256 * 2**20
_BYTES_PER_CHARACTER = 2
"""An operation that waits for its turn holds the body of its request and the document."""

_LARGE_CHARACTERS = 20_000
"""Size from which a document would block the event loop for more than a few milliseconds."""


class OperationFailed(Exception):
    """The service can't execute a valid request."""


def _create_splitter() -> ProcessPoolExecutor:
    """Returns the process for large documents, which gets only the CPU time that the event loop leaves.

    Threads would take the interpreter's lock from the event loop after each of its system calls, and transactions would time out.
    """
    return ProcessPoolExecutor(1, multiprocessing.get_context("spawn"), initializer=os.nice, initargs=(10,))


class Worker:
    def __init__(self, switches: Switches) -> None:
        self._switches = switches
        self._reserved = 0
        self._splitter: ProcessPoolExecutor | None = None
        self._slots = asyncio.Semaphore(int(switches["slots"])) if switches["slots"] >= 1 else nullcontext()
        metrics.POOL_SIZE.set(POOL_BYTES)
        metrics.POOL_USAGE.set_function(self._usage)

    def _usage(self) -> float:
        return self._reserved + self._switches["pool"] * POOL_BYTES

    @contextmanager
    def operation(self, text: str, strategy: str) -> Iterator[None]:
        """Reserves memory for an operation, and counts it."""
        size, status = len(text) * _BYTES_PER_CHARACTER, "failure"
        self._reserved += size
        try:
            with metrics.DURATION.labels(strategy).time():
                if self._usage() > POOL_BYTES:
                    raise OperationFailed("the memory pool is exhausted")
                if self._switches.applies("errors"):
                    raise OperationFailed("the switch errors is on")
                yield
            status = "success"
        finally:
            self._reserved -= size
            metrics.OPERATIONS.labels(strategy, status).inc()

    async def run(self, function: Callable[[str, str, float], T], text: str, strategy: str) -> T:
        """Calls `strategies.split` or `strategies.preview`."""
        with telemetry.span(f"split {strategy}"):
            async with self._slots:
                await asyncio.sleep(self._switches["delay"])
            job = partial(function, text, strategy, self._switches["slow"])
            return job() if len(text) < _LARGE_CHARACTERS else await self._run_in_splitter(job)

    async def _run_in_splitter(self, job: Callable[[], T]) -> T:
        splitter = self._splitter = self._splitter or _create_splitter()
        try:
            return await asyncio.wrap_future(splitter.submit(job))
        except BrokenExecutor as error:
            if self._splitter is splitter:
                self._splitter = None
            raise OperationFailed("the process for large documents has exited") from error
