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

    def OffsetFetch(self, version: int) -> Body:
        body = self.maker.body("OffsetFetch", version)
        for group in body.get("groups", []):
            # Kafka looks for a member with the empty ID; Gracchus takes it for none.
            group["member_id"] = self.mostly(None, "nobody")
        return body

    def after_DescribeProducers(self, side: Side, body: Body, response: Body) -> None:
        for topic in response["topics"]:
            for partition in topic["partitions"]:
                partition["active_producers"].sort(key=lambda it: it["producer_id"])
                # The coordinator's partition depends on each broker's earlier episodes.
                if topic["name"].startswith("__"):
                    partition["active_producers"] = []

    def commit(self, version: int, group: str, member: str, key: Any) -> Body:
        """An OffsetCommit of the member whose epoch is noted under `key`, or sometimes of an admin client."""
        member, epoch = self.mostly((member, self.epoch(key)), ("", -1))
        return self.maker.body("OffsetCommit", version) | {
            "group_id": group,
            "member_id": member,
            "generation_id_or_member_epoch": epoch,
            "group_instance_id": None,
        }

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def some(self, items: list[T]) -> list[T]:
        return self.random.sample(items, min(len(items), self.random.choice([1, 1, 1, 2])))

    def partition(self) -> int:
        return self.mostly(self.random.randrange(2), 9, -1)

    def epoch(self, key: Any, is_exact: bool = False) -> Callable[[Side], int]:
        """The member epoch that was last received, or 0 to join. Sometimes too high, or as if the last response was lost."""
        offset, is_lost = (0, False) if is_exact else self.mostly((0, False), (0, True), (0, True), (1, False))
        return lambda side: (is_lost and self.state[side].get((key, "sent"))) or self.state[side].get(key, 0) + offset

    def note_epoch(self, side: Side, key: Any, body: Body, response: Body) -> None:
        state = self.state[side]
        was_current = response["member_epoch"] > 0 and body["member_epoch"] == state.get(key)
        state.update({key: max(response["member_epoch"], 0), (key, "sent"): was_current and body["member_epoch"]})


def wait_for(poll: Callable[[], T], is_done: Callable[[T], bool]) -> T:
    """The first result that is done, or the last one at the timeout: the comparison then reports it."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not is_done(result := poll()) and time.monotonic() < deadline:
        time.sleep(0.002)
    return result
