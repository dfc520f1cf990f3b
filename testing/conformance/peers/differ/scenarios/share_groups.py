"""Share groups of one member each. A share session reads one partition, since Kafka rotates the order of several."""

import time
from collections.abc import Iterator
from typing import Any

import raw

from .base import Body, Request, Scenario, Side, wait_for

UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH, SESSION_NOT_FOUND, INVALID_SESSION_EPOCH = 25, 110, 122, 123
GROUP_RESOURCE = 32
MEMBER = "member-0"
ACCEPT, RELEASE, REJECT, RENEW = 1, 2, 3, 4
RELEASE_SECONDS = 0.5


class ShareGroups(Scenario):
    WEIGHTS = {
        "ShareGroupHeartbeat": 5,
        "ShareGroupDescribe": 2,
        "ShareFetch": 8,
        "ShareAcknowledge": 5,
        "DescribeShareGroupOffsets": 3,
        "AlterShareGroupOffsets": 1,
        "DeleteShareGroupOffsets": 0.7,
        "Produce": 5,
        "ListGroups": 0.5,
        "OffsetFetch": 0.3,
    }

    def setup(self) -> Iterator[Request]:
        # Near a higher limit, each broker has its own way to deliver fewer records at a time.
        configs = [{"name": "share.delivery.count.limit", "value": "2"}]
        resources = [{"resource_type": GROUP_RESOURCE, "resource_name": it, "configs": configs} for it in self.groups]
        yield "AlterConfigs", 2, {"resources": resources}
        topics = [{"topic_name": self.topics[0], "partitions": [{"partition_index": 0, "start_offset": 0}]}]
        for group in self.groups[:3]:
            yield "AlterShareGroupOffsets", 0, {"group_id": group, "topics": topics}
        body = {"group_id": self.groups[0], "member_id": MEMBER, "subscribed_topic_names": self.topics[:1]}
        yield "ShareGroupHeartbeat", 1, body

    def cleanup(self) -> Iterator[Request]:
        yield "ShareAcknowledge", 1, {"group_id": self.groups[0], "member_id": MEMBER, "share_session_epoch": -1}
        for group in self.groups[:3]:
            yield "ShareGroupHeartbeat", 1, {"group_id": group, "member_id": MEMBER, "member_epoch": -1}

    def ShareGroupHeartbeat(self, version: int) -> Body:
        group = self.random.choice(self.groups[:3])
        subscription, resubscribes = self.some(self.topics), self.chance(0.2)
        body = {
            "group_id": group,
            "member_id": MEMBER,
            "member_epoch": lambda side: self.state[side].get(group, 0),
            "rack_id": self.mostly(None, "rack"),
            "subscribed_topic_names": lambda side: subscription if resubscribes or not self.state[side].get(group) else None,
        }
        if self.chance(0.35):
            changes = [
                *({"member_epoch": it} for it in (-1, -1, -1, -1, -2, 0, 1000)),
                {"group_id": ""},
                {"member_id": ""},
                {"member_id": "nobody", "member_epoch": 3},
                {"rack_id": ""},
                {"subscribed_topic_names": []},
            ]
            body |= self.random.choice(changes)
        return body

    def after_ShareGroupHeartbeat(self, side: Side, body: Body, response: Body) -> None:
        """Partitions are assigned once their state is initialized: the epochs depend on timing, the result does not."""
        group, state = body["group_id"], self.state[side]
        if response["error_code"] or response["member_epoch"] < 0:
            if body["member_id"] == MEMBER and response["error_code"] in (0, UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH):
                state[group] = 0
            return
        if body["subscribed_topic_names"] is not None:
            state[group, "subscription"] = body["subscribed_topic_names"]
        expected = {side.ids[it].hex(): [0, 1] for it in state[group, "subscription"] if it in self.topics[:2]}
        pending = [response]

        def heartbeat() -> Any:
            request = {"group_id": group, "member_id": MEMBER, "member_epoch": state.get(group), "subscribed_topic_names": None}
            latest = pending.pop() if pending else side.call("ShareGroupHeartbeat", 1, request)
            state[group] = latest["member_epoch"]
            if latest["assignment"]:
                assigned = latest["assignment"]["topic_partitions"]
                state[group, "assignment"] = {it["topic_id"]: sorted(it["partitions"]) for it in assigned}
            return state.get((group, "assignment"))

        is_complete = wait_for(heartbeat, lambda assignment: assignment == expected) == expected
        response.update(member_epoch=min(response["member_epoch"], 1), assignment=is_complete)

    def ShareGroupDescribe(self, version: int) -> Body:
        return {"group_ids": self.some(self.groups * 3 + [""])[:1], "include_authorized_operations": self.chance(0.3)}

    def after_ShareGroupDescribe(self, side: Side, body: Body, response: Body) -> None:
        for group in response["groups"]:
            epoch = group.pop("group_epoch")
            group["assignment_epoch"] -= epoch
            for member in group["members"]:
                member["member_epoch"] -= epoch

    def Produce(self, version: int) -> Body:
        records = raw.batch([(None, b"v")] * self.random.choice([1, 2, 5]), timestamp=self.maker.NOW)
        topic = {"name": self.topics[0], "topic_id": self.maker.topic_id(self.topics[0])}
        return {"acks": -1, "timeout_ms": 30_000, "topic_data": [topic | {"partition_data": [{"index": 0, "records": records}]}]}

    def session(self, version: int, acknowledges: bool) -> Body:
        """Acknowledges the first records that the member holds."""
        count, shift = self.random.choice([1, 1, 2, 3]), self.mostly(0, 0, -1, 1000)
        # Whether a fetch returns the records that it releases is up to each broker.
        kinds = [ACCEPT, ACCEPT, REJECT] + [RELEASE] * 2 * (self.maker.api == "ShareAcknowledge")
        types = self.mostly([self.random.choice(kinds)], self.random.choices(kinds, k=count), [], [9], [RENEW])
        forced_epoch = self.mostly(None, None, None, 0, -1, 1000)

        def topics(side: Side) -> list[Body]:
            held = sorted(self.state[side].get("held", ()))
            first = held[0] + shift if held else 0
            batches = [{"first_offset": first, "last_offset": first + count - 1, "acknowledge_types": types}]
            partition = {"partition_index": 0, "acknowledgement_batches": batches if acknowledges and held else []}
            return [{"topic_id": self.maker.topic_id(self.topics[0]), "partitions": [partition]}]

        return {
            "group_id": self.groups[0] if self.chance(0.97) else None,
            "member_id": MEMBER if self.chance(0.97) else self.random.choice([None, ""]),
            "share_session_epoch": lambda side: self.state[side].get("session", 0) if forced_epoch is None else forced_epoch,
            "is_renew_ack": version >= 2 and types == [RENEW] and self.chance(0.8),
            "topics": topics,
        }

    def ShareFetch(self, version: int) -> Body:
        body = self.session(version, acknowledges=self.chance(0.3))
        if body["is_renew_ack"]:
            return body | {"max_bytes": 0}
        # Long enough for Kafka to load the share partition.
        limits = {"max_wait_ms": 200, "min_bytes": 1, "max_bytes": 1_000_000, "batch_size": 500}
        # Only the record-limit mode says how far a broker may exceed the limit.
        if version >= 2 and self.chance(0.6):
            return body | limits | {"share_acquire_mode": 1, "max_records": self.random.choice([1, 3, 500])}
        return body | limits | {"max_records": 500}

    def ShareAcknowledge(self, version: int) -> Body:
        return self.session(version, acknowledges=True)

    def after_ShareAcknowledge(self, side: Side, body: Body, response: Body) -> None:
        state, epoch = self.state[side], body["share_session_epoch"]
        if epoch == -1 and state.get("held") and side.is_reference:
            # Kafka responds before it has released the records of a closed session, and no request shows when it has.
            time.sleep(RELEASE_SECONDS)
        if response["error_code"] in (SESSION_NOT_FOUND, INVALID_SESSION_EPOCH) or epoch == -1:
            state.update(session=0, held=set())
        elif response["error_code"] == 0:
            state["session"] = epoch + 1
        held = state.setdefault("held", set())
        batches = body["topics"][0]["partitions"][0]["acknowledgement_batches"] if body.get("topics") else []
        for topic in list(response["responses"]):
            [partition] = topic["partitions"]
            if partition.get("acknowledge_error_code", partition["error_code"]) == 0 and not body.get("is_renew_ack"):
                held -= {offset for batch in batches for offset in offsets(batch)}
            # A partition with nothing to report may be omitted.
            if not (batches or partition["error_code"] or partition.get("acquired_records")):
                response["responses"].remove(topic)

    def after_ShareFetch(self, side: Side, body: Body, response: Body) -> None:
        """How acquired records are grouped into ranges, and what is sent beside them, is up to each broker."""
        self.after_ShareAcknowledge(side, body, response)
        for topic in response["responses"]:
            for partition in topic["partitions"]:
                counts = {offset: it["delivery_count"] for it in partition["acquired_records"] for offset in offsets(it)}
                sent = {record[0] for record in raw.records(partition.pop("records") or b"")[0]}
                partition["acquired_records"] = [f"{offset}x{count}" + "?" * (offset not in sent) for offset, count in counts.items()]
                self.state[side]["held"] |= counts.keys()

    def DescribeShareGroupOffsets(self, version: int) -> Body:
        topics = [{"topic_name": self.maker.topic(), "partitions": self.mostly([0, 1], [9])}]
        return {"groups": [{"group_id": self.random.choice(self.groups), "topics": self.random.choice([None, topics])}]}

    def after_DescribeShareGroupOffsets(self, side: Side, body: Body, response: Body) -> None:
        """The stored start offset trails the acknowledgements by a write, and brokers batch writes differently. The lag is exact."""
        for group in response["groups"]:
            for topic in group["topics"] if group["group_id"] == self.groups[0] else []:
                for partition in topic["partitions"]:
                    partition["start_offset"] = min(partition["start_offset"], 0)

    def idle_group(self) -> str:
        """Not the group that fetches: its session may outlive its member."""
        return self.mostly(self.random.choice(self.groups[1:3]), self.groups[1], "")

    def AlterShareGroupOffsets(self, version: int) -> Body:
        partitions = [{"partition_index": self.mostly(0, 1, 9), "start_offset": self.mostly(0, 1, 1000, -1)}]
        return {"group_id": self.idle_group(), "topics": [{"topic_name": it, "partitions": partitions} for it in self.some(self.topics)]}

    def DeleteShareGroupOffsets(self, version: int) -> Body:
        return {"group_id": self.idle_group(), "topics": [{"topic_name": it} for it in self.some(self.topics)]}


def offsets(batch: Body) -> range:
    return range(batch["first_offset"], batch["last_offset"] + 1)
