"""Starts the service on port 8080."""

import os
import signal

from aiohttp import web

from . import app, switches, telemetry
from .api import Settings

settings = Settings(*(os.environ[name] for name in ("DATABASE_URL", "PASSWORD", "TOKEN", "VERSION", "TRACK", "SWITCHES")))
signal.signal(signal.SIGUSR1, lambda *_: switches.exhaust_memory())
telemetry.export_traces()
web.run_app(app.create(settings), port=8080, access_log=None, print=None, shutdown_timeout=3)
