"""The producer."""

from __future__ import annotations

from typing import Any, Callable, Optional, Union

from . import _native
from ._client import Client, Deadline
from ._errors import KafkaError, KafkaException, failure
from ._native import Message
from ._types import TopicPartition, mark, place

Data = Union[bytes, str, None]
OnDelivery = Callable[[Optional[KafkaError], Message], Any]


class Producer(Client):
    """A Kafka producer. Thread-safe. Records that are not flushed before it is destroyed are lost."""

    def __init__(self, config: dict[str, Any] | None = None, **more: Any) -> None:
        super().__init__(config, **more)
        records_max = self._own["queue.buffering.max.messages"]
        propagation = self._own["topic.metadata.propagation.max.ms"] / 1000
        self._producer = _native.Producer(self._cluster, records_max if records_max > 0 else 2**31, propagation)
        self._on_delivery = self._own["on_delivery"]
        self._tells_errors_only = self._own["delivery.report.only.error"]
        self._is_closed = False

    def produce(self, topic: str, value: Data = None, key: Data = None, partition: int = -1,
                callback: OnDelivery | None = None, on_delivery: OnDelivery | None = None, timestamp: int = 0,
                headers: dict[str, Data] | list[tuple[str, Data]] | None = None) -> None:
        """Queue a record without blocking. Raises `BufferError` if the queue is full.

        `poll` or `flush` calls `on_delivery(error, message)`, even if the topic does not exist or no broker
        is reachable.
        """
        if self._is_closed:
            raise RuntimeError("Producer has been closed")
        callback = callback or on_delivery or self._on_delivery
        if self._tells_errors_only and callback:
            callback = _for_errors(callback)
        if isinstance(headers, dict):
            headers = list(headers.items())
        self._producer.produce((topic, value, key, partition, callback, timestamp, headers))

    def poll(self, timeout: float | None = -1) -> int:
        """Run pending delivery callbacks and return their number. Waits up to `timeout` seconds for the first."""
        return self._producer.poll(timeout)

    def flush(self, timeout: float | None = -1) -> int:
        """Poll until all records are delivered or have failed, or until the timeout. Returns the number remaining."""
        return self._producer.flush(timeout)

    def __len__(self) -> int:
        """Return the number of records awaiting delivery or their callback."""
        return len(self._producer)

    def __bool__(self) -> bool:
        return True

    def close(self) -> bool:
        """Flush, and reject further records."""
        self.flush()
        self._is_closed = True
        return True

    def init_transactions(self, timeout: float | None = -1) -> None:
        """Initialize transactions, and fence any previous producer with the same `transactional.id`."""
        self._producer.init_transactions(timeout)

    def begin_transaction(self) -> None:
        """Begin a transaction, which includes all records produced until it is committed or aborted."""
        self._producer.begin_transaction()

    def send_offsets_to_transaction(self, positions: list[TopicPartition], group_metadata: Any,
                                    timeout: float | None = -1) -> None:
        """Commit a group's offsets with the transaction. `group_metadata` is `Consumer.consumer_group_metadata()`."""
        offsets = [(place(it), mark(it)) for it in positions if it.offset >= 0]
        if offsets:
            self._producer.send_offsets(offsets, group_metadata, timeout)

    def commit_transaction(self, timeout: float | None = -1) -> None:
        """Flush and commit the transaction. On an error, check `retriable()`, `txn_requires_abort()` and `fatal()`."""
        deadline = Deadline(timeout)
        left = self._producer.flush(timeout)
        if left:
            raise failure(KafkaError._TIMED_OUT, f"{left} records of the transaction are not delivered yet; retry the commit")
        try:
            self._producer.commit_transaction(deadline.left())
        except KafkaException as exception:
            error = exception.args[0]
            if error == KafkaError.INVALID_PRODUCER_EPOCH and error.txn_requires_abort():
                # A leader says the same of a producer that is fenced and of one that was too slow. The coordinator knows
                # which it is, and the first must be told as fatal.
                try:
                    self._producer.abort_transaction(deadline.left())
                except KafkaException as worse:
                    if worse.args[0].fatal():
                        raise worse from None
            raise

    def abort_transaction(self, timeout: float | None = -1) -> None:
        """Abort the transaction. Its unsent records fail."""
        self._producer.abort_transaction(timeout)
        self._producer.poll(0)


def _for_errors(callback: OnDelivery) -> OnDelivery:
    return lambda error, message: error and callback(error, message)
