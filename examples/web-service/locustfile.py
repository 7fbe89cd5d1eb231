"""Users of the service. DOCUMENT_SCALE scales the size of large documents."""

import json
import os
import random
import time

import websocket
from locust import FastHttpUser, between, task

STRATEGIES = ["character", "recursive", "markdown", "semantic", "hierarchical", "hybrid"]
SCALE = float(os.environ.get("DOCUMENT_SCALE", "1"))
PROGRESS_MESSAGES = 10
_SECTION = "# Rivers\n\n" + "A river flows to the sea. The sea is salty. Clouds bring rain.\n\n" * 12
_TEXT = _SECTION * (500_000 // len(_SECTION) + 1)


def job(shortest: float, longest: float) -> dict[str, str]:
    return {"text": _TEXT[: int(random.uniform(shortest, longest))], "strategy": random.choice(STRATEGIES)}


class User(FastHttpUser):  # type: ignore[misc]
    wait_time = between(1, 3)

    def on_start(self) -> None:
        form = {"Content-Type": "application/x-www-form-urlencoded"}
        response = self.client.post("/login", name="login", data={"password": os.environ["PASSWORD"]}, headers=form)
        self.token = response.json()["token"]

    def post(self, path: str, name: str, body: object) -> None:
        self.client.post(path, name=name, json=body, headers={"Authorization": f"Bearer {self.token}"})

    @task(3)  # type: ignore[untyped-decorator]
    def small_preview(self) -> None:
        self.post("/api/preview", "small-preview", job(500, 2_000))

    @task(2)  # type: ignore[untyped-decorator]
    def large_preview(self) -> None:
        self.post("/api/preview", "large-preview", job(100_000 * SCALE, 500_000 * SCALE))

    @task(1)  # type: ignore[untyped-decorator]
    def comparison(self) -> None:
        self.post("/api/compare", "comparison", {"text": _TEXT[:5_000], "strategies": random.sample(STRATEGIES, 3)})

    @task(1)  # type: ignore[untyped-decorator]
    def progress(self) -> None:
        """Reports two requests, so that a failed operation doesn't count as a dropped connection."""
        start = time.monotonic()
        try:
            error = self.follow_progress()
        except (OSError, websocket.WebSocketException) as drop:
            self.report("websocket", start, drop)
        else:
            self.report("websocket", start, None)
            self.report("apply", start, error)

    def follow_progress(self) -> Exception | None:
        """Stores a document, and returns the error that the service reports."""
        socket = websocket.create_connection(f"{self.host.replace('http', 'ws', 1)}/api/progress?token={self.token}", timeout=10)
        try:
            socket.send(json.dumps(job(5_000, 10_000)))
            for _ in range(PROGRESS_MESSAGES):
                if not (message := socket.recv()):
                    raise ConnectionResetError("the service closed the WebSocket")
                if error := json.loads(message).get("error"):
                    return RuntimeError(error)
            return None
        finally:
            socket.close()

    def report(self, name: str, start: float, error: Exception | None) -> None:
        milliseconds = (time.monotonic() - start) * 1000
        self.environment.events.request.fire(
            request_type="WS", name=name, response_time=milliseconds, response_length=0, exception=error
        )
