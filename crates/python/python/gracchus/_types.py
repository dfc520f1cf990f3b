"""The values that producer, consumer and admin share."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import Enum
from functools import total_ordering

from ._errors import KafkaError

OFFSET_END, OFFSET_BEGINNING, OFFSET_STORED, OFFSET_INVALID = -1, -2, -1000, -1001
TIMESTAMP_NOT_AVAILABLE, TIMESTAMP_CREATE_TIME, TIMESTAMP_LOG_APPEND_TIME = 0, 1, 2


@total_ordering
@dataclass(eq=False)
class TopicPartition:
    """A topic partition with an optional offset. Compared and hashed by topic and partition only."""

    topic: str
    partition: int = -1
    offset: int = OFFSET_INVALID
    metadata: str | None = None
    leader_epoch: int | None = None
    error: KafkaError | None = None

    def __post_init__(self) -> None:
        if self.leader_epoch is not None and self.leader_epoch < 0:
            self.leader_epoch = None

    def __eq__(self, other: object) -> bool:
        return isinstance(other, TopicPartition) and place(self) == place(other)

    def __lt__(self, other: TopicPartition) -> bool:
        return place(self) < place(other)

    def __hash__(self) -> int:
        return hash(place(self))


def place(partition: TopicPartition) -> tuple[str, int]:
    return partition.topic, partition.partition


def mark(partition: TopicPartition) -> tuple[int, int, str]:
    """Return the fields of a commit: offset, leader epoch and metadata."""
    return partition.offset, -1 if partition.leader_epoch is None else partition.leader_epoch, partition.metadata or ""


def marked(at: tuple[str, int], offset: int = OFFSET_INVALID, epoch: int = -1, metadata: str = "") -> TopicPartition:
    return TopicPartition(*at, offset, metadata or None, epoch)


class IsolationLevel(Enum):
    READ_UNCOMMITTED = 0
    READ_COMMITTED = 1


class ElectionType(Enum):
    PREFERRED = 0
    UNCLEAN = 1


class ConsumerGroupType(Enum):
    UNKNOWN = 0
    CONSUMER = 1
    CLASSIC = 2


class ConsumerGroupState(Enum):
    UNKNOWN = 0
    PREPARING_REBALANCING = 1
    COMPLETING_REBALANCING = 2
    STABLE = 3
    DEAD = 4
    EMPTY = 5


@dataclass
class Node:
    id: int
    host: str | None
    port: int | None
    rack: str | None = None


@dataclass
class TopicCollection:
    topic_names: list[str]


@dataclass
class TopicPartitionInfo:
    id: int
    leader: Node | None
    replicas: list[Node]
    isr: list[Node]


@dataclass
class ConsumerGroupTopicPartitions:
    group_id: str
    topic_partitions: list[TopicPartition] | None = None


@dataclass
class BrokerMetadata:
    id: int
    host: str
    port: int

    def __str__(self) -> str:
        return f"{self.host}:{self.port}/{self.id}"


@dataclass
class PartitionMetadata:
    id: int
    leader: int
    replicas: list[int]
    isrs: list[int]
    error: KafkaError | None = None


@dataclass
class TopicMetadata:
    topic: str
    partitions: dict[int, PartitionMetadata] = field(default_factory=dict)
    error: KafkaError | None = None

    def __str__(self) -> str:
        return self.topic


@dataclass
class ClusterMetadata:
    cluster_id: str | None
    controller_id: int
    brokers: dict[int, BrokerMetadata]
    topics: dict[str, TopicMetadata]
