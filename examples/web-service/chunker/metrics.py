"""Metrics for Prometheus. The client library adds those of the process, such as `process_resident_memory_bytes`."""

from prometheus_client import Counter, Gauge, Histogram

from .strategies import STRATEGIES

OPERATIONS = Counter("chunking_operations_total", "Total number of operations.", ["strategy", "status"])
DURATION = Histogram(
    "chunking_duration_seconds",
    "Duration of operations in seconds.",
    ["strategy"],
    buckets=(0.001, 0.005, 0.025, 0.1, 0.5, 1, 2, 5, 10),
)
WEBSOCKETS = Gauge("websocket_connections_active", "Number of open WebSockets.")
POOL_USAGE = Gauge("memory_pool_usage_bytes", "Number of reserved bytes of the memory pool.")
POOL_SIZE = Gauge("memory_pool_max_bytes", "Number of bytes of the memory pool.")
SKEW = Gauge("partition_skew_ratio", "Number of rows in the largest partition, divided by the mean.")

# Prometheus misses the first increase of a series that doesn't start at 0.
for _strategy in STRATEGIES:
    DURATION.labels(_strategy)
    for _status in "success", "failure":
        OPERATIONS.labels(_strategy, _status)
