#!/usr/bin/env python3
"""Load that remembers what a cluster promised: load.py BOOTSTRAP DIR idempotent|plain NAME:PARTITIONS..

Makes the topics, with three copies each. Producers (acks=all) write numbered records to every partition, and
the members of a group read and commit. Everything goes on through any number of failures until standard input says
`finish` and closes; then what is still held is delivered, and the group reads on to the end. Appends to DIR/events.tsv,
KEY being the place of a partition among all:

    acked MS KEY OFFSET VALUE       a producer was told that the record is there; OFFSET is None where it was not told where,
                                    as for a repetition whose first answer was lost long ago
    failed MS KEY VALUE ERROR       a producer gave up
    error MS WHAT                   a client raised an exception, such as a producer's fatal error
    assigned MS MEMBER KEY          a member begins with a partition
    polled MS MEMBER KEY OFFSET VALUE
    committed MS KEY OFFSET         the group was told that this is kept

The line `calm` slows the clients down to a trickle, and `busy` ends that.
"""
import os, sys, threading, time

import clients
from confluent_kafka import OFFSET_END, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

BOOTSTRAP, DIR, PRODUCER, TOPICS = sys.argv[1], sys.argv[2], sys.argv[3], sys.argv[4:]
KEYS = clients.keys(TOPICS)
KEY_OF = {place: key for key, place in enumerate(KEYS)}
CLIENT = clients.client(BOOTSTRAP)
PRODUCERS, MEMBERS = 3, 2
stopping, drained, busy = threading.Event(), threading.Event(), threading.Event()
busy.set()
events = open(os.path.join(DIR, "events.tsv"), "a", buffering=1)
lock = threading.Lock()
# The largest offset by partition: that producers were told of, and that the group has read.
told, reached = {}, {}


