#!/usr/bin/env python3
"""The same requests to two brokers, and where their answers differ.

    differ.py REFERENCE TESTED [--requests N] [--seed N] [--api NAME ..] [--known FILE]

Each broker is HOST:PORT:SASL_PORT, with the settings of testing/suites/src/differ.rs.

Requests are made up by the schema, at any version, mostly sensible and sometimes not, in episodes with topics and groups of
their own. Every other episode follows one of `scenarios`. What each broker chooses for itself (ids, times, addresses, sizes) is left aside. Prints a line for each kind of
difference: how often, in how many episodes it came first, API, field, what the reference said and what the other one, and the
request that showed it first. FILE has a line for each kind that is explained: API, field and both answers, divided by tabs;
`*` is anything. Ends with 1 if others were seen. SIGTERM ends a run early, with what it has seen.
"""
import argparse, collections, fnmatch, gzip, hashlib, itertools, json, os, random, re, signal, socket, sys, time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.realpath(__file__)), ".."))
import raw
from scenarios import SCENARIOS, Scenario

EPISODE = 250
NOW = 1_700_000_000_000
# What the broker chooses, or what only the reference has.
MASKED = {"throttle_time_ms", "cluster_id", "host", "port", "session_id", "error_message", "producer_id", "total_bytes", "usable_bytes",
          "log_dir", "log_append_time_ms", "last_timestamp", "rack", "batch_index_error_message", "documentation", "incarnation_id",
          "finalized_features_epoch", "acknowledge_error_message", "status_detail"}
IDS = {"member_id", "leader"}
KEYS = ("name", "topic", "topic_id", "group_id", "resource_name", "config_name", "key", "partition_index", "partition", "index", "node_id", "broker_id", "member_id", "entity_type",
        "topic_name", "transactional_id", "user", "feature", "mechanism", "subtopology_id", "api_key", "first_offset")
# Lists whose differences are reported by the name of the item.
TABLES = ("configs", "api_keys", "supported_features", "finalized_features")
SUBSCRIPTION = bytes.fromhex("000100000001") + b"\x00\x01a" + bytes.fromhex("ffffffff00000000")
TOPIC, BROKER, LOGGER, CLIENT_METRICS, GROUP = 2, 4, 8, 16, 32
# By the type of resource: keys with their values, a good one first. None makes an answer depend on a clock or on a compressor.
CONFIGS = {
    TOPIC: {"retention.ms": ["9000000000000", "-1", "-2", " 9000000000001 "], "segment.bytes": ["1048576", "1048575", "x", "4294967296"], "cleanup.policy": ["delete", "compact", "compact,delete", "delete, compact", "keep", ""],
            "compression.type": ["uncompressed", "producer", "best"], "compression.gzip.level": ["5", "-1", "0", "10"], "min.insync.replicas": ["1", "2", "0"], "max.message.bytes": ["2000", "100", "-1"],
            "message.timestamp.type": ["CreateTime", "createtime"], "message.timestamp.before.max.ms": ["9000000000000", "1000", "-1"], "delete.retention.ms": ["5", "1.5"], "preallocate": ["false", "FALSE", "yes"],
            "min.cleanable.dirty.ratio": ["0.25", "1", "1.5"], "min.compaction.lag.ms": ["0", "9000000000001"], "max.compaction.lag.ms": ["9000000000000", "0"], "unclean.leader.election.enable": ["true", "1"],
            "leader.replication.throttled.replicas": ["0:1", "*", "0:1,1:1", "0", ""], "remote.storage.enable": ["false", "true"], "no.such.key": ["1"], "": ["1"]},
    BROKER: {"log.segment.bytes": ["2097152", "14", "x"], "message.max.bytes": ["1000000", "2500", "-1"], "log.cleaner.delete.retention.ms": ["7", "-1"], "log.cleanup.policy": ["delete", "keep"],
             "max.connections": ["5000", "-1"], "log.index.interval.bytes": ["1024", ""], "min.insync.replicas": ["1", "0"], "leader.replication.throttled.rate": ["1000000", "-1"], "auto.create.topics.enable": ["false"]},
    LOGGER: {"no.such.logger": ["INFO", "LOUD"]},
    CLIENT_METRICS: {"metrics": ["org.apache.kafka.", "*", "a,b", ""], "interval.ms": ["60000", "99", "3600001", "x"], "match": ["client_id=x.*", "client_id=x,client_software_name=y", "colour=red", "client_id"], "no.such.key": ["1"]},
    GROUP: {"consumer.session.timeout.ms": ["50000", "1", "70000", "x"], "consumer.heartbeat.interval.ms": ["6000", "0", "20000"], "share.auto.offset.reset": ["earliest", "by_duration:PT1H", "by_duration:x", "never"],
            "share.isolation.level": ["read_committed", "x"], "streams.num.standby.replicas": ["1", "9", "-1"], "no.such.key": ["1"]},
}
# What the active controller decides, and a broker acts on a moment later.
CHANGES = {"CreateTopics", "DeleteTopics", "CreatePartitions", "AlterConfigs", "IncrementalAlterConfigs", "AlterClientQuotas",
           "CreateAcls", "DeleteAcls", "AlterUserScramCredentials", "CreateDelegationToken", "RenewDelegationToken", "ExpireDelegationToken"}
