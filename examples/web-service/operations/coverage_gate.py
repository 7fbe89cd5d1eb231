"""Runs the tests of the service, stores HTML reports as artifacts, and returns the line coverage."""

import os

import coverage
import pytest

from . import step

artifacts = os.environ["SOAK_ARTIFACTS"]
measurement = coverage.Coverage(source=["chunker"], data_file=None)
with measurement.collect():
    code = pytest.main(["tests", "-p", "no:cacheprovider", f"--html={artifacts}/tests.html", "--self-contained-html"])
step.write_outputs(coveragePercent=round(measurement.html_report(directory=f"{artifacts}/coverage"), 1))
raise SystemExit(code)
