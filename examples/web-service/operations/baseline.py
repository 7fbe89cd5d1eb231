"""Compares the CPU time of each strategy with that of the baseline version.

The versions take turns, and each time counts in relation to fixed work, so a slow core doesn't look like a slow strategy.
"""

import statistics
from collections import Counter

from chunker.strategies import STRATEGIES

from . import client, step

_BASELINE = "http://chunker-baseline:8080"
_JOB = {"text": client.document(10_000), "strategies": list(STRATEGIES)}

# Each response has ten samples of each strategy.
responses = [{url: client.call("/api/benchmark", _JOB, url) for url in (client.STABLE, _BASELINE)} for _ in range(10)]
outputs: dict[str, object] = {}
for name in STRATEGIES:
    samples = {url: [sample for it in responses for sample in it[url][name]] for url in (client.STABLE, _BASELINE)}
    stable, baseline = (statistics.median(it["cpuSeconds"] / it["referenceSeconds"] for it in times) for times in samples.values())
    histogram = Counter(f"{it['cpuSeconds'] * 1000:.2g}" for it in samples[client.STABLE])
    outputs[f"{name}Milliseconds"] = ",".join(f"{value}:{count}" for value, count in histogram.items())
    outputs[f"{name}SlowdownPercent"] = round(100 * stable / baseline - 100, 1)
step.write_outputs(**outputs)