# The newest stable version, where the schema has a later one.
STABLE = {"InitProducerId": 5}
# An entity whose quota shows how far a broker has followed the controller.
BEACON = [{"entity_type": "client-id", "entity_name": "beacon"}]
# Generated from the schema alone. The scenarios have the other APIs that clients send.
APIS = """Produce Fetch ListOffsets Metadata OffsetCommit OffsetFetch FindCoordinator JoinGroup Heartbeat LeaveGroup SyncGroup DescribeGroups ListGroups ApiVersions
CreateTopics DeleteTopics InitProducerId OffsetForLeaderEpoch DescribeConfigs CreatePartitions DeleteGroups OffsetDelete DescribeProducers DescribeClientQuotas AlterClientQuotas
DescribeCluster DescribeTopicPartitions ElectLeaders DescribeLogDirs AlterConfigs IncrementalAlterConfigs DeleteRecords DescribeQuorum ListConfigResources""".split()
OFTEN = {"Produce": 10, "Fetch": 8, "CreateTopics": 2, "DeleteTopics": .5, "DescribeConfigs": 3, "IncrementalAlterConfigs": 3, "DeleteRecords": 2, "ListOffsets": 5, "OffsetCommit": 5, "OffsetFetch": 4, "JoinGroup": 5, "SyncGroup": 4, "Metadata": 3}
# The fields that name the groups of requests that Apache Kafka answers differently for a hollow group.
GROUP_FIELDS = {"DeleteGroups": "groups_names", "DescribeGroups": "groups", "OffsetDelete": "group_id", "OffsetCommit": "group_id", "TxnOffsetCommit": "group_id"}


class Generated(Scenario):
    WEIGHTS = {api: OFTEN.get(api, 1) for api in APIS}

    def after_Produce(self, side, body, response):
        """Another producer takes over: Gracchus refuses the batches behind one that it expects to be retried."""
        if {3, 19, 100} & set(error_codes(response)):
            self.maker.producer_id += 1
            self.maker.sequence.clear()


class Mark:
    """Something that is called differently on each side."""
    def __init__(self, kind, name):
        self.kind, self.name = kind, name


