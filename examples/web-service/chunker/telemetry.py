"""Logs as JSON lines, and traces. The trace ID of a log line leads to its trace."""

import json
import sys
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any

from opentelemetry import propagate, trace
from opentelemetry.exporter.zipkin.json import ZipkinExporter
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor

_TRACER = trace.get_tracer("chunker")


def export_traces() -> None:
    """Starts to send traces. The standard variables that start with `OTEL_` set the address and the sampling."""
    provider = TracerProvider(resource=Resource.create({"service.name": "chunker"}))
    provider.add_span_processor(BatchSpanProcessor(ZipkinExporter()))
    trace.set_tracer_provider(provider)


def span(name: str, headers: Mapping[str, str] | None = None) -> Any:
    """Returns a context manager for a span. With headers, the span continues the trace of the client."""
    return _TRACER.start_as_current_span(name, context=propagate.extract(headers) if headers else None)


def log(message: str, **fields: object) -> None:
    trace_id = trace.get_current_span().get_span_context().trace_id
    line = {"time": datetime.now(UTC).isoformat(), "message": message, "traceId": f"{trace_id:032x}", **fields}
    print(json.dumps(line), file=sys.stdout, flush=True)
