// Generated from crates/views by `UPDATE=1 cargo test -p gracchus-views --lib`. Times are milliseconds since 1970.

/**
 * A rule of who may do what.
 */
export type Acl = {
/**
 * As `User:alice`; `User:*` is everybody.
 */
principal: string,
/**
 * `allow` or `deny`.
 */
permission: string,
/**
 * `read`, `write`, `create`, `delete`, `alter`, `describe`, `describe-configs`, `alter-configs`, `cluster-action`,
 * `idempotent-write`, `create-tokens`, `describe-tokens`, `two-phase-commit` or `all`.
 */
operation: string,
/**
 * `topic`, `group`, `cluster`, `transactional-id`, `delegation-token` or `user`.
 */
resource: string,
/**
 * `*` is all; the cluster's is `kafka-cluster`.
 */
name: string,
/**
 * `literal` or `prefixed`.
 */
pattern: string,
/**
 * An address, a network or `*`.
 */
host: string, };

/**
 * What came of a change.
 */
export type Applied = {
/**
 * What was done, as a sentence.
 */
message: string,
/**
 * The parts that were refused while others were done, each with its reason.
 */
failures: Array<string>, };

/**
 * A broker, and its share of the partitions.
 */
export type Broker = { id: number, address: string, rack: string | null,
/**
 * Registered, and not there.
 */
fenced: boolean, leads: number, copies: number, };

/**
 * A client that a broker has served in the last hour.
 */
export type BrokerClient = { client_id: string, principal: string, host: string, software: string | null, connections: number,
/**
 * The broker has reached a limit, so topics or other clients may be missing.
 */
truncated: boolean, produced_bytes: number,
/**
 * When it last produced to each topic.
 */
produced_ms: { [key in string]: number }, };

/**
 * All about one broker.
 */
export type BrokerPage = { broker: Broker,
/**
 * False if it is fenced or timed out.
 */
responds: boolean,
/**
 * `leader`, `voter` or `observer`.
 */
quorum_role: string | null, replicas: Array<BrokerReplica>, log_dirs: Array<LogDir>, report: NodeReport | null, clients: Array<BrokerClient> | null, left_out: Array<LeftOut>, };

/**
 * A replica on a broker.
 */
export type BrokerReplica = { topic: string, partition: number, state: ReplicaState, leader: number | null, bytes: number | null, };

/**
 * Something to be done to a cluster. It is planned first; what is applied is the `change` of that plan.
 */
export type Change = { "kind": "create_topic", topic: string, partitions?: number, replication_factor?: number, settings: { [key in string]: string }, } | { "kind": "clone_topic", from: string, topic: string, } | { "kind": "add_partitions", topic: string, partitions: number, } | { "kind": "empty_topic", topic: string,
/**
 * Only these.
 */
partitions?: Array<number>,
/**
 * Filled in by the plan.
 */
exact?: Emptying,
/**
 * Only the records before this offset.
 */
before?: number, } | { "kind": "delete_topics", topics: Array<string>,
/**
 * Filled in by the plan: a topic that is made anew meanwhile stays.
 */
ids?: Array<string>, } | { "kind": "alter_settings", owner: Owner, settings: { [key in string]: string | null }, } | { "kind": "reset_offsets", group: string,
/**
 * As `orders` or `orders:0,1`; none are all that it reads.
 */
topics: Array<string>, to: ResetTo, } | { "kind": "delete_groups", groups: Array<string>, } | { "kind": "delete_offsets", group: string,
/**
 * As `orders` or `orders:0,1`.
 */
topics: Array<string>, } | { "kind": "abort_hanging", topic: string, partition: number, start_offset: number, } | { "kind": "end_transaction", id: string, } | { "kind": "set_user", user: string, password: Password, } | { "kind": "delete_users", users: Array<string>, } | { "kind": "create_acls", acls: Array<Acl>, } | { "kind": "delete_acls", acls: Array<Acl>, } | { "kind": "alter_quota", entity: { [key in string]: string | null }, values: { [key in string]: number | null }, } | { "kind": "elect_leaders",
/**
 * As `orders` or `orders:0,1`; none are all.
 */
topics: Array<string>, } | { "kind": "move_replicas", moves: Array<Placement>,
/**
 * Bytes a second for each broker; without it the brokers throttle by themselves.
 */
throttle?: number, } | { "kind": "cancel_moves",
/**
 * As `orders` or `orders:0,1`; none are all.
 */
topics: Array<string>, } | { "kind": "register_schema", subject: string,
/**
 * `AVRO`, `PROTOBUF` or `JSON`.
 */
schema_type: string, schema: string, references: Array<SchemaReference>, } | { "kind": "set_compatibility", subject?: string,
/**
 * Such as `BACKWARD` or `FULL_TRANSITIVE`.
 */
level: string, } | { "kind": "delete_subject", subject: string,
/**
 * Only this version.
 */
version?: number,
/**
 * For good: records that were written with it may not be read any more.
 */
permanent: boolean, };

