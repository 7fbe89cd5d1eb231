"""Sends a request with a new trace ID, and searches for that ID in Jaeger and in the logs of the pods."""

import json
import secrets
from pathlib import Path
from typing import Any

import requests

from . import client, step

_ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")


def read_pods(path: str) -> Any:
    response = requests.get(
        f"https://kubernetes.default.svc/api/v1/namespaces/{(_ACCOUNT / 'namespace').read_text()}/pods{path}",
        headers={"Authorization": f"Bearer {(_ACCOUNT / 'token').read_text()}"},
        verify=str(_ACCOUNT / "ca.crt"),
        timeout=10,
    )
    response.raise_for_status()
    return response


def count_log_lines(trace_id: str) -> int:
    pods = read_pods("?labelSelector=app=chunker,track=stable&fieldSelector=status.phase=Running").json()["items"]
    lines = (line for pod in pods for line in read_pods(f"/{pod['metadata']['name']}/log?sinceSeconds=120").text.splitlines())
    return sum(json.loads(line)["traceId"] == trace_id for line in lines if trace_id in line)


def count_spans(trace_id: str) -> int:
    traces = requests.get(f"http://jaeger:16686/api/traces/{trace_id}", timeout=10).json()["data"] or []
    return sum(len(trace["spans"]) for trace in traces)


trace_id = secrets.token_hex(16)
# This request is not an operation, so this step can run while another one counts them.
client.call("/healthz/database", traceparent=f"00-{trace_id}-{secrets.token_hex(8)}-01")
step.write_outputs(spans=step.poll(lambda: count_spans(trace_id)), logLines=step.poll(lambda: count_log_lines(trace_id)))
