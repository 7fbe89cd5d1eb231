"""Stores a dump of the database in the bucket, restores the stored dump into a new database, and compares both databases."""

import asyncio
import os
import subprocess
from typing import Any

import asyncpg

from . import bucket, step

_URL = os.environ["DATABASE_URL"]
_COPY = "restored_backup"
_CONTENT = """
    SELECT count(*), sum(hashtext(chunks::text)), (SELECT sum(hashtext(documents::text)) FROM documents) FROM chunks
"""


async def dump(connection: Any) -> tuple[bytes, tuple[int, ...]]:
    """Returns a dump, and the number of chunks and the checksums in the same snapshot."""
    async with connection.transaction(isolation="repeatable_read"):
        snapshot = await connection.fetchval("SELECT pg_export_snapshot()")
        content = tuple(await connection.fetchrow(_CONTENT))
        return run("pg_dump", "--format=custom", f"--snapshot={snapshot}", _URL), content


async def restore(connection: Any, backup: bytes) -> tuple[int, ...]:
    url = f"{_URL.rsplit('/', 1)[0]}/{_COPY}"
    await connection.execute(f"CREATE DATABASE {_COPY}")
    try:
        run("pg_restore", "--single-transaction", f"--dbname={url}", content=backup)
        copy = await asyncpg.connect(url)
        content = tuple(await copy.fetchrow(_CONTENT))
        await copy.close()
        return content
    finally:
        await connection.execute(f"DROP DATABASE {_COPY} WITH (FORCE)")


def run(*command: str, content: bytes = b"") -> bytes:
    result = subprocess.run(command, input=content, stdout=subprocess.PIPE, check=False)
    if result.returncode:
        # An exception would show the URL with its password.
        raise SystemExit(f"{command[0]} failed with exit code {result.returncode}")
    return result.stdout


async def main() -> None:
    connection = await asyncpg.connect(_URL)
    await connection.execute(f"DROP DATABASE IF EXISTS {_COPY} WITH (FORCE)")
    backup, original = await dump(connection)
    key = f"backups/{os.environ['SOAK_RUN']}-{os.environ['SOAK_RUN_UID']}.dump"
    restored = await restore(connection, bucket.store(key, backup))
    await connection.close()
    if restored != original:
        raise SystemExit(f"the restored backup has the chunks and checksums {restored} instead of {original}")
    step.write_outputs(key=key, backupBytes=len(backup), restoredChunks=restored[0])


asyncio.run(main())
