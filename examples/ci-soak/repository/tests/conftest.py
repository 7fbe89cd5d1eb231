from checks import write_counts


def pytest_runtest_makereport(item, call):
    if call.when == "call" and call.excinfo is None and getattr(item, "execution_count", 1) > 1:
        item.user_properties.append(("flaky", "true"))


def pytest_terminal_summary(terminalreporter):
    passed, failed, errors, retried = (
        {report.nodeid for report in terminalreporter.stats.get(outcome, [])}
        for outcome in ("passed", "failed", "error", "rerun")
    )
    write_counts(checked=len(passed | failed | errors), problems=len(failed | errors), flaky=len(passed & retried))
