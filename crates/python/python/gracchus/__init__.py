"""A Kafka producer, consumer and admin client with the API of confluent-kafka."""

from ._consumer import Consumer
from ._errors import KafkaError, KafkaException
from ._native import VERSION as __version__
from ._native import Message
from ._producer import Producer
from ._types import (
    OFFSET_BEGINNING, OFFSET_END, OFFSET_INVALID, OFFSET_STORED,
    TIMESTAMP_CREATE_TIME, TIMESTAMP_LOG_APPEND_TIME, TIMESTAMP_NOT_AVAILABLE,
    ConsumerGroupState, ConsumerGroupTopicPartitions, ConsumerGroupType, ElectionType, IsolationLevel, Node,
    TopicCollection, TopicPartition, TopicPartitionInfo,
)

__all__ = [
    "OFFSET_BEGINNING", "OFFSET_END", "OFFSET_INVALID", "OFFSET_STORED",
    "TIMESTAMP_CREATE_TIME", "TIMESTAMP_LOG_APPEND_TIME", "TIMESTAMP_NOT_AVAILABLE",
    "Consumer", "ConsumerGroupState", "ConsumerGroupTopicPartitions", "ConsumerGroupType", "ElectionType",
    "IsolationLevel", "KafkaError", "KafkaException", "Message", "Node", "Producer", "TopicCollection",
    "TopicPartition", "TopicPartitionInfo", "admin", "version",
]


def version() -> str:
    """Return the version of this package."""
    return __version__