class Side:
    def __init__(self, address, is_reference=False):
        self.is_reference = is_reference
        self.host, port, sasl_port = address.rsplit(":", 2)
        self.port, self.sasl_port, self.link = int(port), int(sasl_port), None
        self.ids, self.members, self.beacon = {}, {}, 1e9

    def call(self, api, version, body):
        if self.link is None:
            self.link = raw.Connection(self.host, self.port, client_id="differ", timeout=60)
        try:
            return self.link.call(api, version, self.resolve(body))
        except socket.timeout:
            self.link = None
            print(f"no answer from port {self.port}: {api} v{version} {json.dumps(printable(body))}", file=sys.stderr)
            return "no answer"
        except OSError:
            self.link = None
            return "closed"

    def bind(self, x):
        """A body with this side's values in place of a scenario's functions."""
        if isinstance(x, dict):
            return {k: self.bind(v) for k, v in x.items()}
        return [self.bind(v) for v in x] if isinstance(x, list) else x(self) if callable(x) else x

    def resolve(self, x):
        if isinstance(x, Mark):
            # An id that no topic has: clients keep those of topics that are gone.
            return self.ids.get(x.name, hashlib.md5(x.name.encode()).digest()) if x.kind == "topic" else self.members.get(x.name, "")
        if isinstance(x, dict):
            return {k: self.resolve(v) for k, v in x.items()}
        return [self.resolve(v) for v in x] if isinstance(x, list) else x

    def learn(self, api, body, answer):
        if not isinstance(answer, dict) or body.get("validate_only"):
            return
        if api in ("CreateTopics", "Metadata"):
            for t in answer.get("topics") or []:
                if t.get("topic_id", "0").strip("0") and t.get("name"):
                    self.ids[t["name"]] = bytes.fromhex(t["topic_id"])
        if api == "JoinGroup" and answer["error_code"] in (0, 79):
            self.members[body["group_id"]] = answer["member_id"]

    def is_hollow(self, group):
        """Whether a group is there without members, offsets or a protocol: one that only Apache Kafka keeps."""
        found = self.call("DescribeGroups", 5, {"groups": [group]})["groups"][0]
        return found["group_state"] == "Empty" and not found["protocol_type"] and not self.call("OffsetFetch", 7, {"group_id": group, "topics": None})["topics"]

    def has_deleted_maximum(self, topic: str, index: int) -> bool:
        """Whether ListOffsets names a record below the log start as the one with the largest timestamp."""
        asked = [{"replica_id": -1, "topics": [{"name": topic, "partitions": [{"partition_index": index, "current_leader_epoch": -1, "timestamp": t}]}]} for t in (-3, -2)]
        maximum, start = (self.call("ListOffsets", 7, body)["topics"][0]["partitions"][0]["offset"] for body in asked)
        return 0 <= maximum < start

    def settle(self):
        """Waits until the broker has acted on all that is decided. It shows a change before it acts on it, and the next one after."""
        asked = {"components": [{"entity_type": "client-id", "match_type": 0, "match": "beacon"}], "strict": True}
        for _ in range(2):
            self.beacon += 1
            self.call("AlterClientQuotas", 1, {"entries": [{"entity": BEACON, "ops": [{"key": "producer_byte_rate", "value": self.beacon}]}]})
            while [e["values"][0]["value"] for e in self.call("DescribeClientQuotas", 1, asked)["entries"]] != [self.beacon]:
                time.sleep(.001)

    def learn_ids(self, topics):
        """Older versions of CreateTopics do not tell them."""
        self.learn("Metadata", {}, self.call("Metadata", 12, {"topics": [{"name": t} for t in topics], "allow_auto_topic_creation": False}))

    def name_of(self, topic_id):
        return next((n for n, i in self.ids.items() if i.hex() == topic_id), "none" if not topic_id.strip("0") else "other")