/**
 * Figures of one unit over time.
 */
export type Chart = { title: string, unit: Unit, series: Array<Series>, };

/**
 * A cluster and its brokers.
 */
export type Cluster = {
/**
 * Its id.
 */
cluster: string, features: { [key in string]: number }, brokers: Array<Broker>, };

/**
 * The last hour of all brokers together.
 */
export type ClusterActivity = {
/**
 * The brokers that the charts include.
 */
brokers: Array<number>,
/**
 * Those that are offline or have no report, as in Apache Kafka.
 */
missing_brokers: Array<number>, versions: Array<string>, times_ms: Array<number>, charts: Array<Chart>,
/**
 * The newest first.
 */
events: Array<Event>,
/**
 * When the broker that reported the events started.
 */
events_since_ms: number | null, };

/**
 * The nodes, their disks, and what moves between them.
 */
export type ClusterPage = { cluster: Cluster, quorum: Quorum | null, log_dirs: Array<LogDir>, moves: Array<Move>, throttles: Array<Throttle>, left_out: Array<LeftOut>, };

/**
 * One way in which a user can log in; most users have two.
 */
export type Credential = { user: string,
/**
 * `SCRAM-SHA-256` or `SCRAM-SHA-512`.
 */
mechanism: string, iterations: number, };

/**
 * A replica on its way to another directory of its broker.
 */
export type DirMove = { broker: number, from: string, to: string, };

/**
 * What an incident does to clients. A partition counts only under its worst effect.
 */
export type Effect = { severity: Severity, text: string,
/**
 * The first few, with users' topics before internal ones.
 */
topics: Array<string>, more_topics: number, };

/**
 * Which records of which topic go.
 */
export type Emptying = {
/**
 * The topic's.
 */
id: string,
/**
 * Whether the plan has said that its policy is widened for the while.
 */
is_compacted: boolean, before: Array<Position>, };

/**
 * A fencing, an election, an ISR change or a step of a reassignment.
 */
export type Event = { at_ms: number, severity: Severity, text: string,
/**
 * The first few that it affected.
 */
topics: Array<string>, };

/**
 * A figure, or words.
 */
export type Fact = { name: string, value: number | null, unit: Unit,
/**
 * Instead of the figure, or beside it.
 */
text: string | null,
/**
 * Somebody should look at it.
 */
is_trouble: boolean, };

/**
 * What is known of one thing, such as a disk.
 */
export type Facts = { title: string, facts: Array<Fact>, };

/**
 * Which clients write and which groups read topics.
 */
export type Flows = {
/**
 * Those with a producer or a group.
 */
topics: Array<TopicFlow>,
/**
 * Whether every online broker has reported its clients.
 */
has_all_producers: boolean, left_out: Array<LeftOut>, };

/**
 * A group with its members, and how far it is.
 */
export type Group = { group: string,
/**
 * `classic`, `consumer`, `share` or `streams`.
 */
type: string, state: string, assignor: string, coordinator: number, lag: number | null,
/**
 * The age of the oldest unread record. Measured on request.
 */
lag_ms?: number,
/**
 * By how many records a second the lag has recently grown.
 */
lag_trend?: number,
/**
 * Offline partitions are missing from the lag.
 */
lag_is_partial?: boolean,
/**
 * Which of `read`, `delete` and `describe-configs` the console's user lacks.
 */
denied?: Array<string>, members: Array<Member>, partitions: Array<GroupPartition>,
/**
 * Of a streams group, by their ids.
 */
subtopologies?: { [key in string]: Subtopology },
/**
 * Why a streams group does not begin.
 */
not_ready?: string, };

