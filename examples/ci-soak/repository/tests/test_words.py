import json
import os
import threading
from urllib.request import urlopen

import pytest

from words import count, service


@pytest.mark.parametrize("text, expected", [("", {}), ("Go, go!", {"go": 2}), ("café", {"café": 1})])
def test_case_and_punctuation_are_ignored(text, expected):
    assert count(text) == expected


def test_numbers_are_words():
    number = os.environ.get("ITERATION", "0")
    assert count(f"build {number}") == {"build": 1, number: 1}


def test_service_counts_words():
    with service.listen(0) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        with urlopen(f"http://127.0.0.1:{server.server_port}/count?text=a+b+a") as response:
            assert json.load(response) == {"a": 2, "b": 1}
