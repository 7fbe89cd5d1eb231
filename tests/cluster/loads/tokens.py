"""Stands in for an OAuth 2 server and its API. A token is the time at which it expires, 30 seconds after its creation."""

import base64
import json
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

LIFETIME = 30
CLIENT = "Basic " + base64.b64encode(b"soak:made-up-secret").decode()


class Handler(BaseHTTPRequestHandler):
    """Issues a token for each POST, and checks it for each GET."""

    def do_POST(self) -> None:
        form = self.rfile.read(int(self.headers["Content-Length"]))
        if self.headers["Authorization"] == CLIENT and form == b"grant_type=client_credentials":
            self.respond(200, {"access_token": str(int(time.time()) + LIFETIME), "expires_in": LIFETIME})
        else:
            self.respond(401, {"error": "invalid_client"})

    def do_GET(self) -> None:
        expiry = int(self.headers["Authorization"].removeprefix("Bearer "))
        self.respond(200 if time.time() < expiry else 401, {})

    def respond(self, status: int, body: dict[str, object]) -> None:
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


ThreadingHTTPServer(("", 8080), Handler).serve_forever()
