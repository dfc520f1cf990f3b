#!/usr/bin/env python3
"""Fills the source of a mirror, as far as it is allowed to: write.py BOOTSTRAP COPIES

Makes the topics. Idempotent producers of every codec and two transactional ones, which abort one in five, write records of
every shape to the same partitions, through any number of failures. Bytes are those of committed keys and values. Orders:

    allow BYTES     write until there are so many in all
    written         answers `BYTES RECORDS ABORTED busy|idle`
    commit          two groups commit offsets in every partition, at its end and a little before; answers `committed`
"""
import os, random, sys, threading, time

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "chaos"))
import clients
from confluent_kafka import OFFSET_END, Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

CLIENT, COPIES = clients.client(sys.argv[1]), int(sys.argv[2])
PLAIN, TRANSACTIONS, BOTH, STAMPED = (
    clients.keys(["mirrored-" + topic]) for topic in ("plain:3", "transactions:3", "both:3", "stamped:1"))
ALL = PLAIN + TRANSACTIONS + BOTH + STAMPED
# Codec, whether in transactions, and share of the bytes: gzip is dear.
KINDS = [("none", False, .28), ("lz4", False, .2), ("snappy", False, .15), ("zstd", False, .1), ("gzip", False, .02),
         ("lz4", True, .15), ("none", True, .1)]
# A batch that a codec cannot shorten is sent without it.
POOL = b"".join(random.randbytes(220) + bytes(36) for _ in range(1 << 16))
allowed = 0


def stubbornly(call):
    for _ in range(3000):
        try:
            return call()
        except KafkaException as e:
            last = e
            time.sleep(0.1)
    raise last


class Writer(threading.Thread):
    def __init__(self, number, codec, transactional, share):
        super().__init__(daemon=True)
        self.transactional, self.share = transactional, share
        self.places = TRANSACTIONS + BOTH if transactional else PLAIN + BOTH + STAMPED
        self.bytes = self.records = self.aborted = self.sent = 0
        self.random, self.failures = random.Random(number), []
        self.producer = Producer(CLIENT | {
            "enable.idempotence": True, "compression.type": codec, "linger.ms": 20, "message.timeout.ms": 600_000,
            "retry.backoff.ms": 20, "retry.backoff.max.ms": 200, "delivery.report.only.error": True,
            "on_delivery": lambda error, _: self.failures.append(error),
        } | ({"transactional.id": f"writer-{number}", "transaction.timeout.ms": 600_000} if transactional else {}))

    def lacks(self):
        return allowed * self.share - self.bytes

    def send(self, wanted):
        """How many bytes and records it has sent."""
        size = count = 0
        now, choose = time.time_ns() // 1_000_000, self.random.randrange
        while size < wanted:
            self.sent += 1
            n, at = self.sent, choose(len(POOL) - 200_000)
            value = None if n % 101 == 0 else POOL[at:at + choose(200_000 if n % 20 == 1 else 16_000 if n % 2 else 300)]
            key = None if n % 7 == 0 else POOL[at + 9:at + 9 + choose(40)]
            headers = [("n", b"%d" % n), ("none", None), ("n", b""), ("größe", POOL[at:at + 20])][:n % 5]
            topic, partition = self.places[choose(len(self.places))]
            self.producer.produce(topic, value, key, partition=partition, headers=headers, timestamp=now - choose(600_000))
            size, count = size + len(value or b"") + len(key or b""), count + 1
        self.producer.flush()
        return size, count

    def transact(self, wanted, commits):
        """What has been committed."""
        self.producer.begin_transaction()
        sent = 0, 0
        try:
            sent = self.send(wanted)
        except KafkaException:
            commits = False
        while True:
            try:
                if commits:
                    self.producer.commit_transaction()
                    return sent
                self.producer.abort_transaction()
                self.aborted += sent[1]
                return 0, 0
            except KafkaException as e:
                if e.args[0].txn_requires_abort():
                    commits = False
                elif not e.args[0].retriable():
                    raise

    def run(self):
        if self.transactional:
            stubbornly(lambda: self.producer.init_transactions(30))
        while True:
            if self.lacks() <= 0:
                time.sleep(0.05)
                continue
            wanted = min(self.lacks(), self.random.randrange(1, 6_000_000))
            if self.transactional:
                size, count = self.transact(wanted, True)
                # After the commit, so that logs often end in what was aborted.
                if self.random.randrange(4) == 0 or not self.aborted:
                    self.transact(wanted / 4, False)
            else:
                size, count = self.send(wanted)
                if self.failures:
                    raise KafkaException(self.failures[0])
            self.records += count
            self.bytes += size


def ends():
    found = groups[0].offsets_for_times([TopicPartition(*place, OFFSET_END) for place in ALL], 10)
    if any(tp.error or tp.offset < 0 for tp in found):
        raise KafkaException(found)
    return found


def commit(group, offsets):
    if any(tp.error for tp in group.commit(offsets=offsets, asynchronous=False)):
        raise KafkaException("a commit is refused")


def give_up(failure):
    threading.__excepthook__(failure)
    os._exit(1)


threading.excepthook = give_up
admin = AdminClient(CLIENT)
new = [NewTopic(places[0][0], len(places), COPIES, config={"message.timestamp.type": "LogAppendTime"} if places is STAMPED else {})
       for places in (PLAIN, TRANSACTIONS, BOTH, STAMPED)]
for made in admin.create_topics(new, request_timeout=120).values():
    made.result()
groups = [Consumer(CLIENT | {"group.id": name, "isolation.level": "read_uncommitted"}) for name in ("at-the-end", "behind")]
stubbornly(ends)
writers = [Writer(number, *kind) for number, kind in enumerate(KINDS)]
for writer in writers:
    writer.start()
print("started", flush=True)
for order in sys.stdin:
    word, *rest = order.split()
    if word == "allow":
        allowed = int(rest[0])
    elif word == "written":
        state = "busy" if any(writer.lacks() > 0 for writer in writers) else "idle"
        print(*(sum(getattr(writer, count) for writer in writers) for count in ("bytes", "records", "aborted")), state, flush=True)
    else:
        for group, back in zip(groups, (0, 3)):
            offsets = [TopicPartition(tp.topic, tp.partition, max(tp.offset - back, 0)) for tp in stubbornly(ends)]
            stubbornly(lambda: commit(group, offsets))
        print("committed", flush=True)
os._exit(0)
