"""Errors with librdkafka's names and codes. Names that start with `_` are client errors; the rest are broker errors."""

from __future__ import annotations

import builtins
from typing import TYPE_CHECKING

from ._native import ERROR_NAMES

# From -199 upwards, without a gap.
_OWN = """
    BAD_MSG BAD_COMPRESSION DESTROY FAIL TRANSPORT CRIT_SYS_RESOURCE RESOLVE MSG_TIMED_OUT PARTITION_EOF UNKNOWN_PARTITION
    FS UNKNOWN_TOPIC ALL_BROKERS_DOWN INVALID_ARG TIMED_OUT QUEUE_FULL ISR_INSUFF NODE_UPDATE SSL WAIT_COORD UNKNOWN_GROUP
    IN_PROGRESS PREV_IN_PROGRESS EXISTING_SUBSCRIPTION ASSIGN_PARTITIONS REVOKE_PARTITIONS CONFLICT STATE UNKNOWN_PROTOCOL
    NOT_IMPLEMENTED AUTHENTICATION NO_OFFSET OUTDATED TIMED_OUT_QUEUE UNSUPPORTED_FEATURE WAIT_CACHE INTR KEY_SERIALIZATION
    VALUE_SERIALIZATION KEY_DESERIALIZATION VALUE_DESERIALIZATION PARTIAL READ_ONLY NOENT UNDERFLOW INVALID_TYPE RETRY
    PURGE_QUEUE PURGE_INFLIGHT FATAL INCONSISTENT GAPLESS_GUARANTEE MAX_POLL_EXCEEDED UNKNOWN_BROKER NOT_CONFIGURED FENCED
    APPLICATION ASSIGNMENT_LOST NOOP AUTO_OFFSET_RESET LOG_TRUNCATION INVALID_DIFFERENT_RECORD DESTROY_BROKER
""".split()

# Where librdkafka's name is not Kafka's.
_RENAMED = {
    -1: "UNKNOWN", 0: "NO_ERROR", 2: "INVALID_MSG", 3: "UNKNOWN_TOPIC_OR_PART", 4: "INVALID_MSG_SIZE",
    6: "NOT_LEADER_FOR_PARTITION", 10: "MSG_SIZE_TOO_LARGE", 11: "STALE_CTRL_EPOCH", 17: "TOPIC_EXCEPTION",
}
_NAMES = {**{code: "_" + name for code, name in enumerate(_OWN, -199)}, **dict(ERROR_NAMES), **_RENAMED}


class _Codes(type):
    if TYPE_CHECKING:
        def __getattr__(cls, name: str) -> int: ...


class KafkaError(metaclass=_Codes):
    """An error or event. It is not raised directly, but as `KafkaException.args[0]`. Compares equal to its code."""

    def __init__(self, error: int, reason: builtins.str | None = None, fatal: bool = False, retriable: bool = False,
                 txn_requires_abort: bool = False) -> None:
        self._code, self._reason = error, reason
        self._fatal, self._retriable, self._requires_abort = fatal, retriable, txn_requires_abort

    def code(self) -> int:
        """Return the error code, one of this class's constants."""
        return self._code

    def name(self) -> builtins.str:
        """Return the name of the error code."""
        return _NAMES.get(self._code, f"ERR_{self._code}?")

    def str(self) -> builtins.str:
        """Return the human-readable error message."""
        return self._reason or self.name().strip("_").replace("_", " ").lower()

    def fatal(self) -> bool:
        """Return whether the error is fatal, so that the producer cannot be used again."""
        return self._fatal

    def retriable(self) -> bool:
        """Return whether retrying the call may succeed."""
        return self._retriable

    def txn_requires_abort(self) -> bool:
        """Return whether the transaction must be aborted."""
        return self._requires_abort

    def __eq__(self, other: object) -> bool:
        return self._code == (other._code if isinstance(other, KafkaError) else other)

    def __hash__(self) -> int:
        return hash(self._code)

    def __repr__(self) -> builtins.str:
        fatal = "FATAL," if self._fatal else ""
        return f'KafkaError{{{fatal}code={self.name()},val={self._code},str="{self.str()}"}}'


for _code, _name in _NAMES.items():
    setattr(KafkaError, _name, _code)


class KafkaException(Exception):
    """The exception that wraps a `KafkaError`, available as `args[0]`."""


def failure(code: int, text: str) -> KafkaException:
    return KafkaException(KafkaError(code, text, retriable=code == KafkaError._TIMED_OUT))
