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
    """Sends records. Any thread may use it. What is not flushed when it goes is lost."""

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
        """Takes a record and never waits: raises `BufferError` when the queue is full.

        `on_delivery(error, message)` is called by `poll` or `flush`, also when the topic is missing or no broker answers.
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
        """Calls back for records that have ended, and counts them; waits `timeout` seconds for the first."""
        return self._producer.poll(timeout)

    def flush(self, timeout: float | None = -1) -> int:
        """Polls until all records have ended or the time is over; returns how many are left."""
        return self._producer.flush(timeout)

    def __len__(self) -> int:
        """The records that are under way or wait for their callback."""
        return len(self._producer)

    def __bool__(self) -> bool:
        return True

    def close(self) -> bool:
        """Flushes, and takes no more records."""
        self.flush()
        self._is_closed = True
        return True

    def init_transactions(self, timeout: float | None = -1) -> None:
        """Takes over the `transactional.id`, and fences whoever had it."""
        self._producer.init_transactions(timeout)

    def begin_transaction(self) -> None:
        """Opens a transaction, to which all records belong until it ends."""
        self._producer.begin_transaction()

    def send_offsets_to_transaction(self, positions: list[TopicPartition], group_metadata: Any,
                                    timeout: float | None = -1) -> None:
        """Commits a group's offsets with the transaction. `group_metadata` is `Consumer.consumer_group_metadata()`."""
        offsets = [(place(it), mark(it)) for it in positions if it.offset >= 0]
        if offsets:
            self._producer.send_offsets(offsets, group_metadata, timeout)

    def commit_transaction(self, timeout: float | None = -1) -> None:
        """Flushes and commits. Of an error, `retriable()`, `txn_requires_abort()` and `fatal()` say what to do."""
        deadline = Deadline(timeout)
        left = self._producer.flush(timeout)
        if left:
            raise failure(KafkaError._TIMED_OUT, f"{left} records of the transaction are not delivered yet; commit again")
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
        """Gives the transaction up; its records that are not sent yet fail."""
        self._producer.abort_transaction(timeout)
        self._producer.poll(0)


def _for_errors(callback: OnDelivery) -> OnDelivery:
    return lambda error, message: error and callback(error, message)
