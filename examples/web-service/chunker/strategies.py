"""The six ways to split a document."""

import re
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import TypedDict

SIZE = 500
"""Maximum number of characters of a chunk."""

_SHOWN_CHUNKS = 5
_WORD = re.compile(r"\w+")
_SENTENCE_END = re.compile(r"[.!?]\s")
_HEADING = re.compile(r"\n(?=#{1,6} )")


class Chunk(TypedDict):
    text: str
    words: int


class Preview(TypedDict):
    count: int
    chunks: list[Chunk]


def _split_after(pattern: re.Pattern[str], text: str) -> list[str]:
    """Splits after each match. A look-behind would do the same, but is tried at each character."""
    ends = [match.end() for match in pattern.finditer(text)]
    return [text[start:end] for start, end in zip([0, *ends], [*ends, len(text)], strict=True) if start < end]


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
    if 0 < len(text) <= size:
        return [text]
    if not separators:
        return _character(text, size)
    parts = _split_after(re.compile(re.escape(separators[0])), text)
    return _join((piece for part in parts for piece in _recursive(part, size, separators[1:])), size)


def _markdown(text: str) -> list[str]:
    return [chunk for section in _split_after(_HEADING, text) for chunk in _recursive(section)]


def _semantic(text: str) -> list[str]:
    """Starts a chunk at each sentence that shares no word with the previous one."""
    topics: list[list[str]] = []
    previous: set[str] = set()
    for sentence in _split_after(_SENTENCE_END, text):
        words = set(_WORD.findall(sentence.lower()))
        if words.isdisjoint(previous):
            topics.append([])
        topics[-1].extend(_recursive(sentence))
        previous = words
    return [chunk for topic in topics for chunk in _join(topic, SIZE)]


def _hierarchical(text: str) -> list[str]:
    return [child for parent in _recursive(text, 4 * SIZE) for child in _recursive(parent, SIZE // 2)]


def _hybrid(text: str) -> list[str]:
    return [chunk for section in _split_after(_HEADING, text) for chunk in _semantic(section)]


STRATEGIES: dict[str, Callable[[str], list[str]]] = {
    "character": _character,
    "recursive": _recursive,
    "markdown": _markdown,
    "semantic": _semantic,
    "hierarchical": _hierarchical,
    "hybrid": _hybrid,
}


@contextmanager
def _slowed(strategy: str, slowdown: float) -> Iterator[None]:
    start = time.thread_time()
    yield
    if strategy == "semantic":
        end = start + (time.thread_time() - start) * (1 + slowdown)
        while time.thread_time() < end:
            pass


def _describe(chunks: list[str]) -> list[Chunk]:
    return [{"text": chunk, "words": len(_WORD.findall(chunk))} for chunk in chunks]


def split(text: str, strategy: str, slowdown: float = 0) -> list[Chunk]:
    """Returns the chunks of a document. Together, they contain each character once. `slowdown` is the switch `slow`."""
    with _slowed(strategy, slowdown):
        return _describe(STRATEGIES[strategy](text))


def preview(text: str, strategy: str, slowdown: float = 0) -> Preview:
    """Returns the number of chunks, and the first ones."""
    with _slowed(strategy, slowdown):
        chunks = STRATEGIES[strategy](text)
        return {"count": len(chunks), "chunks": _describe(chunks[:_SHOWN_CHUNKS])}
