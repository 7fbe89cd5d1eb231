"""A catalog without dependencies."""
import os

import uvicorn
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import JSONResponse, PlainTextResponse, Response
from starlette.routing import Route


async def healthz(request: Request) -> Response:
    return PlainTextResponse("ok")


async def item(request: Request) -> Response:
    number = request.path_params["number"]
    return JSONResponse({"id": number, "name": f"Item {number}"})


app = Starlette(routes=[Route("/healthz", healthz), Route("/items/{number:int}", item)])
uvicorn.run(app, host=os.getenv("HOST", "0.0.0.0"), port=int(os.getenv("PORT", "8080")), access_log=False)
