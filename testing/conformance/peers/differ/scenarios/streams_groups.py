"""Streams groups of one member each, whose internal topics exist already."""

from collections.abc import Callable, Iterator
from typing import Any

from .base import Body, Request, Scenario, Side

UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH = 25, 110
MEMBER = "member-0"
TASKS = ("active_tasks", "standby_tasks", "warmup_tasks")


class StreamsGroups(Scenario):
    WEIGHTS = {
        "StreamsGroupHeartbeat": 14,
        "StreamsGroupDescribe": 4,
        "StreamsGroupTopologyDescriptionUpdate": 0.5,
        "OffsetCommit": 2,
        "OffsetFetch": 1,
        "OffsetDelete": 0.5,
        "ListGroups": 1,
        "DeleteGroups": 0.5,
    }

    def cleanup(self) -> Iterator[Request]:
        for group in self.groups[:3]:
            yield "StreamsGroupHeartbeat", 0, {"group_id": group, "member_id": MEMBER, "member_epoch": -1}

    def topology(self, group: str, **changes: Any) -> Body:
        """Stateless, stateful, and with a missing source topic."""
        source, changelogs = [(0, []), (0, [{"name": self.topics[1]}]), (2, [])][self.groups.index(group)]
        subtopology = {"subtopology_id": "0", "source_topics": [self.topics[source]], "state_changelog_topics": changelogs}
        return {"epoch": 0, "subtopologies": [subtopology | changes]}

    def StreamsGroupHeartbeat(self, version: int) -> Body:
        group = self.random.choice(self.groups[:3])
        epoch, acknowledges = self.epoch(group), self.chance(0.7)

        def tasks(kind: str) -> Callable[[Side], Any]:
            return lambda side: (self.state[side].get((group, kind), []) if acknowledges else None) if epoch(side) else []

        body = {
            "group_id": group,
            "member_id": MEMBER,
            "member_epoch": epoch,
            "endpoint_information_epoch": lambda side: self.state[side].get((group, "endpoints"), -1),
            "rebalance_timeout_ms": lambda side: -1 if epoch(side) else 1_800_000,
            "topology": lambda side: None if epoch(side) else self.topology(group),
            "process_id": lambda side: None if epoch(side) else "process",
            "user_endpoint": {"host": "localhost", "port": 1} if group == self.groups[1] else None,
            **{kind: tasks(kind) for kind in TASKS},
        }
        if self.chance(0.25):
            join = {"member_epoch": 0, "rebalance_timeout_ms": 1_800_000, "process_id": "process", **{kind: [] for kind in TASKS}}
            topologies = [
                None,
                self.topology(group) | {"epoch": 1},
                self.topology(group, source_topics=["no such"]),
                self.topology(group, source_topics=["__consumer_offsets"]),
                self.topology(group, source_topic_regex=[".*"]),
                self.topology(group, state_changelog_topics=[{"name": self.topics[1], "partitions": 2}]),
            ]
            changes = [
                *({"member_epoch": it} for it in (-1, -1, -1, -2, -3)),
                *(join | {"topology": it} for it in topologies),
                {"group_id": ""},
                {"member_id": ""},
                {"member_id": "nobody", "member_epoch": 3},
                {"instance_id": ""},
                {"rack_id": ""},
                {"rack_id": "rack"},
                {"topology": self.topology(group)},
                {"standby_tasks": None},
                {"client_tags": [{"key": "zone", "value": "a"}]},
                {"shutdown_application": True},
            ]
            body |= self.random.choice(changes)
        return body

    def after_StreamsGroupHeartbeat(self, side: Side, body: Body, response: Body) -> None:
        group, state = body["group_id"], self.state[side]
        if body["member_id"] == MEMBER and response["error_code"] in (0, UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH):
            self.note_epoch(side, group, body, response)
        state.update({(group, kind): response[kind] for kind in TASKS if response[kind] is not None})
        if response["member_epoch"] > 0:
            # Omitting the tasks and repeating them mean the same.
            response.update({kind: state.get((group, kind)) for kind in TASKS})
        # The value is opaque to members.
        endpoint_epoch = response.pop("endpoint_information_epoch")
        if response["error_code"] == 0:
            state[group, "endpoints"] = endpoint_epoch

    def StreamsGroupDescribe(self, version: int) -> Body:
        return {
            "group_ids": self.some(self.groups * 3 + [""])[:1],
            "include_authorized_operations": self.chance(0.3),
            "include_topology_description": self.chance(0.3),
        }

    def StreamsGroupTopologyDescriptionUpdate(self, version: int) -> Body:
        return {"group_id": self.maker.group(), "member_id": self.mostly(MEMBER, "", "nobody"), "topology_epoch": self.mostly(0, 1)}

    def OffsetCommit(self, version: int) -> Body:
        group = self.random.choice(self.groups[:3])
        return self.commit(version, group, MEMBER, group)