class Maker:
    """Bodies of requests."""
    NOW = NOW

    def __init__(self, seed):
        self.r, self.seed, self.producer_id = random.Random(seed), seed, 1_000_000

    def requests(self, apis):
        """API, version and body, without end."""
        kinds = [k for s in SCENARIOS for k in (Generated, s) if any(a in apis and (k is Generated or a not in APIS) for a in k.WEIGHTS)]
        for episode, kind in enumerate(itertools.cycle(kinds)):
            self.begin(f"{self.seed}-{episode}")
            self.scenario = kind(self)
            weights = {a: w for a, w in kind.WEIGHTS.items() if a in apis or kind is not Generated}
            yield "CreateTopics", 7, {"topics": [{"name": t, "num_partitions": 2, "replication_factor": 1} for t in self.topics[:2]], "timeout_ms": 30000}
            yield from self.scenario.setup()
            for api in self.r.choices(list(weights), weights.values(), k=EPISODE):
                m = raw.MESSAGES[api + "Request"]
                version = self.r.randint(m.lo, m.hi)
                if kind is not Generated:
                    # Only the newest versions have the newer protocols.
                    version = min(m.hi if self.r.random() < .4 else version, STABLE.get(api, m.hi))
                yield api, version, self.scenario.body(api, version)
            # What is left behind would make every later list longer.
            yield from self.scenario.cleanup()
            for group in self.groups:
                yield "LeaveGroup", 2, {"group_id": group, "member_id": Mark("member", group)}
            for group in self.groups + [""]:
                yield "DeleteGroups", 2, {"groups_names": [group]}
            yield "AlterConfigs", 2, {"resources": [{"resource_type": kind, "resource_name": g} for kind in (GROUP, CLIENT_METRICS) for g in self.groups]}
            yield "AlterConfigs", 2, {"resources": [{"resource_type": BROKER, "resource_name": "1"}, {"resource_type": BROKER, "resource_name": "", "configs": [{"name": "min.insync.replicas", "value": "1"}]}]}
            yield "DeleteTopics", 5, {"topic_names": self.topics + ["e-missing"], "timeout_ms": 30000}

    def begin(self, episode):
        self.topics = [f"e{episode}-{x}" for x in "abc"]
        self.groups = [f"e{episode}-g{x}" for x in range(4)]
        self.sequence, self.generation = collections.Counter(), {}

    def topic(self):
        x = self.r.random()
        if x < .94 or self.api == "Fetch" and x > .98:
            return self.r.choice(self.topics)
        # What other episodes committed is for this one's Fetch and ListOffsets as good as random.
        return self.r.choice(["", "no such", "e-missing", ".."] + ["__consumer_offsets"] * (self.api not in ("Fetch", "ListOffsets", "OffsetForLeaderEpoch", "Produce", "DeleteTopics", "CreatePartitions", "AlterConfigs", "IncrementalAlterConfigs")))

    def topic_id(self, name):
        return Mark("topic", name)

    def group(self):
        return self.r.choice(self.groups) if self.r.random() < .97 else ""

    def body(self, api, version):
        self.api, self.version = api, version
        m = raw.MESSAGES[api + "Request"]
        body = self.fields(m.fields, version)
        # Fields that are made up one by one seldom fit each other, and would show little but refusals.
        if "group_id" in body:
            self.fit_member(body)
        if "resources" in body:
            body["resources"] = list({(x["resource_type"], x["resource_name"]): x for x in (self.resource() for _ in body["resources"])}.values())
        if api in ("CreateTopics", "CreatePartitions"):
            for topic in body["topics"]:
                self.fit_topic(topic)
        if api == "AlterClientQuotas":
            body["entries"] = [self.quota(body["entries"][0]["entity"])]
        if api == "DescribeClientQuotas":
            for part in body["components"]:
                part["match_type"], part["match"] = self.mostly(self.r.choice([(0, self.entity_name(part)), (1, None), (2, None)]), (part["match_type"], part["match"]))
        if api == "DescribeTopicPartitions":
            # Apache Kafka fails the whole request with an internal error for an empty name.
            body["topics"] = [t for t in body["topics"] if t["name"]]
        if api == "Produce":
            for topic in body["topic_data"]:
                for partition in topic["partition_data"]:
                    partition["records"] = self.records((topic["name"] if "name" in topic else topic["topic_id"].name, partition["index"]))
        return body

    def mostly(self, usual, *others):
        return usual if self.r.random() < .85 else self.r.choice(others)

    def fit_member(self, body):
        """A group has one member, for a second one would have the first one wait; that of the last group is static."""
        if self.api == "JoinGroup" and self.version < 5 and body["group_id"] == self.groups[-1]:
            body["group_id"] = self.groups[0]
        group = body["group_id"]
        if self.api == "OffsetCommit" and self.r.random() < .4:
            body.update(member_id="", generation_id_or_member_epoch=-1)
        elif self.api == "JoinGroup" or self.r.random() < .85:
            for part in (body, *body.get("members", [])[:1], *body.get("assignments", [])[:1]):
                part["member_id"] = Mark("member", group) if self.r.random() < .95 else "nobody"
                part["group_instance_id"] = "static" if group == self.groups[-1] else None
            for name in body.keys() & {"generation_id", "generation_id_or_member_epoch"}:
                body[name] = self.mostly(self.generation.get(group, 1), body[name])

    def fit_topic(self, topic):
        if self.r.random() < .8:
            topic["assignments"] = [] if self.api == "CreateTopics" else None
        elif self.api == "CreateTopics" and self.r.random() < .8:
            topic.update(num_partitions=-1, replication_factor=-1)
        if self.api == "CreateTopics":
            topic["configs"] = self.settings(TOPIC)

    def settings(self, kind):
        r, keys = self.r, CONFIGS.get(kind, CONFIGS[TOPIC])
        names = r.sample(list(keys), min(len(keys), r.choice([0, 1, 1, 1, 1, 2, 3])))
        value = lambda values: None if r.random() < .03 else r.choice([values[0], r.choice(values)])
        return [{"name": n, "value": value(keys[n]), "config_operation": r.choice([0] * 12 + [1, 1, 1, 2, 2, 3, 3])} for n in names]

    def resource(self):
        r = self.r
        kind = r.choice([TOPIC] * 12 + [BROKER] * 4 + [GROUP, CLIENT_METRICS] * 2 + [LOGGER])
        name = self.topic() if kind == TOPIC else self.mostly(r.choice(["1", ""]), "9", "x") if kind in (BROKER, LOGGER) else self.group()
        if self.api != "DescribeConfigs":
            # See the end of known.tsv.
            configs = [x for x in self.settings(kind) if (kind, name, x["name"], x["config_operation"]) != (BROKER, "1", "min.insync.replicas", 1)]
            return {"resource_type": kind, "resource_name": name, "configs": configs}
        # Two brokers differ in their addresses, folders and loggers.
        keys = list(CONFIGS[kind]) if kind in (BROKER, LOGGER) else r.choice([None, [x["name"] for x in self.settings(kind)]])
        return {"resource_type": kind, "resource_name": name, "configuration_keys": keys}

    def entity_name(self, part):
        return self.mostly(self.r.choice(["192.0.2.1", "192.0.2.2"] if part["entity_type"] == "ip" else ["x", "y"]), None, None, "")

    def quota(self, entity):
        """So generous that a default does not slow down the comparison."""
        for part in entity:
            part["entity_name"] = self.entity_name(part)
        keys = ["connection_creation_rate"] if entity[0]["entity_type"] == "ip" else ["producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"]
        names = dict.fromkeys(self.mostly(self.r.choice(keys), "nothing", "connection_creation_rate", "producer_byte_rate") for _ in range(self.r.choice([1, 1, 2])))
        return {"entity": entity, "ops": [{"key": n, "value": self.mostly(self.r.choice([1e8, 2e8]), 0.0, -1.0, 1e8 + .5, 1e10, 1e30), "remove": self.r.random() < .3} for n in names]}

    def fields(self, fields, v):
        return {f.name: self.field(f, v) for f in fields if f.lo <= v <= f.hi and (f.tag is None or self.r.random() < .1)}

    def field(self, f, v):
        r = self.r
        if f.name in ("transactional_id", "group_instance_id"):
            return None
        if f.nullable(v) and r.random() < .08 and f.name not in ("records", "groups") and not (self.api == "Metadata" and f.name == "name"):
            return None
        if f.type == "[]struct":
            made = [self.fields(f.fields, v) for _ in range(r.choice([1] * 14 + [2, 2, 3]))]
            # What stands in a request twice is merged by the one and answered twice by the other; no client sends it.
            named = lambda x: next((str(getattr(x[k], "name", x[k])) for k in KEYS if k in x), "")
            return list({named(x): x for x in made}.values())
        if f.type.startswith("[]"):
            made = [self.scalar(f, f.type[2:], v) for _ in range(r.choice([1] * 10 + [2, 2]))]
            return list({str(getattr(x, "name", x)): x for x in made}.values())
        return self.fields(f.fields, v) if f.type == "struct" else self.scalar(f, f.type, v)

    def scalar(self, f, t, v):
        r, n, pick = self.r, f.name, self.mostly
        if t == "uuid":
            # Metadata before version 12 knows ids and does not take them.
            return Mark("topic", self.topic()) if n == "topic_id" and not (self.api == "Metadata" and v < 12) else bytes(16)
        if t in ("bytes", "records"):
            return SUBSCRIPTION if n == "metadata" else b"x"
        if t == "boolean":
            return r.random() < (.15 if n == "validate_only" else .5)
        if t == "string":
            return self.text(n)
        choices = {
            "acks": (-1, -1), "timeout_ms": (30000, 30000), "num_partitions": (2, 1, 0, -1, 3), "count": (3, 2, 5, 0), "replication_factor": (1, -1, 0, 2), "session_timeout_ms": (1800000, 100, 10000000),
            "rebalance_timeout_ms": (1800000, 1700000), "max_wait_ms": (0, 0), "min_bytes": (0, 1), "max_bytes": (1000000, 1, 0), "partition_max_bytes": (1000000, 0, 1, 100), "isolation_level": (0, 1, 1),
            "session_epoch": (-1, -1), "session_id": (0, 0), "fetch_offset": (r.choice([0, 0, 1, 3]), 1, 3, 10, 1000, -1), "committed_offset": (1, 0, 7, -1, 1 << 40), "timestamp": (r.choice([-1, -2, -3, NOW + r.randrange(11)]), -2, -3, NOW, NOW + 5, 0, -4, -9),
            "current_leader_epoch": (-1, 0, 0, 1, 9), "leader_epoch": (0, -1, 3), "generation_id": (1, 1, 0, 2, -1), "generation_id_or_member_epoch": (1, -1, -1, -1, 0), "committed_leader_epoch": (-1, 0),
            "retention_time_ms": (-1, 1000000), "key_type": (0, 0), "resource_types": (r.choice(list(CONFIGS)), 0, 7), "election_type": (0, 1, 3), "replica_id": (-1, -1), "broker_ids": (1, 1, 9), "replica_epoch": (-1, -1),
            "transaction_timeout_ms": (60000, 0), "producer_id": (-1, -1), "producer_epoch": (-1, -1), "response_partition_limit": (2000, 1, 0), "match_type": (0, 1, 2, 5), "offset": (r.randrange(4), -1, -1, -2, 1000),
            "endpoint_type": (1, 1), "last_fetched_epoch": (-1, -1), "log_start_offset": (-1, -1), "high_watermark": (0, 5), "member_epoch": (-1, -1)}
        return pick(*choices[n]) if n in choices else pick(0, 1, 1, 2, 9, -1)

    def text(self, n):
        r = self.r
        if n in ("name", "topic", "topic_name", "topic_names", "resource_name") and self.api not in ("JoinGroup",):
            return self.topic()
        if n in ("group_id", "groups_names", "groups", "key", "coordinator_keys"):
            return self.group()
        known = {"member_id": [Mark("member", r.choice(self.groups)), "", "nobody"], "protocol_type": ["consumer"] * 9 + ["connect", ""], "protocol_name": ["range"] * 5 + ["other"], "name": ["range"] * 5 + ["roundrobin"],
                 "client_software_name": ["differ", "differ", "bad name!"], "client_software_version": ["1"], "entity_type": ["user", "client-id", "client-id", "ip", "group"], "match": ["x", "y"],
                 "states_filter": ["Stable", "Empty", "nonsense"], "types_filter": ["classic", "consumer", "nonsense"],
                 "committed_metadata": ["", "note"]}
        return r.choice(known.get(n, ["", "x"]))

    def records(self, partition):
        r, x = self.r, self.r.random()
        made = [(None if r.random() < .3 else b"k%d" % r.randrange(4), b"v%d" % i, [(b"h", b"1")] if r.random() < .1 else []) for i in range(r.choice([1, 1, 2, 5]))]
        stamps = [NOW + r.randrange(10) for _ in made]
        data = raw.batch(made, timestamps=stamps)
        if x < .25:
            # An idempotent producer, which now and then repeats itself, leaves a gap, or has another epoch.
            due = self.sequence[partition]
            sequence = self.mostly(due, 0, max(due - len(made), 0), due + 3)
            self.sequence[partition] += len(made) * (sequence == due)
            return raw.batch(made, timestamps=stamps, producer_id=self.producer_id, producer_epoch=self.mostly(1, 0, 1, 2), base_sequence=sequence)
        if x < .4:
            return raw.batch(made, timestamps=stamps, attributes=1, body=gzip.compress(data[61:], mtime=0))
        if x < .9:
            return data
        return r.choice([b"", data[:-3], data + data, raw.batch(made, timestamps=stamps, crc=1), raw.batch(made, timestamps=stamps, magic=1), raw.batch(made, timestamps=stamps, count=9), raw.batch([], timestamps=[NOW]), raw.batch([(b"k", b"x" * 3000)], timestamps=[NOW])])


