"""Switches that plant defects."""

import random
from urllib.parse import parse_qsl

DESCRIPTIONS = {
    "leak": "bytes that each pod leaks per second",
    "slow": "share by which the strategy semantic is slower",
    "errors": "share of the operations that fail",
    "drops": "share of the WebSockets that are dropped",
    "skew": "share of the documents whose chunks all go into the first partition",
    "delay": "seconds that each operation waits",
    "slots": "number of operations that can wait for the delay at the same time, which a pod reads at its start",
    "pool": "share of the memory pool that is reserved",
}


def parse(query: str) -> dict[str, float]:
    """Returns the switches in a string such as `errors=0.2&leak=1000`."""
    settings = {name: float(value) for name, value in parse_qsl(query, strict_parsing=True)}
    for name, value in settings.items():
        if name not in DESCRIPTIONS or not 0 <= value <= 1e7:
            raise ValueError(f"{name}: must be one of {', '.join(DESCRIPTIONS)}, with a value from 0 to 10,000,000")
    return settings


class Switches:
    """Switches of this version, and those that all pods of the track share."""

    def __init__(self, built_in: str) -> None:
        self._built_in = parse(built_in)
        self.shared: dict[str, float] = {}
        self._leaked: list[bytes] = []

    def __getitem__(self, name: str) -> float:
        return self.shared.get(name, self._built_in.get(name, 0))

    def applies(self, name: str) -> bool:
        """Returns true in the share of the calls that the switch sets."""
        return random.random() < self[name]

    def leak(self) -> None:
        """Leaks the memory of one second, or frees all of it if the switch is off."""
        if self["leak"]:
            self._leaked.append(b"x" * int(self["leak"]))
        else:
            self._leaked.clear()


def exhaust_memory() -> None:
    """Uses 1 GiB of memory. The pods have a lower limit, so the kernel kills the process."""
    blocks = [b"x" * 2**24 for _ in range(64)]
    blocks.clear()
