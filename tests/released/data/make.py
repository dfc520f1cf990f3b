"""Writes fixtures with a released binary; see docs/contributing/releases.md. Needs confluent-kafka and GNU tar.

What a fixture must contain is taken from what was written, as confluent-kafka reads it back: no Gracchus tool is asked.
"""

import argparse
import base64
import json
import os
import signal
import subprocess
import tempfile
import time
import urllib.request
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicCollection, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

TIME = 1_790_000_000_000
WIDE = 8  # Enough dirty partitions for a node to start its journal.


def wait_until(condition):
    deadline = time.monotonic() + 180
    while not condition():
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.2)


def pack(directory, name, members):
    """Journals and preallocated files are mostly zeros: they are stored as sparse files."""
    with tempfile.TemporaryDirectory() as sparse:
        subprocess.run(["cp", "-r", "--sparse=always", *members, sparse], cwd=directory, check=True)
        archive = Path(__file__).resolve().parent / f"{name}.tar.gz"
        options = ["--sparse", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--use-compress-program=gzip -9n"]
        subprocess.run(["tar", *options, "-cf", archive, *members], cwd=sparse, check=True)
    print(archive.name, archive.stat().st_size, "bytes")


def shown(data):
    """Bytes as `gracchus consume -o json` prints them."""
    try:
        return None if data is None else data.decode()
    except UnicodeDecodeError:
        return {"base64": base64.b64encode(data).decode()}


def read(server, topic, partition, isolation="read_uncommitted"):
    settings = {"group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True, "fetch.wait.max.ms": 10}
    consumer = Consumer({"bootstrap.servers": server, "isolation.level": isolation, **settings})
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING)])
    messages = []
    while not (message := consumer.poll(60)).error():
        messages.append(message)
    assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
    consumer.close()
    return messages


def topic_id(admin, topic):
    """In Kafka's spelling, which is not librdkafka's."""
    described = admin.describe_topics(TopicCollection([topic]))[topic].result()
    return str(described.topic_id).replace("+", "-").replace("/", "_")


class Node:
    """A single node of the released binary, and the requests with expected responses that a test will make."""

    def __init__(self, options, directory):
        self.binary, self.directory, self.data = options.binary, directory, directory / "data"
        self.server, self.registry = f"127.0.0.1:{options.port}", f"http://127.0.0.1:{options.port + 1}"
        self.file, self.topics, self.checks = directory / "server.properties", {}, []
        self.file.write_text(f"""
            process.roles=broker,controller
            node.id=1
            controller.listener.names=CONTROLLER
            listeners=PLAINTEXT://{self.server},CONTROLLER://127.0.0.1:0
            log.dirs={self.data}
            log.retention.ms=-1
            log.cleaner.backoff.ms=200
            offsets.topic.replication.factor=1
            offsets.topic.num.partitions=2
            transaction.state.log.replication.factor=1
            transaction.state.log.min.isr=1
            transaction.state.log.num.partitions=2
        """)
        feature = []
        if options.format is not None:
            feature = ["--feature", f"gracchus.format={options.format}"]
            self.file.write_text(self.file.read_text() + f"""
                schema.registry.listener={self.registry}
                authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
                super.users=User:ANONYMOUS
            """)
        if (options.format or 0) >= 2:
            self.file.write_text(self.file.read_text() + f"""
                remote.log.storage.system.enable=true
                remote.log.storage.url=file://{directory}/bucket
                remote.backup.interval.ms=100
                log.retention.check.interval.ms=200
                log.initial.task.delay.ms=0
            """)
        self.offline("storage", "format", "--standalone", "--cluster-id", "ReleasedFixtureCluster", *feature)

    def offline(self, *arguments):
        subprocess.run([self.binary, *arguments, "--config", self.file], check=True, stdout=subprocess.DEVNULL)

    def start(self):
        log = self.directory / "server.log"
        self.process = subprocess.Popen([self.binary, "server", self.file], stdout=log.open("w"))
        wait_until(lambda: "Kafka Server started" in log.read_text())

    def stop(self, how):
        self.process.send_signal(how)
        assert self.process.wait() == (0 if how == signal.SIGTERM else -how)

    def tool(self, line, text=""):
        subprocess.run([self.binary, *line.split(), "-b", self.server], input=text.encode(), check=True, capture_output=True)

    def create(self, topic, partitions, **configs):
        configs = {key.replace("_", "."): value for key, value in configs.items()}
        admin = AdminClient({"bootstrap.servers": self.server})
        admin.create_topics([NewTopic(topic, partitions, 1, config=configs)])[topic].result()
        self.topics[topic] = partitions
        self.expect(f"topic describe {topic}", [[{"id": topic_id(admin, topic), "settings": configs}]])

    def producer(self, **settings):
        def delivered(error, _):
            assert error is None, error

        settings = {key.replace("_", "."): value for key, value in settings.items()}
        return Producer({"bootstrap.servers": self.server, "enable.idempotence": True, "on_delivery": delivered, **settings})

    def expect(self, request, response):
        self.checks.append([request, response])

    def expect_records(self, topic, partition, flag="", isolation="read_uncommitted"):
        records = [
            {
                "offset": it.offset(),
                "timestamp": it.timestamp()[1],
                "key": shown(it.key()),
                "value": shown(it.value()),
                "headers": [{"key": key, "value": shown(value)} for key, value in it.headers() or []],
            }
            for it in read(self.server, topic, partition, isolation)
        ]
        assert records, (topic, partition)
        self.expect(f"consume {topic} --partition {partition} --until-end{flag}", records)


