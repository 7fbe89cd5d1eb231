"""Stores documents until SIGTERM arrives. Then reads each document that the service has acknowledged."""

import itertools
import signal
import threading

from . import client, step


def is_intact(document: int, text: str) -> bool:
    try:
        return bool(client.call(f"/api/documents/{document}")["text"] == text)
    except OSError as error:
        print(f"document {document}: {error}")
        return False


stopped = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopped.set())
acknowledged: list[tuple[int, str]] = []
for number in itertools.takewhile(lambda _: not stopped.wait(0.25), itertools.count()):
    content = f"Document {number}. {client.document(2_000)}"
    try:
        acknowledged.append((client.call("/api/documents", {"text": content, "strategy": "recursive"})["id"], content))
    except OSError as error:
        print(f"failed to store document {number}: {error}")
step.write_outputs(stored=len(acknowledged), lost=sum(not is_intact(*it) for it in acknowledged))
