"""Requests to the service."""

import json
import os
import urllib.request
from typing import Any

STABLE = "http://chunker:8080"
_SECTION = "# Rivers\n\n" + "A river flows to the sea. The sea is salty. Clouds bring rain.\n\n" * 12


def document(characters: int) -> str:
    return (_SECTION * (characters // len(_SECTION) + 1))[:characters]


def call(path: str, body: object = None, url: str = STABLE, **headers: str) -> Any:
    """Sends a request on a new connection, and returns the JSON of the response. Raises `OSError` if the request fails."""
    headers["Authorization"] = f"Bearer {os.environ['TOKEN']}"
    request = urllib.request.Request(url + path, json.dumps(body).encode() if body else None, headers)
    with urllib.request.urlopen(request, timeout=10) as response:
        return json.load(response)
