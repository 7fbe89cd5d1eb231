"""Executes the query of each panel of the dashboard, and expects a series for each member."""

import json
from functools import partial
from pathlib import Path

import urllib3

from . import step

_MEMBERS = {f"etcd{size}-{number}" for size in (3, 5) for number in range(size)}


def expect_data(title: str, query: str) -> None:
    series = urllib3.request("GET", "http://prometheus:9090/api/v1/query", fields={"query": query}).json()["data"]["result"]
    if missing := _MEMBERS - {it["metric"].get("member") for it in series}:
        raise step.NotYet(f"the panel {title!r} has no data for {sorted(missing)}")


panels = json.loads(Path("/dashboard.json").read_text())["panels"]
for panel in panels:
    step.retry(partial(expect_data, panel["title"], panel["targets"][0]["expr"]))
step.write_outputs(panels=len(panels))
