#!/usr/bin/env python3
"""Shows the fault of librdkafka that load.py avoids, against librdkafka's own mock broker. Fails once it is fixed.

A partition that is revoked during its ListOffsets request is fetched anyway. Those records can be delivered at its next
assignment, whatever offset that starts at."""
import sys
import time

import clients
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

PARTITIONS, RECORDS, ROUNDS = range(4), 200, 30
producer = Producer({"test.mock.num.brokers": 1, "test.mock.broker.rtt": 300, "log_level": 3})
broker, = producer.list_topics("t", 30).brokers.values()
for partition in list(PARTITIONS) * RECORDS:
    producer.produce("t", b"x", partition=partition)
producer.flush(30)
for _ in range(ROUNDS):
    consumer = Consumer({"bootstrap.servers": f"{broker.host}:{broker.port}", "group.id": clients.GROUP, "enable.auto.commit": False})
    consumer.get_watermark_offsets(TopicPartition("t", 0), 30)
    consumer.commit(offsets=[TopicPartition("t", p, RECORDS) for p in PARTITIONS], asynchronous=False)
    consumer.assign([TopicPartition("t", p, OFFSET_BEGINNING) for p in PARTITIONS])
    time.sleep(0.2)
    consumer.unassign()
    time.sleep(3)
    consumer.assign([TopicPartition("t", p) for p in PARTITIONS])
    stale = [message.offset() for message in consumer.consume(100, 2) if not message.error()]
    consumer.close()
    if stale:
        print(f"the committed offset is {RECORDS}, and {len(stale)} records from offset {stale[0]} were delivered")
        sys.exit(0)
sys.exit("no record before the committed offset was delivered")
