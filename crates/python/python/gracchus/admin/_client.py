"""The admin: each call is worked off by a thread of its own, which settles the futures."""

from __future__ import annotations

import threading
from concurrent.futures import Future
from typing import Any, Callable, Iterable

from .._client import Client, Deadline, error_of, value_of
from .._errors import KafkaError, KafkaException
from .._settings import text
from .._types import (
    BrokerMetadata, ConsumerGroupState, ConsumerGroupTopicPartitions, ConsumerGroupType, ElectionType, IsolationLevel,
    Node, TopicCollection, TopicPartition, TopicPartitionInfo, mark, marked, place,
)
from ._types import (
    AclBinding, AclBindingFilter, AclOperation, ConfigEntry, ConfigResource, ConfigSource, ConsumerGroupDescription,
    ConsumerGroupListing, DeletedRecords, DescribeClusterResult, GroupMember, GroupMetadata, ListConsumerGroupsResult,
    ListOffsetsResultInfo, MemberAssignment, MemberDescription, NewPartitions, NewTopic, OffsetSpec, ResourceType,
    ScramCredentialInfo, ScramMechanism, TopicDescription, UserScramCredentialAlteration, UserScramCredentialUpsertion,
    UserScramCredentialsDescription,
)

_STATES = {
    "PreparingRebalance": ConsumerGroupState.PREPARING_REBALANCING,
    "CompletingRebalance": ConsumerGroupState.COMPLETING_REBALANCING,
    "Assigning": ConsumerGroupState.PREPARING_REBALANCING,
    "Reconciling": ConsumerGroupState.COMPLETING_REBALANCING,
    "Stable": ConsumerGroupState.STABLE,
    "Dead": ConsumerGroupState.DEAD,
    "Empty": ConsumerGroupState.EMPTY,
}
_TYPES = {"consumer": ConsumerGroupType.CONSUMER, "classic": ConsumerGroupType.CLASSIC, "": ConsumerGroupType.CLASSIC}
_OPTIONS = {"request_timeout", "operation_timeout", "include_authorized_operations", "require_stable", "broker"}

Call = Callable[[str, Any], Any]


