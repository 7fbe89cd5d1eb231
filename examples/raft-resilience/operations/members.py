"""Adds a fourth member to the cluster, and removes it again."""

import socket
import sys
import time

from . import etcd, step

_NAME = "guest"
_CLUSTER = etcd.CLUSTER[0]


def add_and_remove() -> None:
    with etcd.learner(_CLUSTER, _NAME, socket.gethostbyname(socket.gethostname()), 12379) as member, member.running() as joined:
        step.retry(lambda: _CLUSTER.call("cluster/member/promote", ID=member.id))
        voters = sum(not it.get("isLearner") for it in _CLUSTER.call("cluster/member/list", linearizable=True)["members"])
        if voters != len(etcd.CLUSTER) + 1:
            sys.exit(f"the cluster has {voters} voting members after the promotion")
        time.sleep(5)
        step.retry(member.remove)
    step.write_outputs(joinSeconds=joined.seconds, snapshotsReceived=joined.snapshots_received)


def remove() -> None:
    for member in _CLUSTER.call("cluster/member/list")["members"]:
        # A member has no name until it has started.
        if member.get("name", _NAME) == _NAME:
            _CLUSTER.call("cluster/member/remove", ID=member["ID"])


{"add-and-remove": add_and_remove, "remove": lambda: step.retry(remove)}[sys.argv[1]]()
