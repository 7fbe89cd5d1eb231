"""Documents and switches in PostgreSQL."""

import asyncio
import json
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import asyncpg

PARTITIONS = 100
STAGES = 10
"""Number of times that `Database.store` reports its progress."""

ERRORS = (OSError, asyncpg.PostgresError, asyncpg.InterfaceError)
"""Exceptions that show an unavailable database. `OSError` includes timeouts."""

_TIMEOUT_SECONDS = 3
_INSERT = "INSERT INTO chunks SELECT $1, * FROM unnest($2::integer[], $3::smallint[], $4::text[])"
_SKEW = """
    SELECT coalesce(max(rows) / nullif(avg(rows), 0), 1)::float8
    FROM (SELECT pg_stat_get_live_tuples(inhrelid) AS rows FROM pg_inherits WHERE inhparent = 'chunks'::regclass) AS partitions
"""


class Database:
    def __init__(self, pool: Any) -> None:
        self._pool = pool

    @classmethod
    async def connect(cls, url: str) -> "Database":
        pool = await asyncpg.create_pool(url, min_size=1, max_size=10, timeout=_TIMEOUT_SECONDS)
        await pool.execute(Path(__file__).with_name("schema.sql").read_text())
        return cls(pool)

    async def close(self) -> None:
        self._pool.terminate()

    async def _value(self, query: str, *arguments: object) -> Any:
        return await _in_time(self._pool.fetchval(query, *arguments))

    async def store(
        self, strategy: str, chunks: list[str], skewed: bool, report: Callable[[int], Awaitable[None]] | None = None
    ) -> int:
        """Stores a document in one transaction, and returns its ID. Calls `report` with the percentage after each stage."""

        async def write() -> int:
            stages = STAGES if report else 1
            async with self._pool.acquire() as connection, connection.transaction():
                document: int = await connection.fetchval("INSERT INTO documents (strategy) VALUES ($1) RETURNING id", strategy)
                for stage in range(stages):
                    if positions := range(stage, len(chunks), stages):
                        buckets = [0 if skewed else (document + position) % PARTITIONS for position in positions]
                        await connection.execute(_INSERT, document, positions, buckets, chunks[stage::stages])
                    if report and stage < stages - 1:
                        await report(100 * (stage + 1) // stages)
            return document

        return int(await _in_time(write()))

    async def read(self, document: int) -> str | None:
        text: str | None = await self._value("SELECT string_agg(text, '' ORDER BY position) FROM chunks WHERE document = $1", document)
        return text

    async def skew(self) -> float:
        """Returns the estimated number of rows in the largest partition, divided by the mean."""
        return float(await self._value(_SKEW))

    async def read_switches(self, track: str) -> dict[str, float]:
        return dict(json.loads(await self._value("SELECT settings FROM switches WHERE track = $1", track) or "{}"))

    async def write_switches(self, track: str, settings: dict[str, float]) -> None:
        query = "INSERT INTO switches VALUES ($1, $2) ON CONFLICT (track) DO UPDATE SET settings = $2"
        await self._value(query, track, json.dumps(settings))


async def _in_time(operation: Awaitable[Any]) -> Any:
    """Returns the result, or raises `TimeoutError`. Unlike `asyncio.timeout`, it doesn't wait for a rollback, which can hang too."""
    task = asyncio.ensure_future(operation)
    done, _ = await asyncio.wait([task], timeout=_TIMEOUT_SECONDS)
    if not done:
        task.cancel()
        raise TimeoutError(f"the database did not respond within {_TIMEOUT_SECONDS} s")
    return task.result()
