"""Compares the CPU time of each strategy with that of the baseline version.

Versions and strategies take turns, and each time counts in relation to fixed work, so a slow core doesn't look like a slow strategy.
"""

import socket
import statistics
from collections import Counter

from chunker.strategies import STRATEGIES

from . import client, step

# A lookup for each request would take longer than the request.
_STABLE, _BASELINE = (f"http://{socket.gethostbyname(name)}:8080" for name in ("chunker", "chunker-baseline"))
_SAMPLES = 100
_TEXT = client.document(10_000)

milliseconds: dict[str, Counter[str]] = {name: Counter() for name in STRATEGIES}
ratios: dict[str, list[float]] = {name: [] for name in STRATEGIES}
for number in range(_SAMPLES):
    urls = (_STABLE, _BASELINE) if number % 2 else (_BASELINE, _STABLE)
    for name in STRATEGIES:
        times = {url: client.call("/api/benchmark", {"text": _TEXT, "strategy": name}, url) for url in urls}
        stable, baseline = (times[url]["cpuSeconds"] / times[url]["referenceSeconds"] for url in (_STABLE, _BASELINE))
        ratios[name].append(stable / baseline)
        milliseconds[name][f"{times[_STABLE]['cpuSeconds'] * 1000:.2g}"] += 1

outputs: dict[str, object] = {}
for name in STRATEGIES:
    outputs[f"{name}Milliseconds"] = ",".join(f"{value}:{count}" for value, count in milliseconds[name].items())
    outputs[f"{name}SlowdownPercent"] = round(100 * statistics.median(ratios[name]) - 100, 1)
step.write_outputs(**outputs)
