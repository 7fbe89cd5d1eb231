"""Measures how long a member takes to get the same data from the log, and from a snapshot."""

import sys
import tempfile

from . import etcd, step

_WRITES = 20_000
_KEYS = 1_000
_OPTIONS = [
    "--initial-advertise-peer-urls=http://127.0.0.1:2380",
    "--initial-cluster=founder=http://127.0.0.1:2380",
    # The leader keeps all entries of its log.
    f"--snapshot-count={10 * _WRITES}",
    f"--snapshot-catchup-entries={10 * _WRITES}",
]

with tempfile.TemporaryDirectory() as directory, etcd.running("founder", directory, 2379, *_OPTIONS) as founder:
    step.retry(lambda: founder.write("/join/", writes=1, keys=1, size=1))
    # An empty member always gets a snapshot. So this one joins before the writes, and misses them.
    with etcd.learner(founder, "absent", "127.0.0.1", 3379) as absent:
        with absent.running():
            step.retry(etcd.Member("127.0.0.1:3379").status)
        founder.write("/join/", _WRITES, _KEYS, size=256)
        with absent.running() as replay:
            pass
    with etcd.learner(founder, "empty", "127.0.0.1", 4379) as empty, empty.running() as snapshot:
        pass
if replay.snapshots_received or not snapshot.snapshots_received:
    sys.exit(f"only the second member must receive a snapshot, but the results are {replay} and {snapshot}")
step.write_outputs(replaySeconds=replay.seconds, snapshotSeconds=snapshot.seconds, speedup=round(replay.seconds / snapshot.seconds, 1))
