"""Measures the CPU time of strategies. The input is JSON with the document, the strategies and the switch `slow`.

This is a separate process, because earlier requests change the heap of the service, and with it the times by more than 10 %.
"""

import json
import re
import sys
import time

from .strategies import split

_SAMPLES = 10


def measure(text: str, strategy: str, slowdown: float) -> dict[str, float]:
    """Returns the time of a strategy, and that of fixed work around it, which shows how fast the core is at this moment."""
    start = time.thread_time()
    re.findall(r"\w+", text)
    before = time.thread_time()
    split(text, strategy, slowdown)
    after = time.thread_time()
    re.findall(r"\w+", text)
    return {"cpuSeconds": after - before, "referenceSeconds": (before - start + time.thread_time() - after) / 2}


document, names, slow = json.load(sys.stdin)
# The first sample only fills the caches.
json.dump({name: [measure(document, name, slow) for _ in range(_SAMPLES + 1)][1:] for name in names}, sys.stdout)
