"""Routes, and what all requests have in common: authentication, errors, logs and traces."""

import asyncio
import hmac
import time
from collections.abc import Awaitable, Callable

from aiohttp import web

from . import database, telemetry
from .api import Api, Settings
from .work import OperationFailed

Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]


async def create(settings: Settings) -> web.Application:
    api = Api(settings, await database.Database.connect(settings.database_url))

    async def respond(request: web.Request, handler: Handler) -> web.StreamResponse:
        # Browsers can't set headers for a WebSocket.
        token = request.headers.get("Authorization", "").removeprefix("Bearer ") or request.query.get("token", "")
        if request.path.startswith("/api/") and not hmac.compare_digest(token.encode(), settings.token.encode()):
            return web.json_response({"error": "a valid token is required"}, status=401)
        try:
            return await handler(request)
        except ValueError as error:
            return web.json_response({"error": str(error)}, status=422)
        except (OperationFailed, *database.ERRORS) as error:
            telemetry.log("operation failed", error=str(error))
            return web.json_response({"error": str(error)}, status=503)

    async def observe(request: web.Request, handler: Handler) -> web.StreamResponse:
        if request.path in ("/healthz", "/metrics"):
            return await handler(request)
        with telemetry.span(f"{request.method} {request.path}", request.headers):
            start = time.monotonic()
            response = await respond(request, handler)
            seconds = round(time.monotonic() - start, 4)
            telemetry.log("request finished", path=request.path, status=response.status, seconds=seconds)
            return response

    app = web.Application(middlewares=[web.middleware(observe)], client_max_size=8 * 2**20)
    app.add_routes(
        [
            web.get("/", api.page),
            web.get("/healthz", api.health),
            web.get("/healthz/database", api.database_health),
            web.get("/metrics", api.metrics),
            web.put("/switches", api.set_switches),
            web.post("/login", api.login),
            web.post("/api/upload", api.upload),
            web.post("/api/preview", api.preview),
            web.post("/api/compare", api.compare),
            web.post("/api/benchmark", api.benchmark),
            web.post("/api/documents", api.create_document),
            web.get(r"/api/documents/{id:\d{1,18}}", api.read_document),
            web.get("/api/progress", api.progress),
        ]
    )
    refresh = asyncio.create_task(api.refresh())

    async def stop(_: web.Application) -> None:
        refresh.cancel()
        await api.store.close()

    app.on_cleanup.append(stop)
    return app
