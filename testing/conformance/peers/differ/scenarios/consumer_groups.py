"""Consumer groups of KIP-848: one with a dynamic member, one with a static member, and one with two members."""

from collections.abc import Iterator

from .base import Body, Request, Scenario, Side

UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH = 25, 110
MEMBERS = ["member-0", "member-1"]


class ConsumerGroups(Scenario):
    WEIGHTS = {
        "ConsumerGroupHeartbeat": 16,
        "ConsumerGroupDescribe": 4,
        "OffsetCommit": 3,
        "OffsetFetch": 2,
        "OffsetDelete": 1,
        "ListGroups": 1,
        "DescribeGroups": 0.5,
        "DeleteGroups": 0.5,
        "CreatePartitions": 0.3,
        "CreateTopics": 0.3,
        "DeleteTopics": 0.2,
    }

    def member(self) -> tuple[str, str]:
        group = self.random.choice(self.groups[:3])
        return group, self.random.choice(MEMBERS) if group == self.groups[2] else MEMBERS[0]

    def cleanup(self) -> Iterator[Request]:
        for group in self.groups[:3]:
            for member in MEMBERS:
                instance = "static" if group == self.groups[1] else None
                yield "ConsumerGroupHeartbeat", 1, {"group_id": group, "member_id": member, "instance_id": instance, "member_epoch": -1}

    def ConsumerGroupHeartbeat(self, version: int) -> Body:
        key = group, member = self.member()
        # Kafka does not let a static member rejoin once it is fenced.
        is_static = group == self.groups[1]
        epoch, subscription = self.epoch(key, is_exact=is_static), self.some(self.topics)
        resubscribes, acknowledges = self.chance(0.15), self.chance(0.7)
        body = {
            "group_id": group,
            "member_id": member,
            "member_epoch": epoch,
            "instance_id": "static" if is_static else None,
            "rack_id": self.mostly(None, None, "rack"),
            "rebalance_timeout_ms": lambda side: -1 if epoch(side) else 1_800_000,
            "subscribed_topic_names": lambda side: subscription if resubscribes or not epoch(side) else None,
            # How `uniform` splits partitions between members is up to each broker.
            "server_assignor": [None, "uniform", "range"][self.groups.index(group)],
            "topic_partitions": lambda side: (self.state[side].get((key, "assignment")) if acknowledges else None) if epoch(side) else [],
        }
        if self.chance(0.2):
            changes = [
                *({"member_epoch": it} for it in (-1, -1, -2, -3, -2 if is_static else 0)),
                {"group_id": ""},
                {"member_id": "nobody", "member_epoch": 3},
                {"instance_id": ""},
                {"instance_id": "other", "member_epoch": 1},
                {"rack_id": ""},
                {"server_assignor": "nonsense"},
                {"subscribed_topic_names": []},
                {"subscribed_topic_names": None},
                # Kafka resolves a valid expression in the background.
                {"subscribed_topic_regex": "("},
                {"rebalance_timeout_ms": -1},
                {"topic_partitions": None},
            ]
            body |= self.random.choice(changes)
        return body

    def after_ConsumerGroupHeartbeat(self, side: Side, body: Body, response: Body) -> None:
        key, state = (body["group_id"], body["member_id"]), self.state[side]
        if response["error_code"] in (0, UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH) and body["instance_id"] != "other":
            self.note_epoch(side, key, body, response)
        if response["assignment"]:
            state[key, "assignment"] = response["assignment"]["topic_partitions"]
        elif response["member_epoch"] > 0:
            # Omitting an assignment and repeating it mean the same.
            response["assignment"] = {"topic_partitions": state.get((key, "assignment"))}

    def ConsumerGroupDescribe(self, version: int) -> Body:
        return {"group_ids": self.some(self.groups * 3 + [""])[:1], "include_authorized_operations": self.chance(0.3)}

    def OffsetCommit(self, version: int) -> Body:
        key = group, member = self.member()
        return self.commit(version, group, member, key)

    def OffsetFetch(self, version: int) -> Body:
        body = super().OffsetFetch(version)
        if version >= 9 and self.chance(0.6):
            key = group, member = self.member()
            body["groups"] = [body["groups"][0] | {"group_id": group, "member_id": member, "member_epoch": self.epoch(key)}]
        return body
