"""Counts views in Redis. Its subscriber has no channel until a client watches an item."""
import asyncio
import contextlib
import os
from collections.abc import AsyncIterator

import coredis
import uvicorn
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import JSONResponse, PlainTextResponse, Response
from starlette.routing import Route

redis = coredis.Redis.from_url(os.environ["REDIS_URL"], connect_timeout=2, stream_timeout=2)


async def healthz(request: Request) -> Response:
    return PlainTextResponse("ok")


async def item(request: Request) -> Response:
    number = request.path_params["number"]
    try:
        # In both releases, a connection that breaks during its handshake can block all later calls, despite their timeouts.
        async with asyncio.timeout(3):
            return JSONResponse({"id": number, "views": await redis.incr(f"views:{number}")})
    except (coredis.exceptions.RedisError, TimeoutError):
        return PlainTextResponse("try again later", 503)


async def watch(request: Request) -> Response:
    await request.app.state.subscriber.subscribe(**{f"item:{request.path_params['number']}": print})
    return PlainTextResponse("watching")


@contextlib.asynccontextmanager
async def lifespan(app: Starlette) -> AsyncIterator[None]:
    async with redis.pubsub() as app.state.subscriber:
        yield


routes = [Route("/healthz", healthz), Route("/items/{number:int}", item), Route("/items/{number:int}/watch", watch, methods=["POST"])]
uvicorn.run(Starlette(routes=routes, lifespan=lifespan), host=os.getenv("HOST", "0.0.0.0"), port=int(os.getenv("PORT", "8080")), access_log=False)
