"""Webhook that takes the place of a chat on the local cluster. Prints each message as one line of JSON."""

from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        print(self.rfile.read(int(self.headers["Content-Length"])).decode(), flush=True)
        self.send_response_only(204)
        self.end_headers()


ThreadingHTTPServer(("", 8080), Handler).serve_forever()