/**
 * How far a group is in a partition.
 */
export type GroupPartition = { topic: string, partition: number,
/**
 * What is committed; of a share group, its start offset.
 */
offset: number | null, end: number | null, lag: number | null,
/**
 * The age of the oldest unread record. Measured on request.
 */
lag_ms?: number,
/**
 * Who reads it; null in a share group.
 */
member: string | null,
/**
 * Who reads it in a share group.
 */
members?: Array<string>, };

/**
 * A group in a list.
 */
export type GroupRow = { group: string,
/**
 * `classic`, `consumer`, `share` or `streams`.
 */
type: string, state: string, protocol_type: string,
/**
 * Records still to be read; null without offsets, and in the console's bare list.
 */
lag: number | null,
/**
 * The age of the oldest unread record. Measured on request.
 */
lag_ms?: number,
/**
 * By how many records a second the lag has recently grown.
 */
lag_trend?: number,
/**
 * Offline partitions are missing from the lag.
 */
lag_is_partial?: boolean,
/**
 * Which of `read`, `delete` and `describe-configs` the console's user lacks.
 */
denied?: Array<string>,
/**
 * Only among the console's figures.
 */
members?: number, };

/**
 * What is amiss; lists that are empty are what one wants. Partitions are named as `orders-0`.
 */
export type Health = { well: boolean, brokers: number, partitions: number,
/**
 * No controller leads: what is known of brokers is of before.
 */
without_controller: boolean,
/**
 * Brokers that are registered, and not there.
 */
fenced_brokers: Array<number>,
/**
 * Brokers that do not answer, and that the controller has not fenced so far.
 */
silent_brokers: Array<number>,
/**
 * Nobody leads them: they can be neither written nor read.
 */
without_leader: Array<string>,
/**
 * Fewer copies are in sync than `min.insync.replicas`: acks=all is refused.
 */
under_min_isr: Array<string>,
/**
 * Not all copies are in sync.
 */
under_replicated: Array<string>,
/**
 * A broker or directory with a copy is not there.
 */
offline_replicas: Array<string>,
/**
 * Nothing is amiss with these: copies that are being made are not missing.
 */
moving: number,
/**
 * Partitions that another than their first replica leads; nothing is amiss with these either.
 */
not_preferred: number,
/**
 * Topics with one copy in a cluster that could hold more, as one that has grown has them. It may be meant so.
 */
single_copy_topics: Array<string>, offline_log_dirs: Array<OfflineDir>,
/**
 * The first errors of each broker's tiered storage.
 */
remote_storage_errors: Array<string>,
/**
 * Full log directories, and logs that cannot be opened.
 */
local_storage_errors: Array<string>, };

/**
 * A topic's records a second, or a group's lag, since the user first looked at it; an hour at most.
 */
export type History = {
/**
 * The oldest first.
 */
times_ms: Array<number>, values: Array<number>, };

/**
 * A cause, with its effects.
 */
export type Incident = { severity: Severity, cause: string, advice: string, brokers: Array<number>,
/**
 * The worst first.
 */
effects: Array<Effect>, };

/**
 * A place that has a value for a setting.
 */
export type Layer = { from: string, source_name: string, name: string, value: string | null, };

/**
 * A part of a page that was denied or did not come; the rest is shown all the same.
 */
export type LeftOut = {
/**
 * The name of the field that is empty for it.
 */
part: string, reason: string,
/**
 * Whether the user lacks an ACL for it.
 */
denied: boolean, };

/**
 * A log directory of a broker.
 */
export type LogDir = { broker: number, path: string,
/**
 * Why it is out of use.
 */
trouble: string | null,
/**
 * It gets no new partitions.
 */
cordoned: boolean, partitions: number,
/**
 * Of its partitions.
 */
bytes: number,
/**
 * Of its disk.
 */
total_bytes: number | null, usable_bytes: number | null, };

