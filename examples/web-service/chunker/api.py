"""Handlers of the requests."""

import asyncio
import hmac
import io
import json
import sys
from asyncio.subprocess import PIPE
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import prometheus_client
import pypdf
from aiohttp import web

from . import database, metrics, strategies, switches, telemetry
from .strategies import STRATEGIES
from .work import OperationFailed, Worker


@dataclass
class Settings:
    database_url: str
    password: str
    token: str
    version: str = "1"
    track: str = "stable"
    switches: str = ""


def _read_job(body: Any, field: str = "strategy") -> tuple[str, list[str]]:
    """Returns the document and the strategies of a request."""
    text, names = (body.get("text"), body.get(field)) if isinstance(body, dict) else (None, None)
    if not isinstance(text, str) or not text.strip():
        raise ValueError("the document is empty")
    names = names if isinstance(names, list) else [names]
    if not names or not all(isinstance(name, str) and name in STRATEGIES for name in names):
        raise ValueError(f"{field}: must be one of {', '.join(STRATEGIES)}")
    return text, names


class Api:
    def __init__(self, settings: Settings, store: database.Database) -> None:
        self.settings = settings
        self.store = store
        self.switches = switches.Switches(settings.switches)
        self._worker = Worker(self.switches)

    async def page(self, _: web.Request) -> web.StreamResponse:
        return web.FileResponse(Path(__file__).with_name("page.html"))

    async def health(self, _: web.Request) -> web.StreamResponse:
        """Ignores the database, because previews work without it."""
        return web.json_response({"version": self.settings.version})

    async def database_health(self, _: web.Request) -> web.StreamResponse:
        return web.json_response({"skew": await self.store.skew()})

    async def metrics(self, _: web.Request) -> web.StreamResponse:
        return web.Response(body=prometheus_client.generate_latest(), content_type="text/plain")

    async def set_switches(self, request: web.Request) -> web.StreamResponse:
        settings = switches.parse(request.query_string)
        await self.store.write_switches(self.settings.track, settings)
        self.switches.shared = settings
        telemetry.log("switches changed", switches=settings)
        return web.json_response(settings)

    async def login(self, request: web.Request) -> web.StreamResponse:
        password = (await request.post()).get("password")
        if not hmac.compare_digest(str(password).encode(), self.settings.password.encode()):
            return web.json_response({"error": "the password is wrong"}, status=401)
        return web.json_response({"token": self.settings.token})

    async def upload(self, request: web.Request) -> web.StreamResponse:
        content = await request.read()
        try:
            if content.startswith(b"%PDF"):
                text = "\n".join(page.extract_text() for page in pypdf.PdfReader(io.BytesIO(content)).pages)
            else:
                text = content.decode()
        except (pypdf.errors.PyPdfError, UnicodeDecodeError) as error:
            raise ValueError("the document must be a PDF file or UTF-8") from error
        if not text.strip():
            raise ValueError("the document is empty")
        return web.json_response({"text": text})

    async def _preview(self, text: str, strategy: str) -> strategies.Preview:
        with self._worker.operation(text, strategy):
            return await self._worker.run(strategies.preview, text, strategy)

    async def preview(self, request: web.Request) -> web.StreamResponse:
        text, names = _read_job(await request.json())
        return web.json_response(await self._preview(text, names[0]))

    async def compare(self, request: web.Request) -> web.StreamResponse:
        text, names = _read_job(await request.json(), "strategies")
        return web.json_response({name: await self._preview(text, name) for name in names})

    async def benchmark(self, request: web.Request) -> web.StreamResponse:
        text, names = _read_job(await request.json(), "strategies")
        process = await asyncio.create_subprocess_exec(sys.executable, "-m", "chunker.benchmark", stdin=PIPE, stdout=PIPE)
        times, _ = await process.communicate(json.dumps([text, names, self.switches["slow"]]).encode())
        if process.returncode:
            raise OperationFailed(f"the benchmark failed with exit code {process.returncode}")
        return web.json_response(json.loads(times))

    async def _apply(self, body: Any, report: Callable[[int], Awaitable[None]] | None = None) -> dict[str, int]:
        text, names = _read_job(body)
        with self._worker.operation(text, names[0]):
            chunks = await self._worker.run(strategies.split, text, names[0])
            with telemetry.span("store"):
                document = await self.store.store(names[0], [it["text"] for it in chunks], self.switches.applies("skew"), report)
        return {"id": document, "count": len(chunks)}

    async def create_document(self, request: web.Request) -> web.StreamResponse:
        return web.json_response(await self._apply(await request.json()), status=201)

    async def read_document(self, request: web.Request) -> web.StreamResponse:
        text = await self.store.read(int(request.match_info["id"]))
        if text is None:
            return web.json_response({"error": "the document does not exist"}, status=404)
        return web.json_response({"text": text})

    async def progress(self, request: web.Request) -> web.StreamResponse:
        """Stores each document that the client sends, and responds with ten messages about the progress."""
        socket = web.WebSocketResponse(heartbeat=20)
        await socket.prepare(request)
        with metrics.WEBSOCKETS.track_inprogress():
            async for message in socket:
                if self.switches.applies("drops"):
                    request.transport.abort()
                    break
                try:
                    result = await self._apply(json.loads(message.data), lambda percent: socket.send_json({"percent": percent}))
                    await socket.send_json({"percent": 100, **result})
                except (ValueError, OperationFailed, *database.ERRORS) as error:
                    telemetry.log("operation failed", error=str(error))
                    await socket.send_json({"error": str(error)})
        return socket

    async def refresh(self) -> None:
        """Reads the switches and the skew every second."""
        while True:
            self.switches.leak()
            try:
                self.switches.shared = await self.store.read_switches(self.settings.track)
                metrics.SKEW.set(await self.store.skew())
            except database.ERRORS as error:
                telemetry.log("failed to read the database", error=str(error))
            await asyncio.sleep(1)
