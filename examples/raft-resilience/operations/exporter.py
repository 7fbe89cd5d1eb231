"""Serves the term of each member from its status, and the number of its vote requests from its log."""

import http.client
import re
import ssl
import sys
import threading
import time
import urllib.request
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from .etcd import Member
from .step import NotYet

_ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
_VOTE_REQUEST = re.compile(rb"sent Msg(Pre)?Vote request")
_terms: dict[str, str] = {}
_votes = dict.fromkeys(sys.argv[1:], 0)


def poll_term(name: str) -> None:
    while True:
        try:
            _terms[name] = Member(f"{name}:2379").status()["raftTerm"]
        except NotYet:
            _terms.pop(name, None)
        time.sleep(2)


def count_votes(name: str) -> None:
    pod = f"https://kubernetes.default.svc/api/v1/namespaces/{(_ACCOUNT / 'namespace').read_text()}/pods/{name}"
    tls, latest = ssl.create_default_context(cafile=_ACCOUNT / "ca.crt"), b""
    while True:
        login = {"Authorization": f"Bearer {(_ACCOUNT / 'token').read_text()}"}
        request = urllib.request.Request(f"{pod}/log?container=etcd&follow=true&timestamps=true&sinceSeconds=60", headers=login)
        # The log ends with its container. The next request can repeat lines, which start with their time.
        with suppress(OSError, http.client.HTTPException), urllib.request.urlopen(request, context=tls) as log:
            for line in log:
                if _VOTE_REQUEST.search(line) and line > latest:
                    _votes[name], latest = _votes[name] + 1, line
        time.sleep(1)


class Metrics(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.send_header("Content-Type", "text/plain; version=0.0.4")
        self.end_headers()
        for metric, values in ("etcd_raft_term", _terms), ("etcd_raft_vote_requests_total", _votes):
            self.wfile.writelines(f'{metric}{{member="{name}"}} {value}\n'.encode() for name, value in list(values.items()))

    def log_request(self, code: int | str = "-", size: int | str = "-") -> None:
        """Keeps the scrapes out of the log."""


for member in sys.argv[1:]:
    for work in poll_term, count_votes:
        threading.Thread(target=work, args=[member], daemon=True).start()
ThreadingHTTPServer(("127.0.0.1", 9100), Metrics).serve_forever()
