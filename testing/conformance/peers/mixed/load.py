#!/usr/bin/env python3
"""Each kind of producer and consumer that librdkafka has: load.py BOOTSTRAP PARTITIONS NOTES

What they do and note stands in testing/suites/src/mixed/load.rs.
"""
import concurrent.futures, itertools, os, sys, threading, time, traceback

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "suites", "lib"))
import suite

suite.in_venv("confluent-python", "confluent-kafka==2.16.2")
from confluent_kafka import Consumer, KafkaException, Producer, ShareConsumer, TopicPartition

TOPICS = [f"librdkafka-{kind}" for kind in ("plain", "idempotent", "transactional", "copied")]
PARTITIONS, PATIENCE_MS = int(sys.argv[2]), 600_000
notes = open(sys.argv[3], "wb", buffering=0)
busy, finishing = threading.Event(), threading.Event()


def note(*fields):
    notes.write(("\t".join(map(str, fields)) + "\n").encode())


def error(what):
    note("error", f"librdkafka {threading.current_thread().name}: {suite.clean(repr(what), 400)}")


def pause(seconds):
    """Sleeps so long, or a thirtieth of it while the load is busy."""
    time.sleep(seconds / 30)
    busy.wait(seconds)


# Each connection that a dead node loses is told of too, for logs: the client goes on by itself.
CLIENT = {"bootstrap.servers": sys.argv[1], "log_level": 4, "error_cb": lambda it: it.fatal() and error(it),
          "reconnect.backoff.max.ms": 1000, "enable.metrics.push": False}


# With more, a node that is just becoming the leader may refuse one request as not its own and the next as out of order.
# The library then takes a new epoch, and sends again what is written already (librdkafka #4953).
ONE_AT_A_TIME = {"max.in.flight.requests.per.connection": 1}


def producer_of(own):
    return Producer(CLIENT | {"acks": "all", "message.timeout.ms": PATIENCE_MS} | own)


def consumer_of(group, own):
    return Consumer(CLIENT | {"group.id": group, "isolation.level": "read_committed", "auto.offset.reset": "earliest",
                              "enable.auto.commit": False, "fetch.min.bytes": 100_000, "fetch.wait.max.ms": 1000} | own)


def retried(call, *arguments):
    """What the library says may be tried again, is."""
    while True:
        try:
            return call(*arguments)
        except KafkaException as failed:
            if not failed.args[0].retriable():
                raise
            time.sleep(0.1)


def transactional(name):
    producer = producer_of({"transactional.id": name, "transaction.timeout.ms": PATIENCE_MS} | ONE_AT_A_TIME)
    retried(producer.init_transactions)
    return producer


def place(message):
    return message.topic(), message.partition(), message.offset(), message.value().decode()


def produce(topic, own):
    producer = producer_of(own)
    for number in itertools.takewhile(lambda _: not finishing.is_set(), itertools.count()):
        producer.produce(topic, str(number), partition=number % PARTITIONS,
                         on_delivery=lambda failed, message: error(failed) if failed else note("acked", *place(message)))
        pause(0.2)
        producer.poll(0)
    producer.flush()
    note("done", topic)


def transact(producer, number, topic, records, more):
    """One transaction, of which each fourth is aborted; whether it was committed."""
    sent = []
    producer.begin_transaction()
    for partition, value in records:
        producer.produce(topic, value, partition=partition,
                         on_delivery=lambda failed, message: error(failed) if failed else sent.append(place(message)))
    more()
    producer.flush()
    commits = number % 4 != 3
    retried(producer.commit_transaction if commits else producer.abort_transaction)
    for record in sent:
        note("acked" if commits else "aborted", *record)
    return commits


def produce_in_transactions(topic):
    producer = transactional(topic)
    for number in itertools.takewhile(lambda _: not finishing.is_set(), itertools.count()):
        transact(producer, number, topic, [(i % PARTITIONS, str(i)) for i in range(3 * number, 3 * number + 3)], lambda: None)
        pause(0.6)
    note("done", topic)


def sound(messages):
    for message in messages:
        if message.error():
            error(message.error())
    return [message for message in messages if not message.error()]


