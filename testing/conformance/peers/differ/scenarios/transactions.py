"""Two transactional producers: one adds partitions explicitly, the other uses the protocol of KIP-890."""

from collections.abc import Iterator
from typing import Any

import raw

from .base import Body, Maker, Request, Scenario, Side, wait_for

CONCURRENT_TRANSACTIONS = 51
# Longer than any episode.
TIMEOUT_MS = 600_000


class Transactions(Scenario):
    WEIGHTS = {
        "InitProducerId": 1,
        "AddPartitionsToTxn": 4,
        "AddOffsetsToTxn": 2,
        "TxnOffsetCommit": 3,
        "EndTxn": 4,
        "WriteTxnMarkers": 0.3,
        "DescribeTransactions": 2,
        "ListTransactions": 1,
        "Produce": 8,
        "Fetch": 3,
        "ListOffsets": 2,
        "OffsetFetch": 2,
        "DescribeProducers": 1,
    }

    def __init__(self, maker: Maker) -> None:
        super().__init__(maker)
        self.ids = self.old, self.new = [f"{self.groups[0]}-{name}" for name in ("old", "new")]

    def setup(self) -> Iterator[Request]:
        for name in self.ids:
            yield "InitProducerId", 5, {"transactional_id": name, "transaction_timeout_ms": TIMEOUT_MS}

    # Fencing the producers aborts their transactions.
    cleanup = setup

    def call(self, side: Side, api: str, version: int, body: Body) -> Any:
        if api == "InitProducerId" and self.is_stale_during_transaction(side, body):
            # Kafka lets it fence the current producer. Gracchus deliberately does not.
            body = body | {"producer_id": -1, "producer_epoch": -1}
        response = side.call(api, version, body)
        if api == "InitProducerId" and response["error_code"] == CONCURRENT_TRANSACTIONS:
            retried = wait_for(lambda: side.call(api, version, body), lambda it: it["error_code"] != CONCURRENT_TRANSACTIONS)
            # A producer that has aborted its own transaction leaves the state Empty in Kafka, and CompleteAbort here.
            response = side.call(api, version, body | {"producer_id": -1, "producer_epoch": -1})
            response["retried"] = retried
        if api == "EndTxn":
            # Markers are written after the response.
            wait_for(
                lambda: side.call("DescribeTransactions", 0, {"transactional_ids": self.ids})["transaction_states"],
                lambda states: not any(it["transaction_state"].startswith("Prepare") for it in states),
            )
        return response

    def is_stale_during_transaction(self, side: Side, body: Body) -> bool:
        [state] = side.call("DescribeTransactions", 0, {"transactional_ids": [body["transactional_id"]]})["transaction_states"]
        return state["transaction_state"] == "Ongoing" and 0 <= body.get("producer_epoch", -1) < state["producer_epoch"]

    def producer(self, name: str) -> Body:
        """Sometimes with an unknown ID, or with an earlier epoch."""
        id_offset, epoch_offset = self.mostly((0, 0), (0, 0), (0, -1), (0, -2), (1_000_000, 0))
        return {
            "transactional_id": name,
            "producer_id": lambda side: self.state[side][name][0] + id_offset,
            "producer_epoch": lambda side: max(self.state[side][name][1] + epoch_offset, 0),
        }

    def any_producer(self, name: str) -> Body:
        return self.producer(name) | {"transactional_id": self.mostly(name, name, name, "", "missing")}

    def InitProducerId(self, version: int) -> Body:
        body = self.producer(self.random.choice(self.ids))
        if self.chance(0.6):
            body.update(producer_id=-1, producer_epoch=self.mostly(-1, 0))
        timeout = self.mostly(TIMEOUT_MS, 0, -1, 2_000_000_000)
        return body | {"transaction_timeout_ms": timeout, "transactional_id": self.mostly(body["transactional_id"], "")}

    def after_InitProducerId(self, side: Side, body: Body, response: Body) -> None:
        if response["error_code"] == 0 and response.get("producer_id", -1) >= 0:
            self.state[side][body["transactional_id"]] = response["producer_id"], response["producer_epoch"]

    def AddPartitionsToTxn(self, version: int) -> Body:
        topics = [{"name": self.maker.topic(), "partitions": self.mostly([0, 1], [0], [1], [0, 9])}]
        transaction = self.producer(self.old) | {"topics": topics}
        if version >= 4:
            return {"transactions": [transaction | {"verify_only": version >= 5 and self.chance(0.3)}]}
        return {f"v3_and_below_{key}": value for key, value in transaction.items()}

    def AddOffsetsToTxn(self, version: int) -> Body:
        return self.any_producer(self.old) | {"group_id": self.groups[0]}

    def TxnOffsetCommit(self, version: int) -> Body:
        body = self.maker.body("TxnOffsetCommit", version) | self.producer(self.new if version >= 5 else self.old)
        member_id, generation = self.mostly(("", -1), ("nobody", -1), ("", 1), ("nobody", 1))
        return body | {"group_id": self.groups[0], "member_id": member_id, "generation_id_or_member_epoch": generation}

    def EndTxn(self, version: int) -> Body:
        name = self.random.choice(self.ids) if version >= 5 and self.chance(0.1) else self.ids[version >= 5]
        return self.any_producer(name) | {"committed": self.chance(0.6)}

    after_EndTxn = after_InitProducerId

    def WriteTxnMarkers(self, version: int) -> Body:
        """What `kafka-transactions.sh abort` sends."""
        topics = [{"name": self.maker.topic(), "partition_indexes": [self.partition()]}]
        marker = {"transaction_result": False, "topics": topics, "coordinator_epoch": self.mostly(0, -1)}
        return {"markers": [self.producer(self.old) | marker]}

    def Produce(self, version: int) -> Body:
        name, topic, index = self.ids[version >= 12], self.random.choice(self.topics[:2]), self.random.randrange(2)
        producer, gap, is_transactional = self.producer(name), self.mostly(0, 0, 0, -1, 2), self.chance(0.97)

        def records(side: Side) -> bytes:
            producer_id, epoch = producer["producer_id"](side), producer["producer_epoch"](side)
            sequence = max(self.state[side].get((producer_id, epoch, topic, index), 0) + gap, 0)
            self.state[side]["sent"] = (producer_id, epoch, topic, index), sequence
            header = {"producer_id": producer_id, "producer_epoch": epoch, "base_sequence": sequence}
            return raw.batch([(b"k", b"v")], timestamp=self.maker.NOW, attributes=16 * is_transactional, **header)

        data = {"name": topic, "topic_id": self.maker.topic_id(topic), "partition_data": [{"index": index, "records": records}]}
        return {"transactional_id": name if is_transactional else None, "acks": -1, "timeout_ms": 30_000, "topic_data": [data]}

    def after_Produce(self, side: Side, body: Body, response: Body) -> None:
        key, sequence = self.state[side]["sent"]
        if response["responses"][0]["partition_responses"][0]["error_code"] == 0:
            self.state[side][key] = max(self.state[side].get(key, 0), sequence + 1)

    def ListOffsets(self, version: int) -> Body:
        """Not by time: a marker has its broker's timestamp."""
        partitions = [{"partition_index": self.partition(), "current_leader_epoch": -1, "timestamp": -1}]
        topics = [{"name": self.maker.topic(), "partitions": partitions}]
        return {"replica_id": -1, "isolation_level": self.random.randrange(2), "topics": topics, "timeout_ms": 30_000}

    def DescribeTransactions(self, version: int) -> Body:
        return {"transactional_ids": self.some(self.ids * 3 + ["", "missing"])[:1]}

    def after_DescribeTransactions(self, side: Side, body: Body, response: Body) -> None:
        for state in response["transaction_states"]:
            state["transaction_start_time_ms"] = min(state["transaction_start_time_ms"], 1)

    def ListTransactions(self, version: int) -> Body:
        states = ["Empty", "Ongoing", "CompleteCommit", "CompleteAbort", "Dead", "ongoing", "nonsense"]
        return {
            "state_filters": self.some(states) if self.chance(0.5) else [],
            "producer_id_filters": [self.producer(self.old)["producer_id"]] if self.chance(0.3) else [],
            "duration_filter": self.mostly(-1, 1_000_000),
            "transactional_id_pattern": self.random.choice([None, None, "", ".*-old", "old", "("]),
        }

    def after_ListTransactions(self, side: Side, body: Body, response: Body) -> None:
        response["transaction_states"] = [it for it in response["transaction_states"] if it["transactional_id"] in self.ids]
