"""Executes operations within a memory pool, and measures them."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext

from . import metrics, strategies, telemetry
from .switches import Switches

POOL_BYTES = 256 * 2**20
_BYTES_PER_CHARACTER = 8


class OperationFailed(Exception):
    """The service can't execute a valid request."""


class Worker:
    def __init__(self, switches: Switches) -> None:
        self._switches = switches
        self._reserved = 0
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

    async def split(self, text: str, strategy: str) -> list[strategies.Chunk]:
        with telemetry.span(f"split {strategy}"):
            async with self._slots:
                await asyncio.sleep(self._switches["delay"])
            return await asyncio.to_thread(strategies.split, text, strategy, self._switches["slow"])
