"""Checks of this repository other than its tests. Each check yields, for each subject, a problem or None."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path


def run_module(*arguments):
    print("+", sys.executable, "-m", *arguments)
    code = subprocess.call([sys.executable, "-m", *arguments])
    return f"{' '.join(arguments)} exited with code {code}" if code else None


def linters():
    yield run_module("pyflakes", ".")
    yield run_module("pycodestyle", "--max-line-length=120", ".")


def dry_runs():
    yield run_module("words", "--dry-run", "serve")
    yield run_module("words", "--dry-run", "export", "requirements.lock")


def dashboards():
    from words.service import status

    for panel in json.loads(Path("dashboard.json").read_text())["panels"]:
        yield None if panel["field"] in status() else f"panel {panel['title']} shows the unknown field {panel['field']}"


def secrets():
    credential = re.compile(rb"AKIA[0-9A-Z]{16}|ghp_\w{36}|-----BEGIN [A-Z ]*PRIVATE KEY")
    for path in filter(Path.is_file, Path().rglob("*")):
        yield f"{path} contains a credential" if credential.search(path.read_bytes()) else None


def write_counts(**counts):
    Path(os.environ.get("COUNTS_FILE", os.devnull)).write_text(json.dumps(counts))


if __name__ == "__main__":
    check = {"linters": linters, "dry-runs": dry_runs, "dashboards": dashboards, "secrets": secrets}[sys.argv[1]]
    results = list(check())
    problems = [f"error: {problem}" for problem in results if problem]
    write_counts(checked=len(results), problems=len(problems))
    sys.exit("\n".join(problems) or 0)
