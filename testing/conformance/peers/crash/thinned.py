#!/usr/bin/env python3
"""Load for logs that the broker thins out: thinned.py BOOTSTRAP NOTES COMPACTED RETAINED RETENTION_BYTES

Makes both topics, with small segments. An idempotent producer (acks=all) writes keyed records and tombstones to COMPACTED,
and records of 1,000 bytes to RETAINED. Appends to NOTES what was acknowledged: `TOPIC PARTITION OFFSET KEY NUMBER`, with
NULL for the number of a tombstone. The line `hold` is answered with `held` once all that was sent is acknowledged, and
`go on` ends that. Goes on through any number of broker crashes until its standard input closes.
"""
import itertools, os, random, select, sys

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "suites", "lib"))
import suite

suite.in_venv("confluent-python", "confluent-kafka==2.16.2")
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

BOOTSTRAP, NOTES, COMPACTED, RETAINED, RETENTION_BYTES = sys.argv[1:]
CLIENT = {"bootstrap.servers": BOOTSTRAP, "reconnect.backoff.ms": 20, "reconnect.backoff.max.ms": 100}
SEGMENTS = {"segment.bytes": "1048576", "segment.ms": "250", "file.delete.delay.ms": "200"}
# Some keys change all the time; the others outlive many cleanings, and fill more than one segment of each partition.
HOT_KEYS, KEYS = 100, 6000
notes = open(NOTES, "a", buffering=1)


def give_up(why):
    print(why, file=sys.stderr, flush=True)
    os._exit(1)


def delivered(error, m):
    if error is not None:
        give_up(f"{m.topic()}: {error}")
    number = "NULL" if m.value() is None else m.value().split(b" ")[0].decode()
    notes.write(f"{m.topic()} {m.partition()} {m.offset()} {m.key().decode()} {number}\n")


def write_some():
    for n in itertools.islice(numbers, 40):
        key, value = f"k{choice.randrange(choice.choice([HOT_KEYS, KEYS]))}", f"{n} ".ljust(1000, "x")
        producer.produce(COMPACTED, None if choice.random() < 0.2 else value, key, on_delivery=delivered)
        if n % 4 == 0:
            producer.produce(RETAINED, value, key, on_delivery=delivered)


admin = AdminClient(CLIENT)
compaction = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01", "delete.retention.ms": "2000"}
for made in admin.create_topics([
    NewTopic(COMPACTED, 2, 1, config=SEGMENTS | compaction),
    NewTopic(RETAINED, 1, 1, config=SEGMENTS | {"retention.bytes": RETENTION_BYTES}),
]).values():
    made.result()
del admin
producer = Producer(CLIENT | {
    "enable.idempotence": True, "linger.ms": 2, "delivery.timeout.ms": 2147483647, "batch.size": 65536,
    "retry.backoff.ms": 20, "retry.backoff.max.ms": 100, "topic.metadata.refresh.interval.ms": 1000,
})
numbers, choice, orders, is_held = itertools.count(), random.Random(1), open(0, "rb", buffering=0), False
print("started", flush=True)
while True:
    if is_held or select.select([orders], [], [], 0.04)[0]:
        order = orders.readline()
        if not order:
            os._exit(0)
        is_held = order == b"hold\n"
        if is_held:
            if producer.flush(120):
                give_up("records were not acknowledged within 120 s")
            print("held", flush=True)
    # Little waits for a broker that is gone: newer values would hide what it has lost.
    elif len(producer) < 200:
        write_some()
    producer.poll(0)