class AdminClient(Client):
    """A Kafka admin client. Calls return immediately, with `concurrent.futures.Future` objects.

    Every call accepts `request_timeout`, in seconds (default: 60).
    """

    def _each(self, keys: Iterable, options: dict, answer: Callable[[Call, Any], Any],
              first: Callable[[Call], Any] | None = None) -> dict[Any, Future]:
        """A future of `answer(call, key)` for each key; with `first`, of `answer(first(call), key)`."""
        for name in options.keys() - _OPTIONS:
            raise TypeError(f"unexpected keyword argument `{name}`")
        if isinstance(keys, str):
            raise TypeError("expected a list, not a str")
        futures: dict[Any, Future] = {key: Future() for key in keys}
        if not futures:
            raise ValueError("expected a non-empty list")
        for future in futures.values():
            future.set_running_or_notify_cancel()
        deadline = Deadline(options.get("request_timeout") or 60 + max(options.get("operation_timeout") or 0, 0))

        def call(name: str, asked: Any) -> Any:
            return self._call(name, asked, deadline)

        def work(pending: list[tuple[Any, Future]]) -> None:
            shared: Future = Future()
            _settle(shared, first or (lambda call: call), call)
            for key, future in pending:
                _settle(future, lambda key: answer(shared.result(), key), key)

        threading.Thread(target=work, args=(list(futures.items()),), name="gracchus-admin", daemon=True).start()
        return futures

    def _one(self, options: dict, answer: Callable[[Call], Any]) -> Future:
        return self._each([None], options, lambda call, _: answer(call))[None]

    def _by_name(self, names: Iterable[str], name: str, asked: Any, options: dict) -> dict[str, Future]:
        return self._each(names, options, lambda parts, key: value_of(parts[key]), lambda call: call(name, asked))

    def _by_partition(self, partitions: Iterable[TopicPartition], name: str, asked: Any, options: dict,
                      shape: Callable) -> dict[TopicPartition, Future]:
        return self._each(partitions, options, lambda parts, key: shape(value_of(parts[place(key)])),
                          lambda call: _parts(call(name, asked)))

    def poll(self, timeout: float | None = -1) -> int:
        """Do nothing: the admin client has no callbacks."""
        return 0

    def create_topics(self, new_topics: list[NewTopic], validate_only: bool = False, **options: Any) -> dict[str, Future]:
        """Create topics. Returns futures of `None`, by topic."""
        def row(it: NewTopic) -> list:
            numbers = [None if it.replica_assignment or n == -1 else n for n in (it.num_partitions, it.replication_factor)]
            config = [(name, text(value)) for name, value in (it.config or {}).items()]
            return [it.topic, *numbers, it.replica_assignment or [], config]

        asked = {"topics": list(map(row, new_topics)), "validate_only": bool(validate_only)}
        return self._by_name([it.topic for it in new_topics], "create_topics", asked, options)

    def delete_topics(self, topics: list[str], **options: Any) -> dict[str, Future]:
        """Delete topics. Returns futures of `None`, by topic."""
        return self._by_name(topics, "delete_topics", list(topics), options)

    def create_partitions(self, new_partitions: list[NewPartitions], validate_only: bool = False,
                          **options: Any) -> dict[str, Future]:
        """Add partitions to topics. Returns futures of `None`, by topic."""
        rows = [[it.topic, it.new_total_count, it.replica_assignment or []] for it in new_partitions]
        asked = {"topics": rows, "validate_only": bool(validate_only)}
        return self._by_name([it.topic for it in new_partitions], "create_partitions", asked, options)

    def describe_topics(self, topics: TopicCollection, **options: Any) -> dict[str, Future]:
        """Describe topics. Returns futures of `TopicDescription`, by topic."""
        names = list(topics.topic_names)

        def ask(call: Call) -> tuple:
            rights = call("topic_operations", names) if options.get("include_authorized_operations") else None
            return call("describe_topics", names), _nodes(call("describe_cluster", None)), rights

        def answer(found: tuple, name: str) -> TopicDescription:
            parts, nodes, rights = found
            topic = value_of(parts[name])

            def these(ids: list[int]) -> list[Node]:
                return [nodes.get(it) or Node(it, None, None) for it in ids]

            partitions = [TopicPartitionInfo(index, nodes.get(leader), these(replicas), these(isr))
                          for index, leader, replicas, isr in topic["partitions"]]
            allowed = rights and list(map(AclOperation, value_of(rights[name])))
            return TopicDescription(name, topic["id"], topic["is_internal"], partitions, allowed)

        return self._each(names, options, answer, ask)

    def describe_cluster(self, **options: Any) -> Future:
        """Describe the cluster. Returns a future of `DescribeClusterResult`."""
        def answer(call: Call) -> DescribeClusterResult:
            cluster = call("describe_cluster", None)
            nodes, allowed = _nodes(cluster), None
            if options.get("include_authorized_operations"):
                allowed = list(map(AclOperation, call("cluster_operations", None)))
            return DescribeClusterResult(nodes.get(cluster["controller"]), list(nodes.values()), cluster["id"], allowed)

        return self._one(options, answer)

    def describe_configs(self, resources: list[ConfigResource], **options: Any) -> dict[ConfigResource, Future]:
        """Describe the configuration of resources. Returns futures of a dict of `ConfigEntry` by name."""
        return self._each(resources, options, _configs)

    def incremental_alter_configs(self, resources: list[ConfigResource], validate_only: bool = False,
                                  **options: Any) -> dict[ConfigResource, Future]:
        """Apply each resource's `incremental_configs`. Returns futures of `None`."""
        changes = {resource: [(it.name, it.incremental_operation.name, it.value) for it in resource.incremental_configs]
                   for resource in resources}
        return self._each(resources, options, lambda call, it: _alter(call, it, changes[it], validate_only))

    def alter_configs(self, resources: list[ConfigResource], validate_only: bool = False,
                      **options: Any) -> dict[ConfigResource, Future]:
        """Apply each resource's `set_config`, and delete all its other overrides. Returns futures of `None`."""
        def answer(call: Call, resource: ConfigResource) -> None:
            own = {ResourceType.TOPIC: 1, ResourceType.GROUP: 8}.get(resource.restype, 2 if resource.name else 3)
            wanted = resource.set_config_dict
            gone = [it.name for it in _configs(call, resource).values() if it.source == own and it.name not in wanted]
            changes = [(name, "DELETE", None) for name in gone] + [(name, "SET", it) for name, it in wanted.items()]
            _alter(call, resource, changes, validate_only)

        return self._each(resources, options, answer)

    def list_consumer_groups(self, states: Iterable[ConsumerGroupState] | None = None,
                             types: Iterable[ConsumerGroupType] | None = None, **options: Any) -> Future:
        """List consumer groups. Returns a future of `ListConsumerGroupsResult`."""
        def answer(call: Call) -> ListConsumerGroupsResult:
            groups = [ConsumerGroupListing(name, not protocol, _state(state), _TYPES[kind.lower()])
                      for name, protocol, state, kind in call("list_groups", {"states": [], "types": []})
                      if protocol in ("", "consumer") and kind.lower() in _TYPES]
            groups = [it for it in groups if (not states or it.state in states) and (not types or it.type in types)]
            return ListConsumerGroupsResult(groups, [])

        return self._one(options, answer)

    def list_groups(self, group: str | None = None, timeout: float | None = -1) -> list[GroupMetadata]:
        """Describe all consumer groups, or one. Blocks until the result is available."""
        deadline, groups = Deadline(timeout), []
        for name, protocol, _, kind in self._call("list_groups", {"states": [], "types": []}, deadline):
            if group in (None, name) and kind.lower() in _TYPES:
                it = self._call("describe_group", name, deadline)
                broker, members = BrokerMetadata(*it["coordinator"][:3]), [GroupMember(*row[:3]) for row in it["members"]]
                groups.append(GroupMetadata(name, broker, it["state"], protocol, it["assignor"], members))
        return groups

    def describe_consumer_groups(self, group_ids: list[str], **options: Any) -> dict[str, Future]:
        """Describe groups. Returns futures of `ConsumerGroupDescription`; a group that does not exist is `DEAD`."""
        def assignment(places: list | None) -> MemberAssignment | None:
            return None if places is None else MemberAssignment([TopicPartition(*at) for at in places])

        def answer(call: Call, name: str) -> ConsumerGroupDescription:
            try:
                it = call("describe_group", name)
            except KafkaException as exception:
                if exception.args[0] != KafkaError.GROUP_ID_NOT_FOUND:
                    raise
                return ConsumerGroupDescription(name, True, [], "", ConsumerGroupState.DEAD, None)
            members = [MemberDescription(member, client, host, assignment(has), instance, assignment(target))
                       for member, client, host, instance, has, target in it["members"]]
            return ConsumerGroupDescription(name, not it["protocol_type"], members, it["assignor"], _state(it["state"]),
                                            Node(*it["coordinator"]), None, _TYPES[it["type"]])

        return self._each(group_ids, options, answer)

    def delete_consumer_groups(self, group_ids: list[str], **options: Any) -> dict[str, Future]:
        """Delete groups. Returns futures of `None`, by group."""
        return self._each(group_ids, options, lambda call, name: call("delete_group", name))

    def list_consumer_group_offsets(self, list_consumer_group_offsets_request: list[ConsumerGroupTopicPartitions],
                                    **options: Any) -> dict[str, Future]:
        """List the committed offsets of the given partitions, or of all that have one.

        Returns futures of `ConsumerGroupTopicPartitions`, by group.
        """
        wanted = {it.group_id: it.topic_partitions for it in list_consumer_group_offsets_request}

        def answer(call: Call, name: str) -> ConsumerGroupTopicPartitions:
            marks = {at: part["ok"] for at, part in _parts(call("group_offsets", name)).items()}
            places = map(place, wanted[name]) if wanted[name] else marks
            return ConsumerGroupTopicPartitions(name, [marked(at, *marks.get(at, ())) for at in places])

        return self._each(wanted, options, answer)

    def alter_consumer_group_offsets(self, alter_consumer_group_offsets_request: list[ConsumerGroupTopicPartitions],
                                     **options: Any) -> dict[str, Future]:
        """Alter committed offsets.

        Returns futures of `ConsumerGroupTopicPartitions`, by group. A partition that failed has its `error`
        set.
        """
        wanted = {group.group_id: {place(it): mark(it) for it in group.topic_partitions}
                  for group in alter_consumer_group_offsets_request}

        def answer(call: Call, name: str) -> ConsumerGroupTopicPartitions:
            asked = {"group": name, "offsets": [[*at, *it] for at, it in wanted[name].items()]}
            partitions = [marked(at, *it) for at, it in wanted[name].items()]
            try:
                errors = {at: error_of(part) for at, part in _parts(call("alter_offsets", asked)).items()}
            except KafkaException as exception:
                if exception.args[0].code() < 0:
                    raise
                # The broker has said it of each partition, and the client has made one error of that.
                errors = dict.fromkeys(wanted[name], exception.args[0])
            for partition in partitions:
                partition.error = errors[place(partition)]
            return ConsumerGroupTopicPartitions(name, partitions)

        return self._each(wanted, options, answer)

    def list_offsets(self, topic_partition_offsets: dict[TopicPartition, OffsetSpec],
                     isolation_level: IsolationLevel = IsolationLevel.READ_UNCOMMITTED,
                     **options: Any) -> dict[TopicPartition, Future]:
        """Look up offsets. Returns futures of `ListOffsetsResultInfo`."""
        rows = [[*place(it), spec._value] for it, spec in topic_partition_offsets.items()]
        asked = {"partitions": rows, "committed": isolation_level == IsolationLevel.READ_COMMITTED}
        return self._by_partition(topic_partition_offsets, "list_offsets", asked, options,
                                  lambda it: ListOffsetsResultInfo(it[0], it[1], it[2] if it[2] >= 0 else None))

    def delete_records(self, topic_partition_offsets: list[TopicPartition], **options: Any) -> dict[TopicPartition, Future]:
        """Delete the records before each offset, or all for `OFFSET_END`. Returns futures of `DeletedRecords`."""
        rows = [[*place(it), it.offset] for it in topic_partition_offsets]
        return self._by_partition(topic_partition_offsets, "delete_records", rows, options, DeletedRecords)

    def elect_leaders(self, election_type: ElectionType, partitions: list[TopicPartition] | None = None,
                      **options: Any) -> Future:
        """Elect leaders. Returns a future of a dict with a `KafkaError` or `None` for each partition."""
        asked = {"type": election_type.value, "partitions": None if partitions is None else list(map(place, partitions))}
        return self._one(options, lambda call: {
            marked(at): error_of(part) for at, part in _parts(call("elect_leaders", asked)).items()})

    def create_acls(self, acls: list[AclBinding], **options: Any) -> dict[AclBinding, Future]:
        """Create ACLs. Returns futures of `None`."""
        return self._each(acls, options, lambda call, it: call("create_acl", _acl(it)))

    def describe_acls(self, acl_binding_filter: AclBindingFilter, **options: Any) -> Future:
        """Describe the ACLs that match a filter. Returns a future of a list of `AclBinding`."""
        return self._one(options, lambda call: [AclBinding(*row) for row in call("describe_acls", _acl(acl_binding_filter))])

    def delete_acls(self, acl_binding_filters: list[AclBindingFilter], **options: Any) -> dict[AclBindingFilter, Future]:
        """Delete the ACLs that match the filters. Returns futures of lists of the deleted `AclBinding` objects."""
        return self._each(acl_binding_filters, options,
                          lambda call, it: [AclBinding(*row) for row in call("delete_acls", _acl(it))])

    def describe_user_scram_credentials(self, users: list[str] | None = None, **options: Any) -> Any:
        """Describe SCRAM credentials.

        Returns futures of `UserScramCredentialsDescription`, by user. Without users, returns one future of a
        dict of all users.
        """
        def answer(parts: dict, user: str) -> UserScramCredentialsDescription:
            infos = [ScramCredentialInfo(ScramMechanism(code), iterations) for code, iterations in value_of(parts[user])]
            return UserScramCredentialsDescription(user, infos)

        def everybody(call: Call) -> dict:
            parts = call("describe_credentials", [])
            return {user: answer(parts, user) for user in parts}

        if not users:
            return self._one(options, everybody)
        return self._each(users, options, answer, lambda call: call("describe_credentials", users))

    def alter_user_scram_credentials(self, alterations: list[UserScramCredentialAlteration],
                                     **options: Any) -> dict[str, Future]:
        """Alter SCRAM credentials. Passwords are UTF-8. Returns futures of `None`, by user."""
        changes: dict[str, list] = {}
        for it in alterations:
            if isinstance(it, UserScramCredentialUpsertion):
                row = [it.scram_credential_info.mechanism.value, it.scram_credential_info.iterations, text(it.password)]
            else:
                row = [it.mechanism.value, None, None]
            changes.setdefault(it.user, []).append(row)
        return self._each(changes, options, lambda call, user: call("alter_credentials", {"user": user, "changes": changes[user]}))


