"""A catalog that reads PostgreSQL, with a deadline for each request."""
import asyncio
import logging
import os

import psycopg
import uvicorn
from psycopg_pool import AsyncConnectionPool
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import JSONResponse, PlainTextResponse, Response
from starlette.routing import Route

pool = AsyncConnectionPool(os.environ["DATABASE_URL"], min_size=4, open=False, kwargs={"autocommit": True, "connect_timeout": 3})


async def healthz(request: Request) -> Response:
    return PlainTextResponse("ok")


async def read_name(number: int) -> str:
    async with pool.connection() as connection:
        cursor = await connection.execute("select 'Item ' || %s::text", [number])
        return str((await cursor.fetchone())[0])


async def item(request: Request) -> Response:
    number = request.path_params["number"]
    try:
        name = await asyncio.wait_for(read_name(number), 1)
    except (TimeoutError, psycopg.Error) as error:
        logging.getLogger("catalog").warning("cannot read item %s: %s", number, type(error).__name__)
        return PlainTextResponse("try again later", 503)
    return JSONResponse({"id": number, "name": name})


async def start() -> None:
    await pool.open(wait=True, timeout=120)


app = Starlette(routes=[Route("/healthz", healthz), Route("/items/{number:int}", item)], on_startup=[start], on_shutdown=[pool.close])
uvicorn.run(app, host=os.getenv("HOST", "0.0.0.0"), port=int(os.getenv("PORT", "8080")), access_log=False)
