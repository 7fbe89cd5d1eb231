"""Gives each user a browser context with a trace and a screenshot, and returns the numbers of journeys as outputs of the step."""

import json
import os
import re
from pathlib import Path

import pytest
from chunker_page import ChunkerPage, launch
from playwright.sync_api import sync_playwright


@pytest.fixture(scope="session")
def browser():
    with sync_playwright() as playwright:
        yield launch(playwright)


@pytest.fixture
def new_user(browser, request):
    contexts = []

    def create():
        contexts.append(browser.new_context(viewport={"width": 640, "height": 400}))
        contexts[-1].tracing.start(snapshots=True)
        return ChunkerPage(contexts[-1].new_page())

    yield create
    for number, context in enumerate(contexts, 1):
        path = Path(os.environ["SOAK_ARTIFACTS"], re.sub(r"\W+", "-", f"{request.node.name}-{number}"))
        context.pages[0].screenshot(path=f"{path}.png")
        context.tracing.stop(path=f"{path}.zip")
        context.close()


@pytest.fixture
def user(new_user):
    user = new_user()
    user.log_in()
    return user


def pytest_terminal_summary(terminalreporter):
    def names(*outcomes):
        return {report.nodeid for outcome in outcomes for report in terminalreporter.stats.get(outcome, [])}

    others = names("failed", "error", "skipped")
    passed = len(names("passed") - others)
    outputs = {"passed": passed, "journeys": passed + len(others)}
    Path("/dev/termination-log").write_text(json.dumps(outputs))
