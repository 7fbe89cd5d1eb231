"""Starts the service with a new database on the server in DATABASE_URL."""

import os
import uuid

import asyncpg
import pytest_asyncio
from aiohttp.test_utils import TestClient, TestServer
from chunker import app
from chunker.api import Settings


@pytest_asyncio.fixture(scope="session", loop_scope="session")
async def server():
    url, name = os.environ["DATABASE_URL"], f"test_{uuid.uuid4().hex}"
    connection = await asyncpg.connect(url)
    await connection.execute(f"CREATE DATABASE {name}")
    service = await app.create(Settings(f"{url.rsplit('/', 1)[0]}/{name}", password="right", token="valid"))
    async with TestClient(TestServer(service), headers={"Authorization": "Bearer valid"}) as client:
        yield client
    await connection.execute(f"DROP DATABASE {name} WITH (FORCE)")
    await connection.close()


@pytest_asyncio.fixture(loop_scope="session")
async def client(server):
    yield server
    await server.put("/switches")
