"""Actions of a user on the page of the service."""

import os
import re
from typing import Any

from playwright.sync_api import expect

URL = os.environ.get("SERVICE_URL", "http://chunker:8080")
expect.set_options(timeout=20_000)


def launch(playwright: Any) -> Any:
    return playwright.chromium.launch(executable_path="/usr/lib/chromium/chromium-headless-shell", args=["--disable-gpu"])


class ChunkerPage:
    def __init__(self, page: Any) -> None:
        self.page = page
        page.goto(URL)

    def click(self, button: str) -> None:
        self.page.get_by_role("button", name=button).click()

    def expect(self, role: str, pattern: str) -> None:
        expect(self.page.get_by_role(role)).to_contain_text(re.compile(pattern))

    def submit_password(self, password: str) -> None:
        self.page.get_by_label("Password").fill(password)
        self.click("Log in")

    def log_in(self) -> None:
        self.submit_password(os.environ["PASSWORD"])
        self.expect("status", "Logged in")

    def upload(self, name: str, content: bytes) -> None:
        self.page.get_by_label("Document").set_input_files({"name": name, "mimeType": "application/octet-stream", "buffer": content})

    def preview(self, strategy: str) -> None:
        self.page.get_by_label("Strategy").select_option(strategy)
        self.click("Preview")

    def stored_document(self) -> int:
        """Waits until the document is stored, and returns its ID."""
        self.expect("status", r"Stored \d+ chunks")
        return int(self.page.get_by_role("status").inner_text().split()[-1])
