import pytest

PARAGRAPH = "A river flows to the sea. The sea is salty. Clouds bring rain.\n\n"
TEXT = (PARAGRAPH * 20).encode()


def finish(user, strategy):
    user.preview(strategy)
    user.expect("status", r"Preview of [1-9]\d* chunks")
    user.expect("list", "A river flows")
    user.click("Apply")
    user.stored_document()


@pytest.mark.parametrize("strategy", ["character", "recursive", "markdown", "semantic", "hierarchical", "hybrid"])
def test_markdown_is_stored_with_strategy(user, strategy):
    user.upload("rivers.md", f"# Rivers\n\n{PARAGRAPH * 12}".encode() * 10)
    finish(user, strategy)


@pytest.mark.parametrize("paragraphs", [1, 2000])
def test_text_of_any_size_is_stored(user, paragraphs):
    user.upload("rivers.txt", (PARAGRAPH * paragraphs).encode())
    finish(user, "recursive")


def test_pdf_is_stored(browser, user):
    source = browser.new_page()
    source.set_content(f"<p style='font-variant-ligatures: none'>{PARAGRAPH * 20}")
    user.upload("rivers.pdf", source.pdf())
    source.close()
    finish(user, "semantic")


def test_empty_document_is_rejected(user):
    user.upload("empty.txt", b"")
    user.expect("alert", "the document is empty")


def test_wrong_password_is_rejected(new_user):
    user = new_user()
    user.submit_password("wrong")
    user.expect("alert", "the password is wrong")


def test_retry_succeeds_after_being_offline(user):
    user.upload("rivers.txt", TEXT)
    user.expect("status", "Uploaded")
    user.page.context.set_offline(True)
    user.preview("character")
    user.expect("alert", "unreachable")
    user.page.context.set_offline(False)
    user.click("Retry")
    user.expect("status", "Preview of 3 chunks")


def test_concurrent_users_get_separate_documents(new_user):
    users = [new_user() for _ in range(3)]
    for user in users:
        user.log_in()
        user.upload("rivers.txt", TEXT)
    for user in users:
        user.click("Apply")
    assert len({user.stored_document() for user in users}) == 3