def plain(x, side, name=""):
    """An answer without what its broker chose."""
    if isinstance(x, dict):
        if x.get("error_code") and "base_offset" in x:
            # Kafka says where the log begins with some refusals of records.
            x = x | {"log_start_offset": -1}
        return {k: plain(v, side, k) for k, v in x.items() if k not in MASKED and not k.startswith("_")}
    if isinstance(x, list):
        items = [plain(v, side, name) for v in x]
        order = lambda i: json.dumps([str(i.get(k)) for k in KEYS + ("entity",)] if isinstance(i, dict) else str(i))
        return sorted(items, key=order)
    if name == "topic_id":
        return side.name_of(x)
    if name in IDS and isinstance(x, str):
        return x if x.startswith("member-") else bool(x)
    if name == "records" and x is not None:
        found, heads = raw.records(x)
        return [[o, t if t < NOW + 1000 else "the broker's time", k and k.hex(), v and v.hex(), len(h)] for o, t, k, v, h in found] + [[h["base_offset"], h["attributes"], h["crc_ok"]] for h in heads]
    return x.hex() if isinstance(x, bytes) else x


def named(items):
    """The items of a list by their names, or else by position; one topic may be divided over several."""
    found = {}
    for position, x in enumerate(items):
        name = json.dumps(x["entity"]) if "entity" in x else next((str(x[k]) for k in KEYS if k in x), str(position))
        name += "".join(f"/{x[k]}" for k in ("resource_type", "source") if k in x)
        for k, v in found.get(name, {}).items():
            if isinstance(v, list) and any(isinstance(i, dict) for i in v + x[k]):
                x[k] = v + x[k]
        found[name] = x
    return found


