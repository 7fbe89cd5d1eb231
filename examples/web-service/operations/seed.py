"""Deletes all documents and switches, and stores 100 documents with one chunk in each partition. A quarter of them is 100 days old."""

import asyncio
import os

import asyncpg

_SEED = """
    INSERT INTO documents (strategy) SELECT 'character' FROM generate_series(1, 100);
    INSERT INTO chunks
    SELECT id, bucket, bucket, md5(id || '-' || bucket), now() - CASE WHEN id <= 25 THEN interval '100 days' ELSE '0' END
    FROM documents, generate_series(0, 99) AS bucket;
"""


async def main() -> None:
    connection = await asyncpg.connect(os.environ["DATABASE_URL"])
    await connection.execute("TRUNCATE switches, documents, chunks RESTART IDENTITY")
    await connection.execute(_SEED)
    await connection.close()


asyncio.run(main())
