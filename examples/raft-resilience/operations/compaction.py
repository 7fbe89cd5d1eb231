"""Fills the database with old versions, and measures how much space their deletion frees."""

import sys
from functools import partial

from . import etcd, step

_PREFIX = "/versions/"


def grow() -> None:
    etcd.CLUSTER[0].write(_PREFIX, writes=1_000, keys=20, size=64_000)


def shrink() -> None:
    first, before = etcd.CLUSTER[0], size()
    revision = first.status()["header"]["revision"]
    first.call("kv/compaction", revision=revision, physical=True)
    # A member doesn't respond while it is defragmented, so the members take turns.
    for member in etcd.CLUSTER:
        step.retry(partial(defragment, member, int(revision)))
    after = size()
    first.call("kv/deleterange", key=etcd.encode(_PREFIX), range_end=etcd.encode(_PREFIX[:-1] + "0"))
    step.write_outputs(beforeBytes=before, afterBytes=after, savedPercent=round(100 * (1 - after / before), 1))


def defragment(member: etcd.Member, revision: int) -> None:
    if member.metric("etcd_debugging_mvcc_compact_revision") < revision:
        raise step.NotYet(f"{member.address} has not compacted its history")
    member.call("maintenance/defragment")


def size() -> int:
    return sum(int(member.status()["dbSize"]) for member in etcd.CLUSTER)


{"grow": grow, "shrink": shrink}[sys.argv[1]]()