def behind(messages):
    ends = {(message.topic(), message.partition()): message.offset() + 1 for message in messages}
    return [TopicPartition(*where, end) for where, end in ends.items()]


class Hung(Exception):
    """The library waits for a group's coordinator that has left the metadata, and asks nobody any more (librdkafka #5511).
    Only a new producer gets on; its start aborts the transaction."""


# Kept, for their end would wait too.
hung = []
senders = concurrent.futures.ThreadPoolExecutor(1000)


def send_offsets(producer, offsets, group):
    # On a thread, for the call keeps to no timeout then (#5456).
    try:
        senders.submit(retried, producer.send_offsets_to_transaction, offsets, group).result(12)
    except concurrent.futures.TimeoutError:
        raise Hung()


def copy(source, target):
    producer, consumer, numbers = transactional(target), consumer_of(target, {}), itertools.count()
    consumer.subscribe([source])
    while True:
        if not (messages := sound(consumer.consume(500, 0.6))):
            continue
        offsets = lambda: send_offsets(producer, behind(messages), consumer.consumer_group_metadata())
        try:
            is_copied = transact(producer, next(numbers), target, [(it.partition(), it.value()) for it in messages], offsets)
        except Hung:
            note("hung")
            producer.flush()
            hung.append(producer)
            producer, is_copied = transactional(target), False
        if not is_copied:
            for committed in coordinated(lambda: consumer.committed(consumer.assignment())):
                consumer.seek(TopicPartition(source, committed.partition, max(committed.offset, 0)))


# The library leaves it to its caller to ask again when the coordinator is away.
AWAY = {"NOT_COORDINATOR", "COORDINATOR_NOT_AVAILABLE", "COORDINATOR_LOAD_IN_PROGRESS", "REQUEST_TIMED_OUT", "_WAIT_COORD", "_TRANSPORT", "_TIMED_OUT"}


def coordinated(call):
    while True:
        try:
            places = call()
            for failed in filter(None, (it.error for it in places)):
                raise KafkaException(failed)
            return places
        except KafkaException as failed:
            if failed.args[0].name() not in AWAY:
                raise
            time.sleep(0.1)


def read(reader, messages):
    messages = sound(messages)
    for message in messages:
        note("read", reader, *place(message))
    return messages


def read_assigned():
    consumer = consumer_of("librdkafka-assigned", {})
    consumer.assign([TopicPartition(topic, partition, 0) for topic in TOPICS for partition in range(PARTITIONS)])
    while True:
        read("assigned", consumer.consume(5000, 1))


def read_in_group(protocol):
    while True:
        consumer, commits = consumer_of(f"librdkafka-{protocol}", {"group.protocol": protocol}), 0
        consumer.subscribe(TOPICS)
        try:
            while commits < 30:
                if offsets := behind(read(protocol, consumer.consume(5000, 0.7))):
                    for it in coordinated(lambda: consumer.commit(offsets=offsets, asynchronous=False)):
                        note("committed", protocol, it.topic, it.partition, it.offset)
                    commits += 1
        except KafkaException as failed:
            error(failed)
        consumer.close()


def read_shared():
    consumer = ShareConsumer(CLIENT | {"group.id": "librdkafka-share"})
    consumer.subscribe(TOPICS)
    while True:
        if not read("share", list(consumer.poll(0.5))):
            time.sleep(0.1)
        time.sleep(0.05)


def start(name, work, *arguments):
    def guarded():
        try:
            work(*arguments)
        except Exception as failed:
            traceback.print_exc()
            error(failed)

    threading.Thread(target=guarded, name=name, daemon=True).start()


start("plain", produce, TOPICS[0], {"enable.idempotence": False})
start("idempotent", produce, TOPICS[1], {"enable.idempotence": True, "compression.type": "zstd"} | ONE_AT_A_TIME)
start("transactional", produce_in_transactions, TOPICS[2])
start("copier", copy, TOPICS[1], TOPICS[3])
start("assigned", read_assigned)
start("classic", read_in_group, "classic")
start("consumer", read_in_group, "consumer")
start("share", read_shared)
print("started", flush=True)
for order in map(str.strip, sys.stdin):
    busy.set() if order == "busy" else busy.clear()
    if order == "finish":
        finishing.set()
os._exit(0)