def differences(a, b, path=""):
    if isinstance(a, dict) and isinstance(b, dict):
        for k in a:
            yield from differences(a[k], b.get(k), f"{path}.{k}" if path else k)
    elif isinstance(a, list) and isinstance(b, list) and all(isinstance(x, dict) for x in a + b):
        a, b = named(a), named(b)
        for name in {**a, **b}:
            if name in a and name in b:
                yield from differences(a[name], b[name], f"{path}[{name}]" if path.endswith(TABLES) else path)
            else:
                there = lambda side: "not there" if name not in side else "never joined" if side[name].get("protocol_type") == "" else "there"
                yield f"{path}[{name if any(t in path for t in TABLES) else ''}]", there(a), there(b)
    elif isinstance(a, list) and isinstance(b, list) and len(a) == len(b):
        for x, y in zip(a, b):
            yield from differences(x, y, path)
    elif a != b:
        short = lambda x: f"{len(x)} items" if isinstance(x, list) and len(json.dumps(x)) > 60 else json.dumps(x)[:80]
        yield path, short(a), short(b)


def error_codes(x):
    if isinstance(x, dict):
        return [code for k, v in x.items() for code in ([v] if k.endswith("error_code") else error_codes(v))]
    return [code for v in x for code in error_codes(v)] if isinstance(x, list) else []


