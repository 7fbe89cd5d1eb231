# Only the image has the libraries, so their types are unknown here.
# mypy: disable-error-code="misc, untyped-decorator"
"""A Celery worker on Redis. The broken variant has the default settings."""

import logging
import os
import random
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partialmethod

from celery import Celery
from kombu import Connection, Message
from redis import BlockingConnectionPool, Redis, RedisError

FIXED = os.environ.get("VARIANT") == "fixed"
REDIS_URL = os.environ.get("REDIS_URL", "redis://redis:6379")
# Sorted set of the jobs that aren't done, with the time at which each was last sent.
UNFINISHED = "jobs:unfinished"

log = logging.getLogger(__name__)
store = Redis(
    connection_pool=BlockingConnectionPool.from_url(
        REDIS_URL, max_connections=2, timeout=5, socket_timeout=2, socket_connect_timeout=2, decode_responses=True
    )
)
app = Celery("tasks", broker=REDIS_URL)


def if_connected(method: Callable[..., None]) -> Callable[..., None]:
    """Keeps the worker alive if it uses a channel after its connection was lost. kombu then raises an AttributeError."""

    def call(*args: object, **kwargs: object) -> None:
        with suppress(AttributeError):
            method(*args, **kwargs)

    return call


if FIXED:
    Message.ack = if_connected(Message.ack)
    Connection.maybe_close_channel = if_connected(Connection.maybe_close_channel)
    # The pause between reconnects grows to 30 seconds, and Celery has no setting for it.
    Connection.ensure_connection = partialmethod(Connection.ensure_connection, interval_step=0)
    app.conf.update(
        task_acks_late=True,
        task_reject_on_worker_lost=True,
        worker_prefetch_multiplier=2,
        worker_enable_prefetch_count_reduction=False,
        worker_enable_remote_control=False,
        broker_connection_retry_on_startup=True,
        broker_connection_max_retries=None,
        broker_transport_options={
            "visibility_timeout": 15,
            # By default, kombu restores jobs only every 100 seconds, and a crash can leave its lock for 300 seconds.
            "unacked_restore_interval": 5,
            "unacked_restore_throttle": 1,
            "unacked_mutex_expire": 5,
            "socket_timeout": 3,
            "socket_connect_timeout": 2,
            "socket_keepalive": True,
            "health_check_interval": 3,
        },
    )


def finish(job: str) -> None:
    """Marks a job as done. A second call changes nothing."""
    store.pipeline().hset(f"job:{job}", "status", "done").zrem(UNFINISHED, job).execute()


@app.task(name="process")
def process(job: str) -> None:
    # The sleep replaces the work of a real job.
    time.sleep(random.uniform(0.5, 1))
    # Task.retry would need the same Redis, so the task repeats the write itself.
    while True:
        try:
            return finish(job)
        except RedisError as error:
            if not FIXED:
                raise
            log.warning("failed to store a result: %s", error)
            time.sleep(1)
