"""Logs in, and keeps the WebSocket of the page open. Exits with 1 as soon as the WebSocket closes."""

import socket

from chunker_page import ChunkerPage, launch
from playwright.sync_api import sync_playwright

with sync_playwright() as playwright:
    user = ChunkerPage(launch(playwright).new_page())
    with user.page.expect_websocket() as opened:
        user.log_in()
    # The startup probe connects to this port.
    with socket.create_server(("", 8080)):
        opened.value.wait_for_event("close", timeout=0)
raise SystemExit("the WebSocket was closed")
