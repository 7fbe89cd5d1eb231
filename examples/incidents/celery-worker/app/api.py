"""An HTTP API that sends jobs to the worker, and returns their status."""

import asyncio
import json
import os
import threading
import time
import uuid

from aiohttp import web
from kombu.exceptions import OperationalError
from redis import RedisError
from tasks import FIXED, UNFINISHED, app, log, process, store

OVERDUE_SECONDS = 25


def enqueue(job: str, text: str) -> None:
    fields = {"text": text, "status": "queued"}
    store.pipeline().hset(f"job:{job}", mapping=fields).zadd(UNFINISHED, {job: time.time()}).execute()
    process.delay(job)


def resend_lost_jobs() -> None:
    """Sends overdue jobs again while the queue is empty.

    kombu pops a job before it records that job as unacknowledged. If the connection or the worker fails between these
    commands, Redis has no copy left, and late acknowledgement can't help.
    """
    while True:
        time.sleep(2)
        try:
            if store.llen(app.conf.task_default_queue) == 0:
                for job in store.zrangebyscore(UNFINISHED, 0, time.time() - OVERDUE_SECONDS):
                    log.warning("sending job %s again", job)
                    process.delay(job)
                    store.zadd(UNFINISHED, {job: time.time()}, xx=True)
        except (RedisError, OperationalError) as error:
            log.warning("failed to send overdue jobs: %s", error)


def respond(status: int, body: dict[str, str], headers: dict[str, str] | None = None) -> web.Response:
    return web.json_response(text=json.dumps(body, separators=(",", ":")), status=status, headers=headers)


async def create_job(request: web.Request) -> web.Response:
    try:
        text = (await request.json())["text"]
    except (ValueError, KeyError, TypeError):
        text = None
    if not isinstance(text, str):
        return respond(400, {"error": "text is required"})
    job = uuid.uuid4().hex
    try:
        await asyncio.to_thread(enqueue, job, text)
    except (RedisError, OperationalError) as error:
        log.warning("failed to send a job: %s", error)
        return respond(503, {"error": "unavailable"})
    return respond(202, {"id": job}, {"Location": f"/jobs/{job}"})


async def get_job(request: web.Request) -> web.Response:
    job = request.match_info["id"]
    try:
        fields = await asyncio.to_thread(store.hgetall, f"job:{job}")
    except RedisError as error:
        log.warning("failed to read a job: %s", error)
        return respond(503, {"error": "unavailable"})
    return respond(200, {"id": job, **fields}) if fields else respond(404, {"error": "not found"})


async def health(_: web.Request) -> web.Response:
    return web.Response(text="ok")


if FIXED:
    threading.Thread(target=resend_lost_jobs, daemon=True).start()
api = web.Application()
api.add_routes([web.get("/healthz", health), web.post("/jobs", create_job), web.get("/jobs/{id}", get_job)])
web.run_app(api, host=os.environ.get("HOST"), port=int(os.environ.get("PORT", "8080")), access_log=None, print=None)
