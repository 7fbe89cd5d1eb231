import pytest
from chunker.strategies import SIZE, STRATEGIES, preview, split

DOCUMENTS = ["a", "x" * 1700, "# One\n\nCats sleep. Cats purr.\n\n## Two\n\n" + "Rivers flow downhill. " * 200]


@pytest.mark.parametrize("strategy", STRATEGIES)
@pytest.mark.parametrize("text", DOCUMENTS, ids=["tiny", "one-word", "sections"])
def test_chunks_fit_and_contain_whole_document(strategy, text):
    chunks = [chunk["text"] for chunk in split(text, strategy)]
    assert "".join(chunks) == text
    assert all(0 < len(chunk) <= SIZE for chunk in chunks)


def test_markdown_starts_chunk_at_heading():
    assert [chunk["text"] for chunk in split("# A\none\n## B\ntwo", "markdown")] == ["# A\none\n", "## B\ntwo"]


def test_semantic_starts_chunk_at_new_topic():
    assert split("Cats sleep. Cats purr. Rivers flow.", "semantic") == [
        {"text": "Cats sleep. Cats purr. ", "words": 4},
        {"text": "Rivers flow.", "words": 2},
    ]


@pytest.mark.parametrize("strategy", STRATEGIES)
def test_preview_has_first_chunks_and_counts_all(strategy):
    text = "# Rivers\n\nA river flows. Clouds bring rain.\n" * 100
    chunks = split(text, strategy)
    assert preview(text, strategy) == {"count": len(chunks), "chunks": chunks[:5]}
