"""Executes the maintenance task that the argument names: analyze, skew, archive or reindex."""

import asyncio
import json
import os
import sys
from typing import Any

import asyncpg

from . import bucket, step

_PARTITIONS = "SELECT inhrelid FROM pg_inherits WHERE inhparent = 'chunks'::regclass"
_OLD = "FROM chunks WHERE created < now() - interval '90 days'"
_BATCH_ROWS = 1000


async def analyze(connection: Any) -> None:
    start = await connection.fetchval("SELECT now()")
    await connection.execute("ANALYZE chunks")
    query = f"SELECT count(*) FROM ({_PARTITIONS}) AS partitions WHERE pg_stat_get_last_analyze_time(inhrelid) >= $1"
    step.write_outputs(partitions=await connection.fetchval(query, start))


async def skew(connection: Any) -> None:
    rows = [row["count"] for row in await connection.fetch("SELECT count(*) FROM chunks GROUP BY bucket")]
    partitions = len(await connection.fetch(_PARTITIONS))
    step.write_outputs(skew=max(rows) * partitions / sum(rows) if rows else 1)


async def archive(connection: Any) -> None:
    archived = batches = 0
    while rows := await connection.fetch(f"SELECT * {_OLD} ORDER BY document, position LIMIT {_BATCH_ROWS}"):
        content = "".join(json.dumps(dict(row), default=str) + "\n" for row in rows).encode()
        key = f"archive/{rows[0]['document']}-{rows[0]['position']}.jsonl"
        if bucket.store(key, content) != content:
            raise SystemExit(f"{key} differs from the rows, so they were not deleted")
        await connection.execute(
            "DELETE FROM chunks WHERE (document, position) IN (SELECT * FROM unnest($1::bigint[], $2::integer[]))",
            [row["document"] for row in rows],
            [row["position"] for row in rows],
        )
        archived, batches = archived + len(rows), batches + 1
    step.write_outputs(rows=archived, batches=batches)


async def reindex(connection: Any) -> None:
    indexes = f"SELECT indexrelid FROM pg_index WHERE indisvalid AND indrelid IN ({_PARTITIONS})"
    before = set(await connection.fetch(indexes))
    await connection.execute("REINDEX TABLE CONCURRENTLY chunks")
    step.write_outputs(indexes=len(set(await connection.fetch(indexes)) - before))


async def main(name: str) -> None:
    task = {task.__name__: task for task in (analyze, skew, archive, reindex)}[name]
    connection = await asyncpg.connect(os.environ["DATABASE_URL"])
    await task(connection)
    await connection.close()


asyncio.run(main(sys.argv[1]))