def write_basics(node):
    """What every release can store: batches of each codec in several segments, topic configurations, group offsets."""
    node.create("orders", 2, max_message_bytes="500000", segment_ms="60000")
    for step, codec in enumerate(["none", "gzip", "snappy", "lz4", "zstd"]):
        producer = node.producer(compression_type=codec, linger_ms=200)
        records = [("text", f"{codec} " * 40), (None, "no key"), ("no value", None), (b"\xff", b"\x00\xfe"), ("", "")] * 2
        for number, (key, value) in enumerate(records):
            headers = [("codec", codec), ("null", None)]
            producer.produce("orders", value, key, number % 2, timestamp=TIME + step * 40_000 + number, headers=headers)
        producer.flush()
    consumer = Consumer({"bootstrap.servers": node.server, "group.id": "readers"})
    for offsets in [(1, 2), (7, 11)]:
        consumer.commit(offsets=[TopicPartition("orders", *it) for it in enumerate(offsets)], asynchronous=False)
    consumer.close()
    node.expect("group describe readers", [[{"partitions": [{"partition": 0, "offset": 7}, {"partition": 1, "offset": 11}]}]])


def write_compacted(node):
    node.create("compacted", 1, cleanup_policy="compact", segment_ms="60000", min_cleanable_dirty_ratio="0.01")
    producer = node.producer()
    for step in range(3):
        for key in range(5):
            value = None if (step, key) == (1, 4) else f"value {step}"
            producer.produce("compacted", value, f"key {key + step // 2 * 5}", timestamp=TIME + step * 100_000)
        producer.flush()
    wait_until(lambda: len(read(node.server, "compacted", 0)) == 10)


def write_transactions(node):
    """Committed with group offsets, aborted, committed, and one that stays open. Returns the producer of that one."""
    node.create("payments", 1)
    producer = node.producer(transactional_id="payer", transaction_timeout_ms=900_000)
    producer.init_transactions()
    consumer = Consumer({"bootstrap.servers": node.server, "group.id": "payers"})
    for offset, outcome in enumerate(["committed", "committed", "aborted", "open"], start=1):
        producer.begin_transaction()
        producer.produce("payments", f"{outcome} {offset}")
        producer.flush()
        if outcome != "open":
            producer.send_offsets_to_transaction([TopicPartition("orders", 0, offset)], consumer.consumer_group_metadata())
            producer.commit_transaction() if outcome == "committed" else producer.abort_transaction()
    consumer.close()
    node.expect_records("payments", 0, " --committed", "read_committed")
    node.expect("group describe payers", [[{"partitions": [{"partition": 0, "offset": 2}, {"partition": 1, "offset": None}]}]])
    node.expect("txn describe payer", [{"id": "payer", "timeout_ms": 900_000}])
    return producer


