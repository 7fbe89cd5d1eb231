"""Requests to etcd, and members that run in the pod of a step."""

import base64
import json
import subprocess
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

import urllib3

from .step import NotYet, retry

_CLIENTS = 32
_HTTP = urllib3.PoolManager(maxsize=_CLIENTS, retries=False, timeout=30)


@dataclass(frozen=True)
class Member:
    """The client port of a member."""

    address: str

    def call(self, path: str, **request: object) -> Any:
        return json.loads(self._send("POST", f"/v3/{path}", json.dumps(request)))

    def status(self) -> Any:
        return self.call("maintenance/status")

    def metric(self, name: str) -> float:
        """Returns the sum of all series of a metric."""
        lines = self._send("GET", "/metrics").splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith((f"{name} ", f"{name}{{")))

    def write(self, prefix: str, writes: int, keys: int, size: int) -> None:
        """Overwrites some keys in turn, with concurrent clients."""
        value = encode("x" * size)
        with ThreadPoolExecutor(_CLIENTS) as clients:
            list(clients.map(lambda number: self.call("kv/put", key=encode(f"{prefix}{number % keys}"), value=value), range(writes)))

    def _send(self, method: str, path: str, body: str | None = None) -> str:
        try:
            response = _HTTP.request(method, f"http://{self.address}{path}", body=body)
        except urllib3.exceptions.HTTPError as error:
            raise NotYet(error) from error
        if response.status != 200:
            raise NotYet(f"{self.address}{path}: {response.data!r}")
        return str(response.data.decode())


CLUSTER = [Member(f"etcd3-{number}:2379") for number in range(3)]


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


@contextmanager
def running(name: str, directory: str, port: int, *options: str) -> Iterator[Member]:
    """Runs etcd with this client port. The next port is for the other members."""
    url = f"http://127.0.0.1:{port}"
    addresses = [f"--listen-client-urls={url}", f"--advertise-client-urls={url}", f"--listen-peer-urls=http://0.0.0.0:{port + 1}"]
    with subprocess.Popen(["etcd", f"--name={name}", f"--data-dir={directory}", "--log-level=fatal", *addresses, *options]) as process:
        try:
            yield Member(f"127.0.0.1:{port}")
        finally:
            process.kill()


@dataclass(frozen=True)
class CatchUp:
    """How a member got the data that the cluster had at its start."""

    seconds: float
    snapshots_received: float


@dataclass(frozen=True)
class Learner:
    """A member without a vote, which the cluster knows."""

    cluster: Member
    id: str
    name: str
    directory: str
    port: int
    options: list[str]

    @contextmanager
    def running(self) -> Iterator[CatchUp]:
        """Starts the member, and waits until it has caught up."""
        # The client port opens only after a request of the member through the leader, which can take seconds.
        metrics = Member(f"127.0.0.1:{self.port + 2}")
        revision, start = int(self.cluster.status()["header"]["revision"]), time.monotonic()
        with running(self.name, self.directory, self.port, f"--listen-metrics-urls=http://{metrics.address}", *self.options):
            retry(lambda: _expect_revision(metrics, revision), pause=0.02)
            yield CatchUp(round(time.monotonic() - start, 2), metrics.metric("etcd_network_snapshot_receive_success"))

    def remove(self) -> None:
        if any(it["ID"] == self.id for it in self.cluster.call("cluster/member/list")["members"]):
            self.cluster.call("cluster/member/remove", ID=self.id)


@contextmanager
def learner(cluster: Member, name: str, host: str, port: int) -> Iterator[Learner]:
    """Adds an empty member without starting it, and removes it at the end."""
    peer = f"http://{host}:{port + 1}"
    # etcd refuses changes while a member has been connected for less than 5 seconds.
    added = retry(lambda: cluster.call("cluster/member/add", peerURLs=[peer], isLearner=True))
    peers = ",".join(f"{member.get('name', name)}={member['peerURLs'][0]}" for member in added["members"])
    options = [f"--initial-advertise-peer-urls={peer}", f"--initial-cluster={peers}", "--initial-cluster-state=existing"]
    with tempfile.TemporaryDirectory() as directory:
        member = Learner(cluster, added["member"]["ID"], name, directory, port, options)
        try:
            yield member
        finally:
            retry(member.remove)


def _expect_revision(member: Member, revision: int) -> None:
    if (current := member.metric("etcd_debugging_mvcc_current_revision")) < revision:
        raise NotYet(f"the new member has revision {current} of {revision}")