export const METADATA_VERSIONS: Record<number, string> = {7: "3.3-IV3", 8: "3.4-IV0", 9: "3.5-IV0", 10: "3.5-IV1", 11: "3.5-IV2", 12: "3.6-IV0", 13: "3.6-IV1", 14: "3.6-IV2", 15: "3.7-IV0", 16: "3.7-IV1", 17: "3.7-IV2", 18: "3.7-IV3", 19: "3.7-IV4", 20: "3.8-IV0", 21: "3.9-IV0", 22: "4.0-IV0", 23: "4.0-IV1", 24: "4.0-IV2", 25: "4.0-IV3", 26: "4.1-IV0", 27: "4.1-IV1", 28: "4.2-IV0", 29: "4.2-IV1", 30: "4.3-IV0", 31: "4.4-IV0", 32: "4.4-IV1", 33: "4.4-IV2"};

/**
 * A member of a group.
 */
export type Member = { member: string, instance: string | null, client: string, host: string,
/**
 * As `orders-0`.
 */
partitions: Array<string>,
/**
 * In a streams group, like the next two.
 */
process?: string, endpoint: string | null, tasks?: Tasks, };

/**
 * A partition on its way to other brokers or directories.
 */
export type Move = { topic: string, partition: number, replicas: Array<number>, adding_replicas: Array<number>, removing_replicas: Array<number>, log_dirs: Array<DirMove>, bytes_copied: number,
/**
 * Of all new copies together.
 */
bytes: number, held_up_by: string | null, };

/**
 * The topics or groups that figures are wanted of: 200 at most.
 */
export type Names = { names: Array<string>, };

/**
 * What only a node itself knows.
 */
export type NodeReport = { node: number, version: string, started_ms: number,
/**
 * When the values of all charts were taken: the last hour, the oldest first.
 */
times_ms: Array<number>, charts: Array<Chart>,
/**
 * Of disks, journals, recovery, scrubbing.
 */
facts: Array<Facts>,
/**
 * Its clock when it wrote this.
 */
now_ms: number, open_files: number | null, open_files_max: number | null,
/**
 * What it has seen happen in the cluster, the newest first.
 */
events: Array<Event>, };

/**
 * A log directory that is out of use.
 */
export type OfflineDir = { broker: number, path: string,
/**
 * Why, and what its broker does about it.
 */
trouble: string, };

/**
 * What a reset does in a partition.
 */
export type OffsetMove = { topic: string, partition: number, before: number | null,
/**
 * Afterwards.
 */
offset: number, lag_before: number | null,
/**
 * Afterwards.
 */
lag: number | null, };

/**
 * The first page. Topics, partitions and groups are counted as far as one may describe them.
 */
export type Overview = { cluster: Cluster, topics: number, groups: number | null, health: Health | null,
/**
 * The causes of what `health` lists, the worst first.
 */
incidents: Array<Incident>,
/**
 * What the user may do to the cluster, in the words of ACLs; null where that is not told.
 */
operations: Array<string> | null, left_out: Array<LeftOut>, };

/**
 * Whose settings.
 */
export type Owner = { kind: OwnerKind,
/**
 * A broker's is its id; the cluster's is empty.
 */
name: string, };

/**
 * What has settings.
 */
export type OwnerKind = "topic" | "broker" | "cluster" | "group";

/**
 * Where a partition is, and what it holds.
 */
export type Partition = { partition: number, leader: number | null,
/**
 * The first is the preferred leader.
 */
replicas: Array<number>, isr: Array<number>, adding_replicas: Array<number>, removing_replicas: Array<number>, eligible_leader_replicas: Array<number> | null, last_known_eligible_leader_replicas: Array<number> | null, offline_replicas: Array<number> | null, start: number | null, end: number | null, records: number | null, bytes: number | null,
/**
 * For a tiered partition, the size in the bucket. `bytes` is the local size.
 */
remote_bytes: number | null,
/**
 * For a tiered partition, the size of the closed segments that are not uploaded yet.
 */
upload_lag_bytes: number | null, };

/**
 * A password. It comes back empty in a plan's `change`: who applies that puts it in again.
 */