def write_schemas(node):
    fields = [{"name": "id", "type": "long"}, {"name": "note", "type": "string", "default": ""}]
    for version in (1, 2):
        schema = json.dumps({"type": "record", "name": "Order", "fields": fields[:version]}, separators=(",", ":"))
        body, headers = json.dumps({"schema": schema}).encode(), {"Content-Type": "application/json"}
        request = urllib.request.Request(f"{node.registry}/subjects/orders-value/versions", body, headers)
        registered = json.load(urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request))
        node.expect(f"GET /subjects/orders-value/versions/{version}", {"id": registered["id"], "schema": schema})
    node.topics["_schemas"] = 1


def write_access(node):
    for user in ("admin", "alice"):
        node.tool(f"user add {user} --password-file -", "sesame\n")
    node.tool("acl add alice --topic ord --prefix --operation describe")
    node.tool("quota set --user alice producer_byte_rate=1048576")
    node.tool("config set --all-brokers log.cleaner.threads=2")
    node.tool("config set --group readers consumer.session.timeout.ms=50000")
    login = "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-256 -X sasl.username=alice -X sasl.password=sesame"
    node.expect(f"topic list {login}", [[{"topic": "orders"}]])
    acl = {"principal": "User:alice", "host": "*", "permission": "allow", "operation": "describe"}
    node.expect("acl list", [[{**acl, "resource": "topic", "pattern": "prefixed", "name": "ord"}]])
    node.expect("quota list", [[{"entity": {"user": "alice"}, "values": {"producer_byte_rate": 1048576.0}}]])
    defaults = [{"name": "log.cleaner.threads", "value": "2"}, {"name": "min.insync.replicas", "value": "1"}]
    node.expect("config describe --all-brokers", [defaults])
    node.expect("config describe --group readers", [[{"name": "consumer.session.timeout.ms", "value": "50000"}]])


def write_tool_files(node):
    """The progress file of `produce --resume`: a second run writes only the new line."""
    node.tool("topic create lines -p 1")
    node.tool(f"produce lines --resume {node.directory}/progress", "a\nb\n")
    (node.directory / "input").write_text("a\nb\nc\n")
    node.expect("produce lines DIRECTORY/input --resume DIRECTORY/progress", [{"before": 2, "records": 1}])
    node.expect("consume lines --until-end", [{"offset": offset, "value": value} for offset, value in enumerate("abc")])
    return ["progress", "input"]


def write_journaled(node):
    """Writes until a round is in the journal, and returns the sizes that the segments had before that round."""
    node.create("wide", WIDE)
    producer = node.producer(linger_ms=200)
    for step in range(100):
        sizes = {it: it.stat().st_size for it in node.data.glob("wide-*/*.log")}
        values = [f"round {step} of partition {partition}".encode() for partition in range(WIDE)]
        for partition, value in enumerate(values):
            producer.produce("wide", value, partition=partition)
        producer.flush()
        journal = b"".join(it.open("rb").read(1 << 20) for it in node.data.glob("gracchus-journal-*"))
        if all(value in journal for value in values):
            return sizes
    raise AssertionError("no round went to the journal")


def write_tiered(node):
    """Remote segments, one of them with an aborted transaction, and the backup for `cluster restore`."""
    node.create("tiered", 1, remote_storage_enable="true", internal_segment_bytes="1024", local_retention_bytes="1")
    producer = node.producer(transactional_id="tiered")
    producer.init_transactions()
    for number in range(12):
        producer.begin_transaction()
        producer.produce("tiered", f"{number:0200}", timestamp=TIME + number)
        producer.flush()
        producer.abort_transaction() if number == 1 else producer.commit_transaction()
    wait_until(lambda: not (node.data / "tiered-0" / f"{0:020}.log").exists())
    node.expect_records("tiered", 0, " --committed", "read_committed")
    return ["bucket"]


