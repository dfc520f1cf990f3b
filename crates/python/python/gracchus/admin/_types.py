"""The argument and result types of the admin client."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import Enum
from typing import Any

from .._errors import KafkaException
from .._types import BrokerMetadata, ConsumerGroupState, ConsumerGroupType, Node, TopicPartition, TopicPartitionInfo


class ResourceType(Enum):
    """The type of a resource. In an ACL, `BROKER` means the cluster."""

    UNKNOWN, ANY, TOPIC, GROUP, BROKER, TRANSACTIONAL_ID, DELEGATION_TOKEN, USER = range(8)


class ResourcePatternType(Enum):
    UNKNOWN, ANY, MATCH, LITERAL, PREFIXED = range(5)


class AclOperation(Enum):
    UNKNOWN, ANY, ALL, READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, CLUSTER_ACTION = range(10)
    DESCRIBE_CONFIGS, ALTER_CONFIGS, IDEMPOTENT_WRITE, CREATE_TOKENS, DESCRIBE_TOKENS, TWO_PHASE_COMMIT = range(10, 16)


class AclPermissionType(Enum):
    UNKNOWN, ANY, DENY, ALLOW = range(4)


class ConfigSource(Enum):
    UNKNOWN_CONFIG, DYNAMIC_TOPIC_CONFIG, DYNAMIC_BROKER_CONFIG, DYNAMIC_DEFAULT_BROKER_CONFIG = range(4)
    STATIC_BROKER_CONFIG, DEFAULT_CONFIG = range(4, 6)
    GROUP_CONFIG = 8


class AlterConfigOpType(Enum):
    SET, DELETE, APPEND, SUBTRACT = range(4)


class ScramMechanism(Enum):
    UNKNOWN, SCRAM_SHA_256, SCRAM_SHA_512 = range(3)


def _member(kind: Any, given: Any) -> Any:
    """Of an enum, by itself, its number or its name."""
    try:
        return kind[given.upper()] if isinstance(given, str) else kind(given)
    except KeyError:
        raise ValueError(f"`{given}` is not a valid {kind.__name__}") from None


@dataclass
class NewTopic:
    """A topic to create. A partition count or replication factor of -1 uses the broker's default."""

    topic: str
    num_partitions: int = -1
    replication_factor: int = -1
    replica_assignment: list[list[int]] | None = None
    config: dict[str, Any] | None = None


@dataclass
class NewPartitions:
    topic: str
    new_total_count: int
    replica_assignment: list[list[int]] | None = None


@dataclass
class ConfigEntry:
    """A configuration key and its value. `source` is the integer value of a `ConfigSource`."""

    name: str
    value: str | None
    source: int = 0
    is_read_only: bool = False
    is_default: bool = False
    is_sensitive: bool = False
    is_synonym: bool = False
    synonyms: dict[str, ConfigEntry] = field(default_factory=dict)
    incremental_operation: AlterConfigOpType | None = None


@dataclass(unsafe_hash=True)
class ConfigResource:
    """A resource that has a configuration, with the changes to apply. Compared by type and name."""

    Type = ResourceType

    restype: ResourceType
    name: str

    def __init__(self, restype: ResourceType | str | int, name: str, set_config: dict[str, Any] | None = None,
                 incremental_configs: list[ConfigEntry] | None = None) -> None:
        self.restype, self.name = _member(ResourceType, restype), name
        self.set_config_dict = dict(set_config or {})
        self.incremental_configs = list(incremental_configs or [])

    def set_config(self, name: str, value: Any, overwrite: bool = True) -> None:
        if overwrite or name not in self.set_config_dict:
            self.set_config_dict[name] = value

    def add_incremental_config(self, config_entry: ConfigEntry) -> None:
        self.incremental_configs.append(config_entry)


@dataclass(unsafe_hash=True)
class AclBinding:
    restype: ResourceType
    name: str | None
    resource_pattern_type: ResourcePatternType
    principal: str | None
    host: str | None
    operation: AclOperation
    permission_type: AclPermissionType

    def __post_init__(self) -> None:
        self.restype = _member(ResourceType, self.restype)
        self.resource_pattern_type = _member(ResourcePatternType, self.resource_pattern_type)
        self.operation = _member(AclOperation, self.operation)
        self.permission_type = _member(AclPermissionType, self.permission_type)


class AclBindingFilter(AclBinding):
    """A filter for ACLs. `None` and `ANY` match everything."""


@dataclass(frozen=True)
class OffsetSpec:
    """The offset to look up in a partition."""

    _value: int

    @classmethod
    def latest(cls) -> OffsetSpec:
        return cls(-1)

    @classmethod
    def earliest(cls) -> OffsetSpec:
        return cls(-2)

    @classmethod
    def max_timestamp(cls) -> OffsetSpec:
        return cls(-3)

    @classmethod
    def for_timestamp(cls, timestamp: int) -> OffsetSpec:
        return cls(timestamp)


@dataclass
class ListOffsetsResultInfo:
    offset: int
    timestamp: int
    leader_epoch: int | None


@dataclass
class DeletedRecords:
    low_watermark: int


@dataclass
class TopicDescription:
    name: str
    topic_id: str
    is_internal: bool
    partitions: list[TopicPartitionInfo]
    authorized_operations: list[AclOperation] | None = None


@dataclass
class DescribeClusterResult:
    controller: Node | None
    nodes: list[Node]
    cluster_id: str | None = None
    authorized_operations: list[AclOperation] | None = None


@dataclass
class ConsumerGroupListing:
    group_id: str
    is_simple_consumer_group: bool
    state: ConsumerGroupState
    type: ConsumerGroupType


@dataclass
class ListConsumerGroupsResult:
    valid: list[ConsumerGroupListing]
    errors: list[KafkaException]


@dataclass
class MemberAssignment:
    topic_partitions: list[TopicPartition]


@dataclass
class MemberDescription:
    member_id: str
    client_id: str
    host: str
    assignment: MemberAssignment
    group_instance_id: str | None = None
    target_assignment: MemberAssignment | None = None


@dataclass
class ConsumerGroupDescription:
    group_id: str
    is_simple_consumer_group: bool
    members: list[MemberDescription]
    partition_assignor: str
    state: ConsumerGroupState
    coordinator: Node | None
    authorized_operations: list[AclOperation] | None = None
    type: ConsumerGroupType = ConsumerGroupType.UNKNOWN


@dataclass
class GroupMember:
    id: str
    client_id: str
    client_host: str


@dataclass
class GroupMetadata:
    id: str
    broker: BrokerMetadata
    state: str
    protocol_type: str
    protocol: str
    members: list[GroupMember]
    error: None = None


@dataclass
class ScramCredentialInfo:
    mechanism: ScramMechanism
    iterations: int


@dataclass
class UserScramCredentialsDescription:
    user: str
    scram_credential_infos: list[ScramCredentialInfo]


@dataclass
class UserScramCredentialAlteration:
    user: str


@dataclass
class UserScramCredentialUpsertion(UserScramCredentialAlteration):
    """A SCRAM credential to create or replace. The salt is always random."""

    scram_credential_info: ScramCredentialInfo
    password: bytes = field(repr=False)
    salt: bytes | None = None


@dataclass
class UserScramCredentialDeletion(UserScramCredentialAlteration):
    mechanism: ScramMechanism
