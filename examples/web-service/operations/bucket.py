"""Bucket for archives and backups."""

import io
import os

from minio import Minio

_NAME = "chunker"


def store(key: str, content: bytes) -> bytes:
    """Stores an object, and returns the content that the object store then has."""
    client = Minio(
        endpoint=os.environ["STORE_ADDRESS"],
        access_key=os.environ["STORE_ACCESS_KEY"],
        secret_key=os.environ["STORE_SECRET_KEY"],
        secure=False,
        region="us-east-1",
    )
    if not client.bucket_exists(bucket_name=_NAME):
        client.make_bucket(bucket_name=_NAME)
    client.put_object(bucket_name=_NAME, object_name=key, data=io.BytesIO(content), length=len(content))
    with client.get_object(bucket_name=_NAME, object_name=key) as response:
        return bytes(response.read())