export type Password = string;

/**
 * A broker's share of a placement.
 */
export type PlacedBroker = {
/**
 * Its counts are of the chosen topics.
 */
broker: Broker,
/**
 * The first few hundred, with unhealthy partitions first.
 */
replicas: Array<BrokerReplica>, };

/**
 * The brokers that a partition is to be on; the first is its preferred leader.
 */
export type Placement = { topic: string, partition: number, replicas: Array<number>, };

/**
 * What a change would do. Nothing was changed for it.
 */
export type Plan = { title: string, steps: Array<Step>,
/**
 * Of a reset, instead of steps.
 */
offsets: Array<OffsetMove>, warnings: Array<string>,
/**
 * Something is lost that cannot be brought back.
 */
is_destructive: boolean,
/**
 * The same for a shell, a command a line, without secrets.
 */
command: string,
/**
 * Made exact, to be applied. Secrets are empty in it (a user's password, the value of a secret setting): put them in again.
 */
change: Change, };

/**
 * An offset of a partition.
 */
export type Position = { topic: string, partition: number, offset: number, };

/**
 * A producer that a partition remembers.
 */
export type Producer = { topic: string, partition: number,
/**
 * Where its open transaction begins.
 */
start_offset: number | null, producer_id: number, producer_epoch: number, coordinator_epoch: number, last_timestamp: number, host: string | null,
/**
 * Since when its transaction is open.
 */
open_since: number | null,
/**
 * Its transactional id, where that was looked up.
 */
id: string | null, };

/**
 * The controllers, and who else has the metadata log.
 */
export type Quorum = { leader: number, leader_epoch: number, high_watermark: number, replicas: Array<QuorumReplica>, };

/**
 * How far a node is in the metadata log.
 */
export type QuorumReplica = { node: number, directory: string | null,
/**
 * `leader`, `voter` or `observer`.
 */
role: string, log_end_offset: number, lag: number, last_fetch_ms: number | null, last_caught_up_ms: number | null, endpoints: Array<string>, };

/**
 * The limits of some clients.
 */
export type Quota = {
/**
 * Names by `user`, `client-id` or `ip`; null is the default of all that have none of their own.
 */
entity: { [key in string]: string | null },
/**
 * By `producer_byte_rate`, `consumer_byte_rate`, `request_percentage`, `controller_mutation_rate` or, of an `ip`,
 * `connection_creation_rate`.
 */
values: { [key in string]: number }, };

/**
 * The groups that read a topic, each with its lag in that topic alone.
 */
export type Readers = { groups: Array<GroupRow>, left_out: Array<LeftOut>, };

/**
 * One broker's copy of a partition.
 */
export type Replica = { partition: number, broker: number, log_dir: string, bytes: number,
/**
 * By how many offsets it is behind its leader; null where that is not told.
 */
lag: number | null, };

/**
 * Where the replicas of some topics are.
 */
export type ReplicaMap = { brokers: Array<PlacedBroker>, partitions: number,
/**
 * Partitions whose replicas are all in one rack, in a cluster with several.
 */
in_one_rack: number, };

/**
 * The worst first.
 */
export type ReplicaState = "offline" | "out_of_sync" | "leader" | "follower";

/**
 * Where a group is to go.
 */
export type ResetTo = { "kind": "earliest" } | { "kind": "latest" } | { "kind": "time", ms: number, } | { "kind": "offset", offset: number, } | { "kind": "shift", by: number, } | { "kind": "exact", offsets: Array<Position>, };

/**
 * A schema that another one imports.
 */
export type SchemaReference = { name: string, subject: string, version: number, };

/**
 * A line of a chart.
 */
export type Series = { name: string,
/**
 * One for each time; null is a gap.
 */
values: Array<number | null>, };

/**
 * A setting, and where its value comes from.
 */
