#!/usr/bin/env python3
"""Compares a mirror with its source by librdkafka: judge.py SOURCE TARGET LAG

The source is read as committed, the target with all that it holds. Each order is answered by one line, `equal BYTES RECORDS`
with all that has been compared, or `different: WHAT`. Nodes may fail meanwhile.

    compare     goes on up to where the source ends now, waiting for the target; then deletes compared records on both sides
    rest        the same when nothing is written any more, without deleting; and the target has nothing else, the same
                ends, the same offsets of groups, and the rules of access that are given to the source
    control     topics that are written by hand to both sides: each that differs has to be seen to, and the other not

The source's records are deleted LAG comparisons after the target's.
"""
import os, sys, time
from collections import deque

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "chaos"))
import clients
from confluent_kafka import OFFSET_END, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import (AclBinding, AclBindingFilter, AclOperation, AclPermissionType, AdminClient, NewTopic,
                                   ResourcePatternType, ResourceType)

FIELDS = "offset", "timestamp", "key", "value", "headers"
GROUPS = "at-the-end", "behind"
# The longest that nothing may happen.
PATIENCE = 240


class Different(Exception):
    pass


def patiently(call, seconds=PATIENCE):
    deadline = time.time() + seconds
    while True:
        try:
            return call()
        except (KafkaException, Different):
            if time.time() > deadline:
                raise
            time.sleep(0.2)


class Side:
    def __init__(self, name, bootstrap, isolation):
        self.name, self.client = name, clients.client(bootstrap)
        self.admin = AdminClient(self.client)
        self.reader = Consumer(self.client | {
            "group.id": "judge", "enable.auto.commit": False, "auto.offset.reset": "error", "isolation.level": isolation,
            "enable.partition.eof": True, "check.crcs": True, "fetch.wait.max.ms": 50, "fetch.queue.backoff.ms": 10,
            "fetch.error.backoff.ms": 100, "max.partition.fetch.bytes": 4_000_000,
        })
        self.groups = {name: Consumer(self.client | {"group.id": name, "isolation.level": "read_uncommitted"}) for name in GROUPS}

    def read(self, starts):
        """Yields (place, record), and (place, None) at each end that it meets."""
        self.reader.assign([TopicPartition(*place, offset) for place, offset in starts.items()])
        heard = time.time()
        try:
            while time.time() < heard + PATIENCE:
                for m in self.reader.consume(500, 0.05):
                    place = m.topic(), m.partition()
                    if m.error() is None:
                        heard = time.time()
                        yield place, (m.offset(), m.timestamp(), m.key(), m.value(), m.headers())
                    elif m.error().code() == KafkaError._PARTITION_EOF:
                        yield place, None
                    elif m.error().code() in (KafkaError._AUTO_OFFSET_RESET, KafkaError._BAD_MSG, KafkaError._BAD_COMPRESSION):
                        raise Different(f"{place} of the {self.name}: {m.error().str()}")
        finally:
            self.reader.unassign()

    def to_the_end(self, starts):
        held, open_ = {place: deque() for place in starts}, set(starts)
        for place, record in self.read(starts):
            if record is None:
                open_.discard(place)
                if not open_:
                    return held
            elif place in open_:
                held[place].append(record)
        raise Different(f"the {self.name} cannot be read to the end of {sorted(open_)}")

    def ends(self, places):
        found = self.groups[GROUPS[0]].offsets_for_times([TopicPartition(*place, OFFSET_END) for place in places], 10)
        if any(tp.error or tp.offset < 0 for tp in found):
            raise KafkaException(found)
        return {(tp.topic, tp.partition): tp.offset for tp in found}

    def committed(self, places):
        asked = [TopicPartition(*place) for place in places]
        return {(name, tp.topic, tp.partition): tp.offset for name, group in self.groups.items() for tp in group.committed(asked, 10)}

    def delete(self, starts):
        for deleted in self.admin.delete_records([TopicPartition(*place, offset) for place, offset in starts.items()], request_timeout=3).values():
            deleted.result()


class Comparison:
    """Of one topic."""

    def __init__(self, topic, partitions):
        self.starts = {(topic, partition): 0 for partition in range(partitions)}
        self.bytes = self.records = 0
        self.recent_starts: deque[dict[tuple[str, int], int]] = deque([dict(self.starts)], maxlen=int(sys.argv[3]) + 1)

    def go_on(self):
        wanted = {place: records for place, records in source.to_the_end(self.starts).items() if records}
        patiently(lambda: target.ends(self.starts))
        for place, copy in target.read({place: self.starts[place] for place in wanted}) if wanted else ():
            if copy is None or place not in wanted:
                continue
            record = wanted[place].popleft()
            if copy != record:
                field, ours, theirs = next(each for each in zip(FIELDS, copy, record) if each[1] != each[2])
                raise Different(f"{field} of {place} at {record[0]}: {theirs!r:.80} in the source, {ours!r:.80} in the target")
            self.starts[place] = record[0] + 1
            self.bytes += len(record[2] or b"") + len(record[3] or b"")
            self.records += 1
            if not wanted[place]:
                del wanted[place]
                if not wanted:
                    break
        if wanted:
            raise Different(f"missing in the target for {PATIENCE} s: { {place: records[0][0] for place, records in wanted.items()} }")

    def rest(self, seconds):
        self.go_on()
        for place, more in target.to_the_end(self.starts).items():
            if more:
                raise Different(f"more in the target: {len(more)} records of {place} from {more[0][0]} on")
        for what in "ends", "committed":
            patiently(lambda: self.same(what), seconds)

    def same(self, what):
        theirs, ours = (patiently(lambda: getattr(side, what)(self.starts)) for side in (source, target))
        if theirs != ours:
            raise Different(f"{what}: {theirs} in the source, {ours} in the target")


