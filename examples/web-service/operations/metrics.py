"""Sends 100 requests, and returns the increase of the counter in Prometheus and the panels of the dashboard without data."""

import json
import math
from pathlib import Path

import requests

from . import client, step

_REQUESTS = 100
_DASHBOARD = Path(__file__).parents[1] / "monitoring/dashboard.json"


def query(expression: str) -> list[float]:
    response = requests.get("http://prometheus:9090/api/v1/query", params={"query": expression}, timeout=10)
    response.raise_for_status()
    values = [float(series["value"][1]) for series in response.json()["data"]["result"]]
    return [value for value in values if math.isfinite(value)]


def count_operations() -> int:
    """Returns the counter after the next scrape of all pods."""
    now = query("vector(time())")[0]
    if not step.poll(lambda: query(f"min(timestamp(chunking_operations_total)) > {now}")):
        raise SystemExit("Prometheus has no new samples of chunking_operations_total")
    return round(query("sum(chunking_operations_total)")[0])


before = count_operations()
for _ in range(_REQUESTS):
    client.call("/api/preview", {"text": client.document(500), "strategy": "character"})
increase = count_operations() - before
panels = json.loads(_DASHBOARD.read_text())["panels"]
empty = [panel["title"] for panel in panels if not all(query(target["expr"]) for target in panel["targets"])]
step.write_outputs(counterIncrease=increase, panelsWithData=len(panels) - len(empty), emptyPanels=", ".join(empty))