export type Setting = { name: string,
/**
 * Null for a secret.
 */
value: string | null,
/**
 * In words, such as `topic` or `built in`.
 */
from: string,
/**
 * The same in Kafka's terms, such as `topic` or `default`.
 */
source_name: string, secret: boolean,
/**
 * Whether it is set for this very owner, so that it can be unset.
 */
own: boolean, is_default: boolean, read_only: boolean, built_in: string | null,
/**
 * What it does; only where details were asked for, like the next two.
 */
does?: string,
/**
 * Which values it takes, in words.
 */
takes?: string,
/**
 * All places that have a value for it: the first holds.
 */
layers?: Array<Layer>, };

/**
 * The worst first.
 */
export type Severity = "error" | "warning" | "info";

/**
 * One thing that changes.
 */
export type Step = { what: string,
/**
 * Null where it is not there yet.
 */
before: string | null,
/**
 * Null where it goes.
 */
after: string | null, };

/**
 * A part of a streams application.
 */
export type Subtopology = { reads: Array<string>, changelogs: Array<string>, };

/**
 * The tasks of a member of a streams group, as `1_0`.
 */
export type Tasks = { active: Array<string>, standby: Array<string>, warmup: Array<string>, };

/**
 * A setting that limits the moves of a broker.
 */
export type Throttle = { broker: number, name: string,
/**
 * Bytes a second.
 */
value: string,
/**
 * Where it is set, in words.
 */
from: string,
/**
 * The same in Kafka's terms.
 */
source_name: string, };

/**
 * A topic with its partitions.
 */
export type Topic = { topic: string, id: string, internal: boolean,
/**
 * Those that differ from the built-in defaults.
 */
settings: { [key in string]: string | null }, partitions: Array<Partition>, };

/**
 * The producers and the groups of one topic.
 */
export type TopicFlow = { topic: string, producers: Array<TopicProducer>, groups: Array<GroupRow>, };

/**
 * The names of all topics that one may describe, sorted.
 */
export type TopicNames = {
/**
 * Without the brokers' own.
 */
topics: Array<string>,
/**
 * The brokers' own.
 */
internal: Array<string>, };

/**
 * All about one topic but who reads it.
 */
export type TopicPage = { topic: Topic, replicas: Array<Replica>, producers: Array<Producer>,
/**
 * What the user may do to it, in the words of ACLs; null where that is not told.
 */
operations: Array<string> | null,
/**
 * Records a second.
 */
rate: number | null, left_out: Array<LeftOut>, };

/**
 * A client that has produced to a topic in the last hour.
 */
export type TopicProducer = { client_id: string, principal: string, last_ms: number, };

/**
 * A topic in a list. A figure is null where a leader does not tell it.
 */
export type TopicRow = { topic: string, partitions: number, replication_factor: number,
/**
 * At most: the marks of transactions, and what compaction took, count too.
 */
records: number | null,
/**
 * Of the leaders' copies.
 */
bytes: number | null, internal: boolean,
/**
 * Partitions with copies that are not in sync.
 */
under_replicated: number,
/**
 * Partitions without a leader.
 */
offline: number,
/**
 * Partitions with a leader that rejects acks=all.
 */
under_min_isr: number,
/**
 * The sum of the partitions' end offsets.
 */
written: number | null,
/**
 * Records a second; known from the console's second look on.
 */
rate?: number, };

/**
 * Who reads a topic, and whether it is still written to.
 */
export type TopicUse = { topic: string,
/**
 * Each with its lag in this topic alone.
 */
groups: Array<GroupRow>,
/**
 * The largest timestamp of its records.
 */
latest_ms: number | null,
/**
 * The user lacks Delete on it.
 */
delete_denied?: boolean, };

/**
 * What its coordinator knows of a transactional id.
 */
export type Transaction = { id: string, state: string,
/**
 * Whether readers of what is committed wait for it.
 */
open: boolean, started_ms: number | null, timeout_ms: number, producer_id: number, producer_epoch: number, coordinator: number,
/**
 * As `orders-0`.
 */
partitions: Array<string>, };

/**
 * All transactional ids, and the transactions that no coordinator will end.
 */
export type Transactions = { transactions: Array<Transaction>, hanging: Array<Producer>, left_out: Array<LeftOut>, };

/**
 * What a figure counts.
 */
export type Unit = "count" | "per_second" | "bytes" | "bytes_per_second" | "milliseconds" | "percent" | "time";