def _settle(future: Future, work: Callable[[Any], Any], argument: Any) -> None:
    try:
        result = work(argument)
    except BaseException as exception:
        future.set_exception(exception)
    else:
        future.set_result(result)


def _parts(rows: list) -> dict[tuple[str, int], Any]:
    return {(topic, index): part for topic, index, part in rows}


def _nodes(cluster: dict) -> dict[int, Node]:
    return {node[0]: Node(*node) for node in cluster["nodes"]}


def _state(name: str) -> ConsumerGroupState:
    return _STATES.get(name, ConsumerGroupState.UNKNOWN)


def _acl(it: AclBinding) -> list:
    return [it.restype.value, it.name, it.resource_pattern_type.value, it.principal, it.host, it.operation.value,
            it.permission_type.value]


def _configs(call: Call, resource: ConfigResource) -> dict[str, ConfigEntry]:
    entries = {}
    asked = {"type": resource.restype.name, "name": resource.name}
    for name, value, source, is_read_only, is_sensitive, rows in call("describe_configs", asked):
        synonyms = {row[0]: ConfigEntry(*row, is_synonym=True) for row in reversed(rows)}
        is_default = source == ConfigSource.DEFAULT_CONFIG.value
        entries[name] = ConfigEntry(name, value, source, is_read_only, is_default, is_sensitive, False, synonyms)
    return entries


def _alter(call: Call, resource: ConfigResource, changes: list[tuple], validate_only: bool) -> None:
    rows = [[name, how, None if value is None else text(value)] for name, how, value in changes]
    call("alter_configs", {"type": resource.restype.name, "name": resource.name, "changes": rows,
                           "validate_only": bool(validate_only)})
