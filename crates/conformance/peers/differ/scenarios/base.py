"""What the scenarios share."""

import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

T = TypeVar("T")
Body = dict[str, Any]
Request = tuple[str, int, Body]
# differ.py's Maker and Side.
Maker = Any
Side = Any

TIMEOUT_SECONDS = 30


class Scenario:
    """The requests of one episode.

    A method with the name of an API returns its body; other bodies are generated from the schema. A value that differs
    between the brokers, such as a producer ID, is a function of the side. It must not use the random generator.
    """

    # How often each API is sent.
    WEIGHTS: dict[str, float] = {}

    def __init__(self, maker: Maker) -> None:
        self.maker, self.random, self.mostly = maker, maker.r, maker.mostly
        self.topics, self.groups = maker.topics, maker.groups
        # What each side's responses have told its client.
        self.state: dict[Side, dict[Any, Any]] = defaultdict(dict)

    def body(self, api: str, version: int) -> Body:
        self.maker.api = api
        method = getattr(self, api, None)
        return method(version) if method else self.maker.body(api, version)

    def setup(self) -> Iterator[Request]:
        return iter(())

    def cleanup(self) -> Iterator[Request]:
        return iter(())

    def exchange(self, side: Side, api: str, version: int, body: Body) -> Any:
        """Sends a request, waits for its effects, and returns the response without what a broker may choose."""
        response = self.call(side, api, version, body)
        method = getattr(self, f"after_{api}", None)
        if method and isinstance(response, dict):
            method(side, body, response)
        return response

    def call(self, side: Side, api: str, version: int, body: Body) -> Any:
        return side.call(api, version, body)

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def some(self, items: list[T]) -> list[T]:
        return self.random.sample(items, min(len(items), self.random.choice([1, 1, 1, 2])))

    def partition(self) -> int:
        return self.mostly(self.random.randrange(2), 9, -1)

    def epoch(self, key: Any) -> Callable[[Side], int]:
        """The member epoch that was last received: 0, which joins, without one. Sometimes a wrong one."""
        offset = self.mostly(0, 0, 0, -1, 1)
        return lambda side: max(self.state[side].get(key, 0) + offset, 0)


def wait_for(poll: Callable[[], T], is_done: Callable[[T], bool]) -> T:
    """The first result that is done, or the last one at the timeout: the comparison then reports it."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not is_done(result := poll()) and time.monotonic() < deadline:
        time.sleep(0.002)
    return result