def compare():
    for each in comparisons:
        each.go_on()
        each.recent_starts.append(dict(each.starts))
        for side, starts in (source, each.recent_starts[0]), (target, each.starts):
            try:
                # Groups are a little behind the end.
                side.delete({place: max(offset - 50, 0) for place, offset in starts.items()})
            except KafkaException as e:
                print(f"the {side.name} deletes nothing this time: {e}", file=sys.stderr, flush=True)


def same_rules():
    rules = {
        AclBinding(ResourceType.TOPIC, "mirrored-", ResourcePatternType.PREFIXED, "User:a", "*", AclOperation.READ, AclPermissionType.ALLOW),
        AclBinding(ResourceType.TOPIC, "mirrored-both", ResourcePatternType.LITERAL, "User:a", "127.0.0.2", AclOperation.ALL, AclPermissionType.DENY),
        AclBinding(ResourceType.GROUP, "behind", ResourcePatternType.LITERAL, "User:b", "*", AclOperation.READ, AclPermissionType.ALLOW),
    }
    for made in source.admin.create_acls(list(rules)).values():
        made.result()
    every = AclBindingFilter(ResourceType.ANY, None, ResourcePatternType.ANY, None, None, AclOperation.ANY, AclPermissionType.ANY)
    if (found := set(target.admin.describe_acls(every).result())) != rules:
        raise Different(f"rules: {found} in the target")


def rest():
    patiently(same_rules, 60)
    for each in comparisons:
        if min(patiently(lambda: source.committed(each.starts)).values()) < 0:
            raise Different("the source has lost offsets of groups")
        each.rest(60)


def control():
    record = {"key": b"k", "value": b"v" * 1000, "headers": [("h", b"1")], "timestamp": time.time_ns() // 1_000_000}
    copies = {
        "equal": [record], "key": [record | {"key": None}], "value": [record | {"value": b"v" * 999 + b"w"}],
        "headers": [record | {"headers": [("h", b"2")]}], "timestamp": [record | {"timestamp": record["timestamp"] - 1}],
        "more": [record, record], "offset": [record], "ends": [record], "committed": [record],
    }
    for side in source, target:
        for made in side.admin.create_topics([NewTopic("control-" + name, 1, 2) for name in copies], request_timeout=120).values():
            made.result()
        patiently(lambda: side.ends([("control-" + name, 0) for name in copies]))
        producer = Producer(side.client | {"enable.idempotence": True})
        for name, copy in copies.items():
            for each in copy if side is target else [] if name in ("offset", "ends") else [record]:
                producer.produce("control-" + name, partition=0, **each)
        producer.flush()
    # A marker takes an offset: behind the record in one topic, before it in the other.
    producer = Producer(source.client | {"transactional.id": "control"})
    patiently(lambda: producer.init_transactions(30))
    for name, end in ("offset", producer.abort_transaction), ("offset", producer.commit_transaction), ("ends", producer.commit_transaction):
        producer.begin_transaction()
        producer.produce("control-" + name, partition=0, **record)
        producer.flush()
        end()
    patiently(lambda: target.groups["behind"].commit(offsets=[TopicPartition("control-committed", 0, 1)], asynchronous=False))
    for name in copies:
        patiently(lambda: seen(name), 30)


def seen(name):
    try:
        Comparison("control-" + name, 1).rest(0)
        verdict = "equal"
    except Different as e:
        verdict = str(e)
    if not verdict.startswith(name):
        raise Different(f"of the control `{name}` the judge says: {verdict}")


source, target = Side("source", sys.argv[1], "read_committed"), Side("target", sys.argv[2], "read_uncommitted")
topics = patiently(lambda: source.admin.list_topics(timeout=10)).topics
comparisons = [Comparison(name, len(topic.partitions)) for name, topic in topics.items() if name.startswith("mirrored-")]
print("started", flush=True)
for order in sys.stdin:
    try:
        {"compare": compare, "rest": rest, "control": control}[order.strip()]()
        print("equal", sum(each.bytes for each in comparisons), sum(each.records for each in comparisons), flush=True)
    except Different as e:
        print("different:", e, flush=True)
os._exit(0)
