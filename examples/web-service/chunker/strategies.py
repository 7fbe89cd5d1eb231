"""The six ways to split a document."""

import re
import time
from collections.abc import Callable, Iterable
from typing import TypedDict

SIZE = 500
"""Maximum number of characters of a chunk."""

_WORD = re.compile(r"\w+")
_SENTENCE_END = re.compile(r"(?<=[.!?]\s)")
_HEADING = re.compile(r"^(?=#{1,6} )", re.MULTILINE)


class Chunk(TypedDict):
    text: str
    words: int


def _join(parts: Iterable[str], size: int) -> list[str]:
    """Joins neighboring parts while they fit into a chunk."""
    chunks: list[str] = []
    for part in parts:
        if chunks and len(chunks[-1]) + len(part) <= size:
            chunks[-1] += part
        else:
            chunks.append(part)
    return chunks


def _character(text: str, size: int = SIZE) -> list[str]:
    return [text[start : start + size] for start in range(0, len(text), size)]


def _recursive(text: str, size: int = SIZE, separators: tuple[str, ...] = ("\n\n", "\n", ". ", " ")) -> list[str]:
    if len(text) <= size or not separators:
        return _character(text, size)
    parts = re.split(f"(?<={re.escape(separators[0])})", text)
    return _join((piece for part in parts for piece in _recursive(part, size, separators[1:])), size)


def _markdown(text: str) -> list[str]:
    return [chunk for section in _HEADING.split(text) for chunk in _recursive(section)]


def _semantic(text: str) -> list[str]:
    """Starts a chunk at each sentence that shares no word with the previous one."""
    topics: list[list[str]] = []
    previous: set[str] = set()
    for sentence in _SENTENCE_END.split(text):
        words = set(_WORD.findall(sentence.lower()))
        if not words & previous:
            topics.append([])
        topics[-1].extend(_recursive(sentence))
        previous = words
    return [chunk for topic in topics for chunk in _join(topic, SIZE)]


def _hierarchical(text: str) -> list[str]:
    return [child for parent in _recursive(text, 4 * SIZE) for child in _recursive(parent, SIZE // 2)]


def _hybrid(text: str) -> list[str]:
    return [chunk for section in _HEADING.split(text) for chunk in _semantic(section)]


STRATEGIES: dict[str, Callable[[str], list[str]]] = {
    "character": _character,
    "recursive": _recursive,
    "markdown": _markdown,
    "semantic": _semantic,
    "hierarchical": _hierarchical,
    "hybrid": _hybrid,
}


def split(text: str, strategy: str, slowdown: float = 0) -> list[Chunk]:
    """Returns the chunks of a document. Together, they contain each character once. `slowdown` is the switch `slow`."""
    start = time.thread_time()
    chunks: list[Chunk] = [{"text": chunk, "words": len(_WORD.findall(chunk))} for chunk in STRATEGIES[strategy](text)]
    if strategy == "semantic":
        end = start + (time.thread_time() - start) * (1 + slowdown)
        while time.thread_time() < end:
            pass
    return chunks
