#!/usr/bin/env python3
"""All that a cluster holds: read.py BOOTSTRAP NAME:PARTITIONS..

Waits up to a minute until all copies are in sync, and prints `behind TOPIC-PARTITION:IN,SYNC` where they are not. Then
prints `record KEY OFFSET VALUE` for each record, `end KEY OFFSET` and `committed KEY OFFSET` for each partition, KEY being
its place among all. Fails where a partition cannot be read to its end within three minutes.
"""
import os, sys, time

import clients
from confluent_kafka import OFFSET_END, Consumer, KafkaException, TopicPartition

KEYS = clients.keys(sys.argv[2:])
KEY_OF = {place: key for key, place in enumerate(KEYS)}
consumer = Consumer(clients.client(sys.argv[1]) | {
    "group.id": clients.GROUP, "enable.auto.commit": False, "auto.offset.reset": "error", "fetch.wait.max.ms": 50,
    "enable.partition.eof": False,
})
deadline = time.time() + 180


def patiently(call):
    while True:
        try:
            return call()
        except KafkaException as e:
            if time.time() > deadline:
                sys.exit(f"read: {e}")
            time.sleep(0.1)


def ends_of(places):
    """In one request to each leader."""
    found = {(tp.topic, tp.partition): tp for tp in consumer.offsets_for_times([TopicPartition(*p, OFFSET_END) for p in places], 10)}
    for tp in found.values():
        if tp.error is not None or tp.offset < 0:
            raise KafkaException(tp.error)
    return [found[place].offset for place in places]


def committed():
    found = consumer.committed([TopicPartition(*place) for place in KEYS], timeout=10)
    for tp in found:
        if tp.error is not None:
            raise KafkaException(tp.error)
    return found


def behind():
    topics = consumer.list_topics(timeout=5).topics.values()
    partitions = [(topic.topic, p) for topic in topics for p in topic.partitions.values()]
    return [f"behind {name}-{p.id}:{','.join(map(str, p.isrs))}" for name, p in partitions if len(p.isrs) < len(p.replicas)]


in_sync_by = time.time() + 60
while (late := patiently(behind)) and time.time() < in_sync_by:
    time.sleep(0.2)
if late:
    print("\n".join(late))
# A broker that was cut off from the controller until now leads in its own eyes, and says where its own log ends.
time.sleep(2)
ends = patiently(lambda: ends_of(KEYS))
unread = {key for key, end in enumerate(ends) if end > 0}
consumer.assign([TopicPartition(*KEYS[key], 0) for key in unread])
out = []
while unread:
    if time.time() > deadline:
        sys.exit(f"read: no end of {[(KEYS[key], ends[key]) for key in sorted(unread)]} after three minutes")
    for m in consumer.consume(10000, 0.1):
        key = KEY_OF[m.topic(), m.partition()]
        if m.error() is not None:
            if m.error().name() == "_AUTO_OFFSET_RESET":
                sys.exit(f"read: {KEYS[key]}: {m.error()}")
            continue
        if m.offset() < ends[key]:
            out.append(f"record {key} {m.offset()} {m.value().split(b' ')[0].decode()}")
        if m.offset() >= ends[key] - 1:
            unread.discard(key)
print("\n".join(out))
for key, end in enumerate(ends):
    print(f"end {key} {end}")
for tp in patiently(committed):
    print(f"committed {KEY_OF[tp.topic, tp.partition]} {tp.offset}")
sys.stdout.flush()
os._exit(0)
