"""The consumer: stored offsets, commits and callbacks around the native one, which gives out the records."""

from __future__ import annotations

import re
import threading
import time
from collections import deque
from typing import Any, Callable, Iterable, List

from . import _native
from ._client import Client, Deadline, error_of, value_of
from ._errors import KafkaError, KafkaException, failure
from ._native import Message
from ._types import OFFSET_BEGINNING, OFFSET_END, OFFSET_INVALID, TopicPartition, mark, marked, place

OnRebalance = Callable[["Consumer", List[TopicPartition]], Any]

# How long leaving waits for a coordinator that does not answer, in seconds.
_LEAVING = 30


class Consumer(Client):
    """A Kafka consumer. Thread-safe; callbacks run in the thread that polls."""

    def __init__(self, config: dict[str, Any] | None = None, **more: Any) -> None:
        super().__init__(config, **more)
        self._opened = _native.Consumer(self._cluster)
        # Held from a rebalance's event until its callback has returned: the next `fill` lets the rebalance go on.
        self._polling = threading.RLock()
        self._gathering: dict[int, list[Message]] = {}
        # Guards what follows. Never held while waiting for records or while a callback runs.
        self._lock = threading.RLock()
        self._assigned: set[tuple[str, int]] = set()
        self._positions: dict[tuple[str, int], tuple[int, int]] = {}
        # Stored, and not known to be committed.
        self._stored: dict[tuple[str, int], tuple[int, int, str]] = {}
        self._told_ends: dict[tuple[str, int], int] = {}
        self._commits: deque[tuple[Any, dict]] = deque()
        self._events: deque[Message] = deque()
        self._callbacks: dict[str, OnRebalance | None] = {}
        # The rebalance's event that waits for its callback, and the one whose callback runs.
        self._change: tuple[str, list[tuple[str, int]]] | None = None
        self._changing: tuple[str, list[tuple[str, int]]] | None = None
        self._is_closing = False
        self._commits_itself = self._own["enable.auto.commit"] and self._group is not None
        self._committed_at = time.monotonic()

    @property
    def _consumer(self) -> Any:
        consumer = self._opened
        if consumer is None:
            raise RuntimeError("Consumer closed")
        return consumer

    def poll(self, timeout: float | None = -1) -> Message | None:
        """Return the next message, which is a record or an error; `None` after `timeout` seconds."""
        message = (self._opened or self._consumer).next()
        if message is not None:
            return message
        messages = self.consume(1, timeout)
        return messages[0] if messages else None

    def consume(self, num_messages: int = 1, timeout: float | None = -1) -> list[Message]:
        """Return up to `num_messages` messages, waiting at most `timeout` seconds.

        Returns early after an error, or for a rebalance.
        """
        if not 0 <= num_messages <= 1_000_000:
            raise ValueError("num_messages must be between 0 and 1000000 (1M)")
        consumer, deadline = self._consumer, Deadline(timeout)
        messages: list[Message] = []
        try:
            self._gathering[id(messages)] = messages
            while True:
                if self._polling.acquire(timeout=min(deadline.left(), 0.1)):
                    try:
                        if self._opened is None or self._step(consumer, messages, num_messages, deadline):
                            return messages
                    finally:
                        self._polling.release()
                if deadline.left() == 0 or self._is_closing:
                    return messages
        except BaseException:
            self._take_back(messages)
            raise
        finally:
            self._gathering.pop(id(messages), None)

    def _take_back(self, messages: list[Message]) -> None:
        """Records that the caller never gets, as after Ctrl-C, must not be committed."""
        with self._lock:
            if self._opened is None:
                return
            records = [it for it in messages if not it.error() and not self._consumer.is_of_deleted_topic(it)]
            firsts = {(it.topic(), it.partition()): it.offset() for it in reversed(records)}
            for at, offset in firsts.items():
                if at in self._assigned:
                    self._note_given()
                    self._consumer.rewind(at, offset)
                    self._move(at, (offset, -1))

    def _step(self, consumer: Any, messages: list[Message], count: int, deadline: Deadline) -> bool:
        """Adds to `messages`; whether they are to be returned now.

        Offsets are stored as records are taken. So nothing is committed or given up while the caller lacks some of them.
        """
        if not messages:
            self._rebalance()
            self._serve_commits()
            self._commit_when_due()
            if self._opened is None:
                return True
        elif self._change:
            # Another thread met a rebalance, which discarded records: the positions are past them and must not be stored.
            return True
        self._look_at_ends(consumer)
        if not self._events:
            consumer.take(messages, count)
        if not self._events and len(messages) < count:
            try:
                kind, places = consumer.fill(deadline.left())
            except KafkaException as exception:
                with self._lock:
                    self._events.append(Message(error=exception.args[0]))
            else:
                if kind:
                    self._change = kind, places
                    if not messages:
                        self._rebalance()
                    return bool(messages)
                consumer.take(messages, count)
        with self._lock:
            if self._events and len(messages) < count:
                messages.append(self._events.popleft())
                return True
        return len(messages) == count

    def _note_given(self) -> None:
        for at in self._consumer.recreated():
            self._positions.pop(at, None)
            self._stored.pop(at, None)
        for at, position in self._consumer.given():
            self._move(at, position)

    def _move(self, at: tuple[str, int], position: tuple[int, int]) -> None:
        self._positions[at] = position
        if self._own["enable.auto.offset.store"]:
            self._stored[at] = (*position, "")

    def _look_at_ends(self, consumer: Any) -> None:
        """Goes behind the markers of transactions, and tells of the ends of partitions."""
        with self._lock:
            positions = consumer.positions()
            self._note_given()
            for at, (position, epoch), lag in positions:
                if at in self._positions and self._positions[at][0] < position:
                    self._move(at, (position, epoch))
                if lag == 0 and self._own["enable.partition.eof"] and self._told_ends.get(at) != position:
                    self._told_ends[at] = position
                    error = KafkaError(KafkaError._PARTITION_EOF, f"reached the end of the partition at offset {position}")
                    self._events.append(Message(topic=at[0], partition=at[1], offset=position, error=error))

    def _forget(self, places: Iterable[tuple[str, int]]) -> None:
        self._note_given()
        places = set(places)
        self._events = deque(it for it in self._events if (it.topic(), it.partition()) not in places)
        for at in places:
            for known in (self._positions, self._stored, self._told_ends):
                known.pop(at, None)

    def subscribe(self, topics: list[str], on_assign: OnRebalance | None = None, on_revoke: OnRebalance | None = None,
                  on_lost: OnRebalance | None = None) -> None:
        """Subscribe to topics. A name that starts with `^` is a regular expression.

        `on_assign` may call `assign` or `incremental_assign` with offsets. `on_lost` defaults to `on_revoke`.
        """
        if not isinstance(topics, (list, tuple)):
            raise TypeError("expected a list of topics")
        with self._lock:
            if not self._callbacks:
                self._replace_assignment([], [])
            if any(topic.startswith("^") for topic in topics):
                patterns = (f"(?:{it}).*" if it.startswith("^") else re.escape(it) for it in topics)
                self._consumer.subscribe_pattern("|".join(patterns))
            else:
                self._consumer.subscribe(topics)
            self._callbacks = {"assigned": on_assign, "revoking": on_revoke, "lost": on_lost or on_revoke}

    def _rebalance(self) -> None:
        """Tells of the partitions that have come or go, if there are any."""
        if self._change is None:
            return
        (kind, places), self._change = self._change, None
        with self._lock:
            if kind == "assigned":
                self._assigned.update(places)
            elif kind == "lost":
                self._forget(places)
            callback, self._changing = self._callbacks.get(kind), (kind, places)
        try:
            if callback:
                callback(self, [marked(at) for at in places])
        finally:
            with self._lock:
                self._changing = None
                if kind != "assigned" and self._opened is not None:
                    self._give_up(places)

    def _give_up(self, places: list[tuple[str, int]]) -> None:
        if places:
            self._commit_stored()
        self._forget(places)
        self._assigned.difference_update(places)

    def unsubscribe(self) -> None:
        """Revoke all partitions, calling `on_revoke`, and leave the group."""
        with self._polling:
            try:
                self._rebalance()
                if self._callbacks and self._assigned and self._changing is None:
                    self._change = "revoking", sorted(self._assigned)
                    self._rebalance()
            finally:
                if self._opened is not None:
                    self._leave()

    def _leave(self) -> None:
        with self._lock:
            self._give_up(list(self._assigned))
            self._callbacks = {}
            self._events.clear()
        try:
            self._consumer.unsubscribe(_LEAVING)
        except KafkaException:
            # The group misses it soon enough, and the next owner reads some records again.
            pass
        self._serve_commits()

    def close(self) -> None:
        """Commit if automatic commits are enabled, and leave the group. Polls in other threads return."""
        if self._is_closing:
            return
        self._is_closing = True
        with self._polling:
            try:
                # A handler of a signal that closes and exits leaves `consume` no way to hand these out.
                for messages in list(self._gathering.values()):
                    self._take_back(messages)
                self.unsubscribe()
            finally:
                self._opened = self._cluster = None

    def assign(self, partitions: list[TopicPartition]) -> None:
        """Consume these partitions, from their given offsets or else from the committed offsets."""
        with self._lock:
            if not self._begin_as_member(partitions):
                self._replace_assignment([], partitions)
            elif self._changing and self._changing[0] == "assigned":
                self._consumer.pause(list(set(self._changing[1]).difference(map(place, partitions))))

    def incremental_assign(self, partitions: list[TopicPartition]) -> None:
        """Like `assign`, but add the partitions to the current assignment."""
        with self._lock:
            if self._begin_as_member(partitions):
                return
            if self._assigned.intersection(map(place, partitions)):
                raise failure(KafkaError._CONFLICT, "one of these partitions is already assigned")
            self._replace_assignment([] if self._callbacks else list(self._assigned), partitions)

    def unassign(self) -> None:
        """Remove all manually assigned partitions. The group still controls those that it assigned."""
        with self._lock:
            if not self._callbacks:
                self._replace_assignment([], [])

    def incremental_unassign(self, partitions: list[TopicPartition]) -> None:
        """Like `unassign`, for the given partitions only."""
        with self._lock:
            if not self._callbacks:
                self._replace_assignment(list(self._assigned.difference(map(place, partitions))), [])

    def _begin_as_member(self, partitions: list[TopicPartition]) -> bool:
        """Takes the offsets of partitions that the group has given; whether they are such."""
        places = set(map(place, partitions))
        if not self._callbacks:
            return False
        if not places <= self._assigned:
            if self._changing:
                raise failure(KafkaError._STATE, "cannot assign partitions outside this member's group assignment")
            return False
        self._begin_at(partitions)
        return True

    def _replace_assignment(self, kept: list[tuple[str, int]], new: list[TopicPartition]) -> None:
        self._give_up(list(self._assigned.difference(kept)))
        self._callbacks, self._change = {}, None
        self._consumer.assign(kept)
        self._assigned.update(map(place, new))
        self._consumer.assign(list(self._assigned))
        self._begin_at(new)

    def _begin_at(self, partitions: list[TopicPartition]) -> None:
        for partition in partitions:
            if partition.offset >= OFFSET_BEGINNING:
                self.seek(partition)

    def assignment(self) -> list[TopicPartition]:
        """Return the currently assigned partitions."""
        with self._lock:
            return [marked(at) for at in sorted(self._assigned)] if self._consumer else []

    def seek(self, partition: TopicPartition) -> None:
        """Seek to the partition's offset, which may be `OFFSET_BEGINNING`, `OFFSET_END` or `OFFSET_STORED`."""
        target = self.committed([partition])[0] if partition.offset < OFFSET_BEGINNING else partition
        offset, epoch = target.offset, -1 if target.leader_epoch is None else target.leader_epoch
        if offset == OFFSET_INVALID:
            if self._reset not in ("earliest", "latest"):
                raise failure(KafkaError._NO_OFFSET, "no committed offset, and auto.offset.reset is not earliest or latest")
            offset = OFFSET_BEGINNING if self._reset == "earliest" else OFFSET_END
        with self._lock:
            self._consumer.seek(place(partition), offset, epoch)
            self._forget([place(partition)])

    def pause(self, partitions: list[TopicPartition]) -> None:
        """Stop returning records from these partitions until they are resumed."""
        with self._lock:
            self._consumer.pause(list(map(place, partitions)))

    def resume(self, partitions: list[TopicPartition]) -> None:
        """Resume paused partitions from their current position."""
        self._consumer.resume(list(map(place, partitions)))

    def position(self, partitions: list[TopicPartition]) -> list[TopicPartition]:
        """Return the offset after the last record consumed from each partition; `OFFSET_INVALID` before the first."""
        with self._lock:
            self._note_given()
            return [marked(at, *self._positions.get(at, ())) for at in map(place, partitions)]

    def store_offsets(self, message: Message | None = None, offsets: list[TopicPartition] | None = None) -> None:
        """Store offsets for the next commit without explicit offsets. Requires `enable.auto.offset.store=false`."""
        if self._own["enable.auto.offset.store"]:
            raise failure(KafkaError._INVALID_ARG, "store_offsets requires enable.auto.offset.store=false")
        if message is None and offsets is None:
            raise ValueError("expected either message or offsets")
        marks = _marks(message, offsets)
        with self._lock:
            self._note_given()
            own = {at: it for at, it in marks.items() if at in self._assigned}
            if self._consumer and marks and not own:
                raise failure(KafkaError._STATE, "the partition is not assigned to this consumer")
            self._consumer.assume_topic_of(message)
            if not self._consumer.is_of_deleted_topic(message):
                self._stored.update(own)

    def commit(self, message: Message | None = None, offsets: list[TopicPartition] | None = None,
               asynchronous: bool = True) -> list[TopicPartition] | None:
        """Commit the offset after `message`, or `offsets`, or else the stored offsets.

        A synchronous commit returns the committed offsets.
        """
        with self._lock:
            self._note_given()
            marks = dict(self._stored) if message is None and offsets is None else _marks(message, offsets)
            if not marks:
                if asynchronous:
                    return None
                raise failure(KafkaError._NO_OFFSET, "no stored offsets to commit")
            commit = self._consumer.commit(list(marks.items()), message)
            self._commits.append((commit, marks))
        if asynchronous:
            return None
        error = commit.error()
        self._serve_commits()
        if error:
            raise KafkaException(error)
        return [marked(at, *it) for at, it in marks.items()]

    def _commit_when_due(self) -> None:
        interval = self._own["auto.commit.interval.ms"] / 1000
        if self._opened is not None and 0 < interval <= time.monotonic() - self._committed_at:
            self._committed_at = time.monotonic()
            self._commit_stored()

    def _commit_stored(self) -> None:
        if self._commits_itself:
            Consumer.commit(self)

    def _serve_commits(self) -> None:
        while True:
            with self._lock:
                if not self._commits or not self._commits[0][0].has_ended():
                    return
                commit, marks = self._commits.popleft()
                error = commit.error()
                for at, it in marks.items():
                    if not error and at in self._stored and self._stored[at][0] <= it[0]:
                        del self._stored[at]
            if self._own["on_commit"]:
                self._own["on_commit"](error, [marked(at, *it) for at, it in marks.items()])

    def committed(self, partitions: list[TopicPartition], timeout: float | None = -1) -> list[TopicPartition]:
        """Return the group's committed offsets; `OFFSET_INVALID` for a partition without one."""
        places = list(map(place, partitions))
        marks = dict(self._consumer.committed(places, timeout))
        return [marked(at, *marks.get(at, ())) for at in places]

    def get_watermark_offsets(self, partition: TopicPartition, timeout: float | None = -1,
                              cached: bool = False) -> tuple[int, int]:
        """Return the low and high offsets of a partition. Always queries the leader; `cached` is ignored."""
        deadline = Deadline(timeout)
        ends = (self._list_offsets([[*place(partition), end]], deadline) for end in (OFFSET_BEGINNING, OFFSET_END))
        low, high = (value_of(found[place(partition)])[0] for found in ends)
        return low, high

    def offsets_for_times(self, partitions: list[TopicPartition], timeout: float | None = -1) -> list[TopicPartition]:
        """Look up offsets by the timestamp in each partition's `offset`.

        Returns the offset of the first record at or after the timestamp, or `OFFSET_END` if there is none.
        """
        found = self._list_offsets([[*place(it), it.offset] for it in partitions], Deadline(timeout))
        parts = ((at, found[at]) for at in map(place, partitions))
        return [TopicPartition(*at, it["ok"][0] if "ok" in it else OFFSET_INVALID, error=error_of(it)) for at, it in parts]

    def _list_offsets(self, rows: list[list], deadline: Deadline) -> dict[tuple[str, int], Any]:
        asked = {"partitions": rows, "committed": self._reads_committed}
        return {(topic, index): part for topic, index, part in self._call("list_offsets", asked, deadline)}

    def consumer_group_metadata(self) -> Any:
        """Return the group metadata for `Producer.send_offsets_to_transaction`."""
        member = self._consumer.member()
        if member is None:
            raise failure(KafkaError._UNKNOWN_GROUP, "this consumer has no group; set group.id")
        return member

    def memberid(self) -> str | None:
        """Return the member id that the group coordinator assigned."""
        return self.consumer_group_metadata()[2] or None


def _marks(message: Message | None, offsets: list[TopicPartition] | None) -> dict:
    if message is not None:
        if offsets is not None:
            raise ValueError("message and offsets are mutually exclusive")
        if message.error():
            raise failure(KafkaError._INVALID_ARG, f"this message is an error, not a record: {message.error().str()}")
        offsets = [TopicPartition(message.topic(), message.partition(), message.offset() + 1, None, message.leader_epoch())]
    return {place(it): mark(it) for it in offsets if it.offset >= 0}