def of_episode(api, answer, maker):
    """A listing without what the episode has not made."""
    if not isinstance(answer, dict):
        return answer
    if api == "DescribeLogDirs":
        for directory in answer["results"]:
            directory["topics"] = [t for t in directory["topics"] if t["name"][:2] != "__"]
    if api == "ListGroups":
        answer["groups"] = [g for g in answer["groups"] if g["group_id"] in maker.groups]
    if api == "DescribeClientQuotas" and answer["entries"]:
        answer["entries"] = [e for e in answer["entries"] if e["entity"] != BEACON]
    return answer


def printable(x):
    if isinstance(x, Mark):
        return f"<{x.kind} {x.name}>"
    if isinstance(x, dict):
        return {k: printable(v) for k, v in x.items()}
    return [printable(v) for v in x] if isinstance(x, list) else x.hex()[:80] if isinstance(x, bytes) else x


def main():
    p = argparse.ArgumentParser()
    p.add_argument("reference"), p.add_argument("tested"), p.add_argument("--known")
    p.add_argument("--requests", type=int, default=10000), p.add_argument("--seed", type=int, default=1), p.add_argument("--api", nargs="*"), p.add_argument("--show", metavar="REGEX", help="print the requests it is found in, with both answers"), p.add_argument("--slow", action="store_true", help="say where the time went")
    o = p.parse_args()
    known = [line.rstrip("\n").split("\t") for line in open(o.known) if line.strip() and line[0] != "#"] if o.known else []
    sides = [Side(o.reference, is_reference=True), Side(o.tested)]
    served = [{k["api_key"]: (k["min_version"], k["max_version"]) for k in s.call("ApiVersions", 2, {})["api_keys"]} for s in sides]
    for side in sides:
        # The coordinators take a moment at first.
        for api, version, body in (("FindCoordinator", 3, {"key": "g"}), ("OffsetFetch", 7, {"group_id": "g", "topics": None}), ("InitProducerId", 4, {"transactional_id": None, "transaction_timeout_ms": 1000}),
                                   ("FindCoordinator", 3, {"key": "t", "key_type": 1}), ("ListTransactions", 0, {}), ("FindCoordinator", 6, {"key_type": 2, "coordinator_keys": ["g:AAAAAAAAAAAAAAAAAAAAAg:0"]})):
            while any(error_codes(side.call(api, version, body))):
                time.sleep(.2)
    apis = [a for a in dict.fromkeys(APIS + [a for s in SCENARIOS for a in s.WEIGHTS]) if not o.api or a in o.api]
    if unknown := set(o.api or []) - set(apis):
        p.error(f"no requests are generated for {', '.join(sorted(unknown))}")
    left_out = [a for a in apis if raw.MESSAGES[a + "Request"].key in served[0].keys() - served[1].keys()]
    maker, seen, first, slow = Maker(o.seed), {}, collections.Counter(), collections.Counter()
    sent, succeeded, explained, episode = collections.Counter(), collections.Counter(), collections.Counter(), None
    stopped = []
    signal.signal(signal.SIGTERM, lambda *_: stopped.append(True))
    for number, (api, version, body) in zip(range(o.requests), maker.requests(apis)):
        if stopped:
            break
        if episode != maker.topics:
            episode, fresh = maker.topics, True
        called, groups = api, body.get(GROUP_FIELDS.get(api), [])
        if hollow := [g for g in ([groups] if isinstance(groups, str) else groups) if sides[0].is_hollow(g)]:
            called += " of a hollow group"
            if not isinstance(groups, str):
                # What is known of hollow groups must not excuse the others.
                body[GROUP_FIELDS[api]] = hollow
        if api == "ListOffsets" and (deleted := [t | {"partitions": [x]} for t in body["topics"] for x in t["partitions"] if x["timestamp"] == -3 and sides[0].has_deleted_maximum(t["name"], x["partition_index"])]):
            called, body["topics"] = "ListOffsets of a deleted record", deleted[:1]
        answers, bodies = [], [side.bind(body) for side in sides]
        for side, body in zip(sides, bodies):
            begun = time.monotonic()
            answer = maker.scenario.exchange(side, api, version, body)
            side.learn(api, body, answer)
            if api in CHANGES and not body.get("validate_only") and 0 in error_codes(answer):
                # The tested broker gets no such grace: it has to act before it answers.
                if side is sides[0]:
                    side.settle()
                if api == "CreateTopics" and version < 7:
                    side.learn_ids(t["name"] for t in answer["topics"])
            slow[api, side is sides[1]] += time.monotonic() - begun
            answers.append(of_episode(api, answer, maker))
        sent[api] += 1
        if isinstance(answers[0], dict) and not any(error_codes(answers[0])):
            succeeded[api] += 1
            if api == "JoinGroup":
                maker.generation[body["group_id"]] = answers[0]["generation_id"]
        elif api == "JoinGroup" and error_codes(answers[0]) == [25] and isinstance(body["member_id"], Mark):
            for side in sides:
                side.members.pop(body["group_id"], None)
        if o.show and re.search(o.show, json.dumps(printable(body))):
            print(number, api, f"v{version}", json.dumps(printable(body)), *(json.dumps(printable(a)) for a in answers), sep="\n    ")
        if answers[0] == answers[1]:
            continue
        new = False
        for kind in {(called, *d) for d in differences(*(plain(x, s) for x, s in zip(answers, sides)))}:
            if rule := next((k for k in known if all(fnmatch.fnmatchcase(x, y) for x, y in zip(kind, k))), None):
                explained["\t".join(rule)] += 1
                continue
            if fresh and kind not in seen:
                print(f"request {number}:", *kind, f"v{version}", json.dumps(printable(body))[:600], file=sys.stderr)
            seen.setdefault(kind, [0, f"request {number} v{version} {json.dumps(printable(body))}"])[0] += 1
            first[kind] += fresh
            new = True
        fresh = fresh and not new
    if o.slow:
        for (api, tested), seconds in slow.most_common(12):
            print(f"{seconds:8.1f} s in {api} at {'the tested' if tested else 'the reference'}", file=sys.stderr)
    print("without an error/sent:", ", ".join(f"{api} {succeeded[api]}/{sent[api]}" for api in apis))
    for rule, count in explained.most_common():
        print("explained", count, rule, sep="\t")
    for kind, (count, example) in sorted(seen.items(), key=lambda x: (-first[x[0]], -x[1][0])):
        print(count, first[kind], *kind, example[:600], sep="\t")
    print(f"{sum(sent.values())} requests of {len(sent)} APIs, {sum(succeeded.values())} without an error, seed {o.seed}: {len(seen)} kinds of differences unexplained, {len(explained)} explained; not served: {' '.join(left_out) or 'none'}")
    return 1 if seen or left_out else 0


if __name__ == "__main__":
    sys.exit(main())