def note(what, *fields):
    with lock:
        events.write("\t".join(map(str, (what, time.time_ns() // 1_000_000, *fields))) + "\n")


def note_exception(raised: threading.ExceptHookArgs) -> None:
    note("error", " ".join(f"{raised.exc_type.__name__}: {raised.exc_value}".split()))
    threading.__excepthook__(raised)


def produce(number):
    life = 0
    while not stopping.is_set():
        produce_until_broken(f"{os.getpid()}-{number}-{life}")
        life += 1


def produce_until_broken(name):
    producer = Producer(CLIENT | {
        "enable.idempotence": PRODUCER == "idempotent", "acks": "all", "linger.ms": 2, "delivery.timeout.ms": 2147483647,
        "retry.backoff.ms": 20, "retry.backoff.max.ms": 200, "queue.buffering.max.messages": 3000,
        "request.timeout.ms": 10000,
        "debug": "eos",  # says why a producer bumps its epoch, which can duplicate records
    })
    broken = threading.Event()

    def delivered(error, message):
        key, value = KEY_OF[message.topic(), message.partition()], message.value().split(b" ")[0].decode()
        if error is None:
            note("acked", key, message.offset(), value)
            told[key] = max(told.get(key, -1), message.offset() or -1)
        else:
            note("failed", key, value, error.name())
            broken.set()

    n = 0
    while not stopping.is_set() and not broken.is_set():
        topic, partition = KEYS[n % len(KEYS)]
        try:
            # Now and then one that the journal leaves to the segment.
            # The first partition of each topic gets enough for its followers to defer their appends.
            padding = 200_000 if n % 997 == 996 else n % 400 + (8192 if partition == 0 else 0)
            value = f"{name}.{n} ".encode() + b"x" * padding
            producer.produce(topic, value, partition=partition, on_delivery=delivered)
            n += 1
        except BufferError:
            producer.poll(0.05)
        producer.poll(0)
        if n % 10 == 0:
            # Acknowledgements are noted when they come.
            due = time.monotonic() + 0.04
            while (left := due + (0 if busy.is_set() else 0.3) - time.monotonic()) > 0:
                time.sleep(min(left, 0.04))
                producer.poll(0)
    producer.flush(60)


def consume(member):
    consumer = Consumer(CLIENT | {
        "group.id": clients.GROUP, "enable.auto.commit": False, "auto.offset.reset": "earliest",
        "session.timeout.ms": 6000, "heartbeat.interval.ms": 500,
    })

    def assigned(_, partitions):
        for tp in partitions:
            note("assigned", member, KEY_OF[tp.topic, tp.partition])

    topics = sorted({topic for topic, _ in KEYS})
    consumer.subscribe(topics, on_assign=assigned)
    while not drained.is_set():
        all_ = consumer.consume(500, 0.1 if busy.is_set() else 0.4)
        got, errors = [m for m in all_ if m.error() is None], [m.error().str() for m in all_ if m.error()]
        for m in got:
            key = KEY_OF[m.topic(), m.partition()]
            note("polled", member, key, m.offset(), m.value().split(b" ")[0].decode())
            reached[key] = max(reached.get(key, -1), m.offset())
        if got:
            try:
                for tp in consumer.commit(asynchronous=False):
                    if tp.error is None and tp.offset >= 0:
                        note("committed", KEY_OF[tp.topic, tp.partition], tp.offset)
            except KafkaException:
                pass  # not acknowledged: nothing was promised
        for error in set(errors):
            print(f"{time.time():.3f} member {member}: {error}", file=sys.stderr, flush=True)
        # Where the coordinator moves just after an assignment, librdkafka says so and never begins with those partitions.
        if any("Failed to fetch committed offset" in error for error in errors):
            consumer.unsubscribe()
            consumer.subscribe(topics, on_assign=assigned)
    consumer.close()


def make_topics():
    admin = AdminClient(CLIENT)
    new = [NewTopic(name, num_partitions=int(count), replication_factor=3) for name, count in (t.split(":") for t in TOPICS)]
    for made in admin.create_topics(new, request_timeout=30).values():
        try:
            made.result()
        except KafkaException as e:
            if e.args[0].code() != KafkaError.TOPIC_ALREADY_EXISTS:
                raise


def wait_for_leaders():
    """Apache Kafka may refuse a producer's first batch while it makes the partition, and take the second: librdkafka
    then reports both as written."""
    consumer = Consumer(CLIENT | {"group.id": clients.GROUP})
    for _ in range(300):
        try:
            ends = consumer.offsets_for_times([TopicPartition(*place, OFFSET_END) for place in KEYS], 10)
            if all(tp.error is None and tp.offset >= 0 for tp in ends):
                return consumer.close()
        except KafkaException:
            pass  # not yet
        time.sleep(0.2)
    sys.exit("load: not all partitions have a leader that answers")


def commit_first_offsets() -> None:
    """Spares the members a ListOffsets request during their first rebalance: see revoked_fetch.py."""
    consumer = Consumer(CLIENT | {"group.id": clients.GROUP, "enable.auto.commit": False})
    for _ in range(100):
        try:
            offsets = consumer.committed([TopicPartition(*place) for place in KEYS], 10)
            if all(tp.offset >= 0 for tp in offsets):
                return consumer.close()
            absent = [TopicPartition(tp.topic, tp.partition, 0) for tp in offsets if tp.offset < 0 and tp.error is None]
            consumer.commit(offsets=absent, asynchronous=False)
        except KafkaException:
            time.sleep(0.2)  # The coordinator is still loading.
    sys.exit("load: cannot commit the group's first offsets")


threading.excepthook = note_exception
make_topics()
wait_for_leaders()
commit_first_offsets()
producers = [threading.Thread(target=produce, args=(i,), daemon=True) for i in range(PRODUCERS)]
members = [threading.Thread(target=consume, args=(i,), daemon=True) for i in range(MEMBERS)]
for thread in producers + members:
    thread.start()
print("started", flush=True)
while (order := sys.stdin.readline()) != "finish\n":
    if not order:
        os._exit(1)  # whoever started this is gone
    busy.set() if order == "busy\n" else busy.clear()
stopping.set()
for thread in producers:
    thread.join(90)
# A coordinator that has just moved waits for members that were silent: the group reads on when it is over them.
for _ in range(600):
    if all(reached.get(key, -1) >= offset for key, offset in told.items()):
        break
    time.sleep(0.1)
drained.set()
for thread in members:
    thread.join(30)
