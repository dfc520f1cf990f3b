#!/usr/bin/env python3
"""The soak's load: churn.py BOOTSTRAP

Creates, uses and deletes topics, groups and transactional ids under names that are never reused, and overwrites the keys
of two compacted topics. For each line of input it prints the completed rounds, and the median and the 99th percentile
of the produce latency since the last line, in milliseconds. Any error or wrong result ends it.
"""

import itertools
import os
import sys
import threading
import time
import traceback
from collections.abc import Callable

import clients
from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewTopic

# A producer's metadata refresh must not create its deleted topic again.
CLIENT = clients.client(sys.argv[1]) | {"allow.auto.create.topics": False}
TIMEOUT = 60
RECORDS = 60
PADDING = b" " * 500
TIERED = {"remote.storage.enable": "true"}
COMPACTED = {"cleanup.policy": "compact", "segment.ms": "5000", "delete.retention.ms": "60000"}
CONFIGS = [{}, COMPACTED, TIERED]

admin = AdminClient(CLIENT)
numbers = itertools.count()
latencies: list[float] = []
completed: list[int] = []


def create(topic: str, config: dict[str, str]) -> None:
    admin.create_topics([NewTopic(topic, 3, 3, config=config)])[topic].result(TIMEOUT)


def write_in_transactions(producer: Producer, topic: str) -> None:
    for outcome, end in ((b"aborted", producer.abort_transaction), (b"committed", producer.commit_transaction)):
        producer.begin_transaction()
        for key in range(RECORDS):
            producer.produce(topic, outcome + PADDING, str(key))
        producer.flush(TIMEOUT)
        end(TIMEOUT)


def read_committed(consumer: Consumer, topic: str) -> None:
    consumer.subscribe([topic])
    keys, deadline = set(), time.monotonic() + TIMEOUT
    while len(keys) < RECORDS:
        assert time.monotonic() < deadline, f"{topic}: read {len(keys)} of {RECORDS} records"
        if (record := consumer.poll(1)) is not None:
            if record.error():
                raise KafkaException(record.error())
            assert record.value().startswith(b"committed"), f"{topic}: read an aborted record"
            assert record.key() not in keys, f"{topic}: read a record twice"
            keys.add(record.key())


def churn() -> None:
    number = next(numbers)
    name, config = f"churn-{number}", CONFIGS[number % len(CONFIGS)]
    create(name, config)
    own = CLIENT | {"client.id": name}
    producer = Producer(own | {"transactional.id": name})
    producer.init_transactions(TIMEOUT)
    write_in_transactions(producer, name)
    # A tiered topic is read once its records have had time to leave the disks.
    time.sleep(12 if config is TIERED else 1)
    group = {"group.id": name, "group.protocol": ("classic", "consumer")[number % 2]}
    consumer = Consumer(own | group | {"auto.offset.reset": "earliest", "enable.auto.commit": False})
    read_committed(consumer, name)
    producer.begin_transaction()
    positions = consumer.position(consumer.assignment())
    producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata(), TIMEOUT)
    producer.commit_transaction(TIMEOUT)
    consumer.close()
    # The group and the transactional id are left to expire.
    admin.delete_topics([name])[name].result(TIMEOUT)
    completed.append(number)


def overwrite() -> None:
    producer = Producer(CLIENT | {"enable.idempotence": True, "linger.ms": 0})
    for number in itertools.count():
        errors, began = [], time.monotonic()
        topic, value = ("table", "tiered-table")[number % 2], PADDING if number % 7 else None
        producer.produce(topic, value, str(number % 501), on_delivery=lambda error, _, to=errors: to.append(error))
        producer.flush(TIMEOUT)
        assert errors == [None], f"{topic}: {errors}"
        latencies.append((time.monotonic() - began) * 1000)
        time.sleep(0.03)


def repeat(work: Callable[[], None]) -> None:
    try:
        while True:
            work()
    finally:
        traceback.print_exc()
        os._exit(1)


create("table", COMPACTED)
create("tiered-table", COMPACTED | TIERED)
for work in [overwrite] + [churn] * 6:
    threading.Thread(target=repeat, args=(work,), daemon=True).start()
print("started", flush=True)
for _ in sys.stdin:
    times = sorted(latencies)
    latencies.clear()
    print(len(completed), times[len(times) // 2], times[len(times) * 99 // 100], flush=True)
# Interpreter shutdown would wait for the clients' threads.
os._exit(0)
