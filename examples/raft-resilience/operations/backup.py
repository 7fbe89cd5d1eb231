"""Stores snapshots in an object store, and restores the newest one."""

import hashlib
import json
import os
import subprocess
import sys
import tempfile
from datetime import UTC, datetime
from pathlib import Path
from urllib.parse import urlsplit

from minio import Minio

from . import etcd, step

_BUCKET = "snapshots"
_KEPT = 3
_FILE = Path("/tmp/snapshot.db")
_URL = urlsplit(os.environ["STORE_URL"])
_STORE = Minio(
    endpoint=_URL.netloc,
    access_key=os.environ["ROOT_ACCESS_KEY"],
    secret_key=os.environ["ROOT_SECRET_KEY"],
    secure=_URL.scheme == "https",
    region=os.environ.get("STORE_REGION", "us-east-1"),
)


def save() -> None:
    # After a linearizable read, the member has all acknowledged writes.
    etcd.CLUSTER[0].call("kv/range", key=etcd.encode("/"))
    subprocess.run(["etcdctl", f"--endpoints={etcd.CLUSTER[0].address}", "snapshot", "save", _FILE], check=True)
    name, digest = f"{datetime.now(UTC):%Y%m%dT%H%M%SZ}.db", file_digest()
    if not _STORE.bucket_exists(bucket_name=_BUCKET):
        _STORE.make_bucket(bucket_name=_BUCKET)
    _STORE.fput_object(bucket_name=_BUCKET, object_name=name, file_path=str(_FILE), metadata={"sha256": digest})
    # An older snapshot is deleted only after the new one was read back.
    download(name)
    for old in snapshots()[:-_KEPT]:
        _STORE.remove_object(bucket_name=_BUCKET, object_name=old)
    step.write_outputs(digest=digest, snapshotBytes=_FILE.stat().st_size, snapshots=len(snapshots()))


def restore() -> None:
    digest = download(snapshots()[-1])
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run(["etcdutl", "snapshot", "restore", _FILE, f"--data-dir={directory}"], check=True)
        with etcd.running("default", directory, 2379) as member:
            verified = subprocess.check_output(["etcd-ledger", "verify", f"--endpoints={member.address}", *sys.argv[2:]])
    step.write_outputs(digest=digest, **json.loads(verified))


def download(name: str) -> str:
    """Downloads a snapshot, and returns its digest if that is the one that was stored with it."""
    stored = _STORE.fget_object(bucket_name=_BUCKET, object_name=name, file_path=str(_FILE))
    expected, digest = stored.metadata["x-amz-meta-sha256"], file_digest()
    if digest != expected:
        sys.exit(f"the snapshot {name} has the digest {digest} instead of {expected}")
    return digest


def snapshots() -> list[str]:
    return sorted(it.object_name for it in _STORE.list_objects(bucket_name=_BUCKET))


def file_digest() -> str:
    with _FILE.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


{"save": save, "restore": restore}[sys.argv[1]]()
