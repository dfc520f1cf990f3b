"""What producer, consumer and admin have in common: settings, a connection to the cluster, and its metadata."""

from __future__ import annotations

import json
import math
import time
from typing import Any

from . import _native, _settings
from ._errors import KafkaError, failure
from ._types import BrokerMetadata, ClusterMetadata, PartitionMetadata, TopicMetadata


class Deadline:
    """The end of a timeout in seconds, of which `None` and negative ones have none."""

    def __init__(self, timeout: float | None) -> None:
        self._end = math.inf if timeout is None or timeout < 0 else time.monotonic() + timeout

    def left(self) -> float:
        return max(self._end - time.monotonic(), 0.0)


def error_of(part: dict[str, Any]) -> KafkaError | None:
    """Of a part of a native call's answer."""
    return KafkaError(*part["error"]) if "error" in part else None


def value_of(part: dict[str, Any]) -> Any:
    if "error" in part:
        raise failure(*part["error"])
    return part["ok"]


class Client:
    def __init__(self, config: dict[str, Any] | None = None, **more: Any) -> None:
        if not isinstance(config, dict) and (config is not None or not more):
            raise TypeError("expected a configuration dict")
        settings, self._own = _settings.read({**(config or {}), **more})
        self._group = settings.get("group.id")
        self._reads_committed = settings["isolation.level"].lower() == "read_committed"
        self._reset = settings.get("auto.offset.reset", "latest").lower()
        self._cluster = _native.Cluster(list(settings.items()))

    def _call(self, name: str, asked: Any, deadline: Deadline) -> Any:
        cluster = self._cluster
        if cluster is None:
            raise RuntimeError(f"{type(self).__name__} closed")
        return json.loads(cluster.call(name, json.dumps(asked), deadline.left()))

    def list_topics(self, topic: str | None = None, timeout: float | None = -1) -> ClusterMetadata:
        """Return the metadata of the brokers and of all topics, or of one topic.

        A topic that does not exist has its `error` set, and is not created.
        """
        deadline = Deadline(timeout)
        cluster = self._call("metadata" if topic is None else "describe_cluster", None, deadline)
        parts = cluster["topics"] if topic is None else self._call("describe_topics", [topic], deadline)
        topics = {name: TopicMetadata(name, error=error_of(part)) for name, part in parts.items()}
        for name, part in parts.items():
            for index, leader, replicas, isr in part["ok"]["partitions"] if "ok" in part else []:
                error = KafkaError(KafkaError.LEADER_NOT_AVAILABLE) if leader is None else None
                topics[name].partitions[index] = PartitionMetadata(index, -1 if error else leader, replicas, isr, error)
        brokers = {node[0]: BrokerMetadata(*node[:3]) for node in cluster["nodes"]}
        controller = -1 if cluster["controller"] is None else cluster["controller"]
        return ClusterMetadata(cluster["id"], controller, brokers, topics)

    def close(self) -> Any:
        """Do nothing: connections close when the last reference to the client is dropped."""

    def __enter__(self):
        return self

    def __exit__(self, *exception: Any) -> None:
        self.close()
