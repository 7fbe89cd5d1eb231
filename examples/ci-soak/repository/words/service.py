"""HTTP service: /count?text=... counts words, and /status returns the resource usage."""

import json
import os
import shutil
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

from . import count


def status():
    """Returns the resource usage of this process."""
    _, resident, shared, *_ = map(int, Path("/proc/self/statm").read_text().split())
    return {
        # Shared pages belong to files, which the kernel loads and drops at any time.
        "memoryBytes": (resident - shared) * os.sysconf("SC_PAGE_SIZE"),
        "openFiles": len(os.listdir("/proc/self/fd")),
        "threads": len(os.listdir("/proc/self/task")),
        "freeDiskBytes": shutil.disk_usage(Path.home()).free,
    }


class Handler(BaseHTTPRequestHandler):
    timeout = 5

    def do_GET(self):
        url = urlsplit(self.path)
        if url.path == "/count":
            self.respond(count(" ".join(parse_qs(url.query).get("text", []))))
        elif url.path == "/status":
            self.respond(status())
        else:
            self.send_error(404)

    def respond(self, value):
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())


def listen(port):
    return HTTPServer(("", port), Handler)
