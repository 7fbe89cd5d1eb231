"""Uses each function of the service once. The argument is the version that must respond."""

import asyncio
import os
import sys

import aiohttp
from chunker.strategies import STRATEGIES

from . import client

_TEXT = client.document(5_000)


def require(condition: bool, problem: str) -> None:
    if not condition:
        raise SystemExit(problem)


async def apply() -> int:
    async with aiohttp.ClientSession(client.STABLE) as session:
        async with session.post("/login", data={"password": os.environ["PASSWORD"]}, raise_for_status=True) as response:
            token = (await response.json())["token"]
        async with session.ws_connect("/api/progress", params={"token": token}) as socket:
            await socket.send_json({"text": _TEXT, "strategy": "hybrid"})
            async for message in socket:
                require("error" not in message.json(), message.data)
                if "id" in message.json():
                    return int(message.json()["id"])
    raise SystemExit("the service dropped the WebSocket")


require(client.call("/healthz")["version"] == sys.argv[1], "another version responds")
previews = client.call("/api/compare", {"text": _TEXT, "strategies": list(STRATEGIES)})
require(all(previews[name]["count"] >= 10 for name in STRATEGIES), "a strategy returns too few chunks")
large = client.call("/api/preview", {"text": client.document(100_000), "strategy": "character"})
require(large["count"] == 200, "a large document has the wrong number of chunks")
require(client.call(f"/api/documents/{asyncio.run(apply())}")["text"] == _TEXT, "the stored document differs")
