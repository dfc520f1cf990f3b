"""The admin client, with the API of `confluent_kafka.admin`."""

from .._errors import KafkaError, KafkaException
from .._types import BrokerMetadata, ClusterMetadata, PartitionMetadata, TopicMetadata
from ._client import AdminClient
from ._types import (
    AclBinding, AclBindingFilter, AclOperation, AclPermissionType, AlterConfigOpType, ConfigEntry, ConfigResource,
    ConfigSource, ConsumerGroupDescription, ConsumerGroupListing, DeletedRecords, DescribeClusterResult, GroupMember,
    GroupMetadata, ListConsumerGroupsResult, ListOffsetsResultInfo, MemberAssignment, MemberDescription, NewPartitions,
    NewTopic, OffsetSpec, ResourcePatternType, ResourceType, ScramCredentialInfo, ScramMechanism, TopicDescription,
    UserScramCredentialAlteration, UserScramCredentialDeletion, UserScramCredentialUpsertion,
    UserScramCredentialsDescription,
)

RESOURCE_UNKNOWN, RESOURCE_ANY, RESOURCE_TOPIC, RESOURCE_GROUP, RESOURCE_BROKER, RESOURCE_TRANSACTIONAL_ID = range(6)

__all__ = [
    "AclBinding", "AclBindingFilter", "AclOperation", "AclPermissionType", "AdminClient", "AlterConfigOpType",
    "BrokerMetadata", "ClusterMetadata", "ConfigEntry", "ConfigResource", "ConfigSource", "ConsumerGroupDescription",
    "ConsumerGroupListing", "DeletedRecords", "DescribeClusterResult", "GroupMember", "GroupMetadata", "KafkaError",
    "KafkaException", "ListConsumerGroupsResult", "ListOffsetsResultInfo", "MemberAssignment", "MemberDescription",
    "NewPartitions", "NewTopic", "OffsetSpec", "PartitionMetadata", "RESOURCE_ANY", "RESOURCE_BROKER", "RESOURCE_GROUP",
    "RESOURCE_TOPIC", "RESOURCE_TRANSACTIONAL_ID", "RESOURCE_UNKNOWN", "ResourcePatternType", "ResourceType",
    "ScramCredentialInfo", "ScramMechanism", "TopicDescription", "TopicMetadata", "UserScramCredentialAlteration",
    "UserScramCredentialDeletion", "UserScramCredentialUpsertion", "UserScramCredentialsDescription",
]
