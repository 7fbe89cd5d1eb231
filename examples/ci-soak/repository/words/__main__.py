"""Command line of the word counter."""

import argparse
import json
import tempfile
from pathlib import Path

from . import count, service


def export(source, dry_run):
    """Writes the counts of a file to a JSON file next to it."""
    target = source.with_suffix(".json")
    with tempfile.TemporaryDirectory() as directory:
        draft = Path(directory, target.name)
        draft.write_text(json.dumps(count(source.read_text())))
        print(f"{target}: {draft.stat().st_size} bytes")
        if not dry_run:
            target.write_bytes(draft.read_bytes())


def serve(dry_run):
    """Serves requests. A dry run only opens a port."""
    with service.listen(0 if dry_run else 8080) as server:
        print(f"listening on port {server.server_port}")
        if not dry_run:
            server.serve_forever()


parser = argparse.ArgumentParser(prog="words")
parser.add_argument("--dry-run", action="store_true")
commands = parser.add_subparsers(dest="command", required=True)
commands.add_parser("serve")
commands.add_parser("export").add_argument("source", type=Path)
arguments = parser.parse_args()
if arguments.command == "serve":
    serve(arguments.dry_run)
else:
    export(arguments.source, arguments.dry_run)