def make_node(options, directory, how):
    node, members = Node(options, directory), ["data", "expected.json"]
    node.start()
    try:
        write_basics(node)
        if options.format is not None:
            write_compacted(node)
            write_schemas(node)
            write_access(node)
            members += write_tool_files(node)
            if options.format >= 1:
                # Level 1 shows on the disk only once a quorum was recovered.
                node.stop(signal.SIGTERM)
                node.offline("quorum", "recover", "--execute")
                node.start()
            if options.format >= 2:
                members += write_tiered(node)
            open_transaction = write_transactions(node)  # noqa: F841 (it stays open while its producer lives)
        sizes = write_journaled(node)
        for topic, partitions in node.topics.items():
            for partition in range(partitions):
                node.expect_records(topic, partition)
        node.stop(how)
    finally:
        node.process.kill()
    if how == signal.SIGKILL:
        # SIGKILL keeps the page cache. A power cut would have left the last round in the journal alone.
        for segment, size in sizes.items():
            os.truncate(segment, size)
    (directory / "expected.json").write_text("[\n" + ",\n".join(map(json.dumps, node.checks)) + "\n]\n")
    return members


def make_streams(options, directory, how):
    """The state directory of the example `counter`."""
    node = Node(options, directory)
    server = node.server
    node.start()
    try:
        # It would create its internal topics with three replicas.
        for topic in ("counter-in", "counter-out", "counter-by-key-repartition"):
            node.create(topic, 2)
        node.create("counter-counts-changelog", 2, cleanup_policy="compact")
        admin = AdminClient({"bootstrap.servers": server})
        producer = Producer({"bootstrap.servers": server})
        for number in range(100):
            producer.produce("counter-in", str(number), partition=0, timestamp=int(time.time()) * 1000 + number)
        assert producer.flush() == 0
        command = [options.counter, server, "counter", "classic", directory / "state"]
        counter = subprocess.Popen(command, stdout=subprocess.DEVNULL)
        try:
            wait_until(lambda: sum(len(read(server, "counter-out", it, "read_committed")) for it in range(2)) == 100)
            if how == signal.SIGKILL:
                time.sleep(40)  # Stores are written to the disk every 30 s.
            counter.send_signal(how)
            counter.wait()
        finally:
            counter.kill()
        topic = "counter-counts-changelog"
        lines = ["process " + (directory / "state/counter/process-id").read_text().strip()]
        for partition in range(2):
            changes = read(server, topic, partition, "read_committed")
            lines.append(f"task 1_{partition} changelog {topic_id(admin, topic)} {{{partition}: {changes[-1].offset() + 1}}}")
            for key, last in sorted({it.key(): it for it in changes}.items()):
                lines.append(f"{key.decode()} {int.from_bytes(last.value(), 'big')} at {last.timestamp()[1]}")
    finally:
        node.process.kill()
    (directory / "expected.txt").write_text("\n".join(lines) + "\n")
    return ["state", "expected.txt"]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", help="the released gracchus")
    parser.add_argument("name", help="writes NAME-stopped.tar.gz and NAME-killed.tar.gz")
    parser.add_argument("--format", type=int, help="the level of gracchus.format; none for a release without levels")
    parser.add_argument("--counter", help="the released example `counter`: writes its state directory instead")
    parser.add_argument("--port", type=int, default=19092, help="the first of the loopback ports to use")
    options = parser.parse_args()
    for ending, how in [("stopped", signal.SIGTERM), ("killed", signal.SIGKILL)]:
        with tempfile.TemporaryDirectory() as directory:
            make = make_streams if options.counter else make_node
            pack(directory, f"{options.name}-{ending}", make(options, Path(directory), how))


if __name__ == "__main__":
    main()
