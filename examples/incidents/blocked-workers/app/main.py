# Only the image has the libraries, so their types are unknown here.
# mypy: disable-error-code="import-untyped, untyped-decorator, no-any-return"
"""A shop with three synchronous workers, and the service that has its optional ratings."""

import os
import time

import requests
from flask import Flask

FIXED = os.environ.get("VARIANT") == "fixed"
RATINGS = os.environ.get("RATINGS_URL", "http://ratings:8080")
app = Flask(__name__)
paused_until = 0.0


def rating_of(number: int) -> int | None:
    """Returns the stars of an item, or None if the ratings are unavailable."""
    global paused_until
    if time.monotonic() < paused_until:
        return None
    try:
        return requests.get(f"{RATINGS}/ratings/{number}", timeout=0.5 if FIXED else None).json()["stars"]
    except requests.RequestException as error:
        app.logger.warning("no rating: %s", type(error).__name__)
        if FIXED:
            paused_until = time.monotonic() + 5
        return None


@app.get("/healthz")
def health() -> dict[str, str]:
    return {}


@app.get("/about")
def about() -> dict[str, str]:
    return {"name": "Shop"}


@app.get("/items/<int:number>")
def item(number: int) -> dict[str, int | None]:
    return {"id": number, "stars": rating_of(number)}


@app.get("/ratings/<int:number>")
def ratings(number: int) -> dict[str, int]:
    return {"stars": 4}
