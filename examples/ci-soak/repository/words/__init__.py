"""Counts the words of a text."""

import re
from collections import Counter


def count(text):
    """Returns how often each word occurs, ignoring case."""
    return Counter(re.findall(r"\w+", text.lower()))
