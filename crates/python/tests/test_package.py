"""The package against a broker of its own. GRACCHUS_BUILT is the folder with the module and `gracchus`: target/debug."""

import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import unittest.mock
import zlib
from pathlib import Path

CRATE = Path(__file__).resolve().parent.parent
BUILT = Path(os.environ.get("GRACCHUS_BUILT") or CRATE.parent.parent / "target/debug")
PATIENCE = 60
NOWHERE = {"bootstrap.servers": "127.0.0.1:1"}

# The package as a wheel would install it.
SITE = tempfile.TemporaryDirectory()
shutil.copytree(CRATE / "python/gracchus", Path(SITE.name, "gracchus"), ignore=shutil.ignore_patterns("*.so"))
MODULE = BUILT / ("libgracchus_python." + ("dylib" if sys.platform == "darwin" else "so"))
Path(SITE.name, "gracchus/_native.abi3.so").symlink_to(MODULE.resolve(strict=True))
sys.path.insert(0, SITE.name)

from gracchus import OFFSET_STORED, Consumer, KafkaError, KafkaException, Producer, TopicPartition, _settings
from gracchus.admin import AclOperation, AdminClient, ConfigResource, NewTopic

CLUSTER = {}


def setUpModule():
    options = ["auto.create.topics.enable=false", "group.initial.rebalance.delay.ms=0"]
    command = [BUILT / "gracchus", "dev", "--ephemeral", "--port=0", *(f"--override={it}" for it in options)]
    broker = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    for cleanup in (SITE.cleanup, broker.stdout.close, broker.wait, broker.terminate):
        unittest.addModuleCleanup(cleanup)
    serving = next(line for line in broker.stdout if "serving" in line)
    CLUSTER["bootstrap.servers"] = re.search(r"(localhost|127\.0\.0\.1):\d+", serving).group()
    threading.Thread(target=broker.stdout.read, daemon=True).start()


def python(program):
    environment = {**os.environ, "PYTHONPATH": SITE.name}
    return subprocess.run([sys.executable, "-c", program], env=environment, capture_output=True, text=True, timeout=PATIENCE)


class Package(unittest.TestCase):
    def topic(self, partitions=1, records=0):
        name = self._testMethodName
        AdminClient(CLUSTER).create_topics([NewTopic(name, partitions)])[name].result(PATIENCE)
        producer = Producer(CLUSTER)
        for number in range(records):
            producer.produce(name, str(number), partition=number % partitions)
        self.assertEqual(producer.flush(PATIENCE), 0)
        return name

    def consumer(self, **settings):
        settings = {name.replace("_", "."): value for name, value in settings.items()}
        consumer = Consumer({**CLUSTER, "group.id": self._testMethodName, "auto.offset.reset": "smallest", **settings})
        self.addCleanup(consumer.close)
        return consumer

    def committed(self, topic):
        return self.consumer().committed([TopicPartition(topic, 0)], PATIENCE)[0].offset

    def assertFails(self, code, call, *arguments):
        with self.assertRaises(KafkaException) as raised:
            call(*arguments)
        self.assertEqual(raised.exception.args[0].code(), code, raised.exception)

    def test_the_readme_runs_as_printed_and_lists_what_has_no_effect(self):
        readme = (CRATE / "README.md").read_text()
        snippet = re.search(r"```python\n(.*?)```", readme, re.S).group(1)
        ran = python(snippet.replace("localhost:9092", CLUSTER["bootstrap.servers"]))
        self.assertEqual((ran.stderr, ran.stdout), ("", "delivered\nb'ada' b'hello'\n"))
        listed = re.search(r"have no effect:(.*?)\n\n", readme, re.S).group(1)
        self.assertEqual(set(re.findall(r"`(.*?)`", listed)), _settings.WITHOUT_EFFECT)

    def test_stored_offsets_of_a_deleted_topic_are_not_committed_for_its_successor(self):
        topic, consumer = self.topic(records=3), self.consumer(enable_auto_commit=False)
        consumer.assign([TopicPartition(topic, 0)])
        self.assertEqual(len(consumer.consume(3, PATIENCE)), 3)
        AdminClient(CLUSTER).delete_topics([topic])[topic].result(PATIENCE)
        self.topic(records=5)
        # A refused commit refreshes the metadata, which must not let the next one through.
        for _ in range(2):
            self.assertFails(KafkaError.UNKNOWN_TOPIC_ID, lambda: consumer.commit(asynchronous=False))

    def test_a_stored_offset_is_dropped_once_the_successor_of_its_topic_is_read(self):
        topic, consumer = self.topic(records=3), self.consumer(enable_auto_commit=False, enable_auto_offset_store=False)
        consumer.assign([TopicPartition(topic, 0)])
        consumer.store_offsets(consumer.consume(3, PATIENCE)[2])
        AdminClient(CLUSTER).delete_topics([topic])[topic].result(PATIENCE)
        self.topic(records=5)
        while (first := consumer.poll(PATIENCE)).error():
            pass
        self.assertFails(KafkaError._NO_OFFSET, lambda: consumer.commit(asynchronous=False))
        consumer.store_offsets(first)
        self.assertEqual(consumer.commit(asynchronous=False)[0].offset, 1)

    def with_a_message_of_a_deleted_topic(self):
        topic, consumer = self.topic(records=3), self.consumer(enable_auto_commit=False, enable_auto_offset_store=False)
        consumer.assign([TopicPartition(topic, 0)])
        old = consumer.consume(3, PATIENCE)[2]
        AdminClient(CLUSTER).delete_topics([topic])[topic].result(PATIENCE)
        return self.topic(records=5), consumer, old

    def next_record(self, consumer):
        while (message := consumer.poll(PATIENCE)).error():
            pass
        return message

    def test_a_message_of_a_deleted_topic_is_not_committed_after_a_new_assignment(self):
        topic, consumer, old = self.with_a_message_of_a_deleted_topic()
        consumer.unassign()
        self.assertIsNone(consumer.poll(0))
        consumer.assign([TopicPartition(topic, 0)])
        self.assertFails(KafkaError.UNKNOWN_TOPIC_ID, lambda: consumer.commit(old, asynchronous=False))
        consumer.store_offsets(old)
        self.assertEqual(self.next_record(consumer).offset(), 0)
        self.assertFails(KafkaError._NO_OFFSET, lambda: consumer.commit(asynchronous=False))

    def test_an_interrupted_call_does_not_rewind_to_an_offset_of_a_deleted_topic(self):
        _, consumer, old = self.with_a_message_of_a_deleted_topic()
        consumer._take_back([old, self.next_record(consumer)])
        self.assertEqual(self.next_record(consumer).offset(), 0)

    def test_a_message_of_a_deleted_topic_is_neither_stored_nor_committed_for_its_successor(self):
        topic, consumer, old = self.with_a_message_of_a_deleted_topic()
        first = self.next_record(consumer)
        self.assertFails(KafkaError.UNKNOWN_TOPIC_ID, lambda: consumer.commit(old, asynchronous=False))
        consumer.store_offsets(first)
        consumer.store_offsets(old)
        self.assertEqual(consumer.commit(asynchronous=False)[0].offset, 1)
        consumer.commit(consumer.poll(PATIENCE), asynchronous=False)
        self.assertEqual(self.committed(topic), 2)

    def test_a_position_behind_a_marker_has_the_leader_epoch_of_the_marker(self):
        topic, consumer = self.topic(records=1), self.consumer(enable_auto_commit=False)
        consumer.assign([TopicPartition(topic, 0)])
        consumer.poll(PATIENCE)
        self.assertEqual(consumer._opened.positions(), [((topic, 0), (1, 0), 0)])
        native = consumer._opened = unittest.mock.Mock(wraps=consumer._opened)
        native.positions.return_value = [((topic, 0), (2, 7), 0)]
        consumer.poll(0)
        position, = consumer.position([TopicPartition(topic, 0)])
        self.assertEqual((position.offset, position.leader_epoch), (2, 7))

    def test_a_seek_keeps_the_leader_epoch_of_its_offset(self):
        topic, consumer = self.topic(records=3), self.consumer(enable_auto_commit=False)
        consumer.commit(offsets=[TopicPartition(topic, 0, 2, None, 0)], asynchronous=False)
        consumer.assign([TopicPartition(topic, 0)])
        native = consumer._opened = unittest.mock.Mock(wraps=consumer._opened)
        consumer.seek(TopicPartition(topic, 0, OFFSET_STORED))
        native.seek.assert_called_once_with((topic, 0), 2, 0)
        self.assertEqual(consumer.poll(PATIENCE).offset(), 2)

    def test_settings_that_nobody_knows_are_refused(self):
        for wrong in ({"lingre.ms": 1}, {"ssl.ca.locaton": "x"}, {"acks": 2}, {"enable.ssl.certificate.verification": False}):
            self.assertFails(KafkaError._INVALID_ARG, Producer, {**NOWHERE, **wrong})
        self.assertFails(KafkaError._INVALID_ARG, Producer, {**NOWHERE, "connections.max.idle.ms": "soon"})

    def test_keys_go_where_librdkafka_puts_them_in_order_and_past_a_missing_topic(self):
        topic, reports, errors = self.topic(5), [], []
        producer = Producer({**CLUSTER, "queue.buffering.max.ms": 60_000, "topic.metadata.propagation.max.ms": 200})
        producer.produce("missing", "x", on_delivery=lambda error, _: errors.append(error))
        for number in range(2000):
            producer.produce(topic, str(number), f"key{number % 7}", on_delivery=lambda _, it: reports.append(it))
        self.assertEqual((len(producer), producer.flush(PATIENCE), len(reports)), (2001, 0, 2000))
        self.assertEqual(errors, [KafkaError.UNKNOWN_TOPIC_OR_PART])
        self.assertTrue(all(it.partition() == zlib.crc32(it.key()) % 5 for it in reports))
        by_offset = sorted((it.partition(), it.offset(), int(it.value())) for it in reports)
        self.assertEqual(by_offset, sorted(by_offset, key=lambda it: (it[0], it[2])))

    def test_without_a_broker_the_queue_fills_and_records_time_out(self):
        producer, errors = Producer({**NOWHERE, "message.timeout.ms": 200, "queue.buffering.max.messages": 2}), []
        for _ in range(2):
            producer.produce("t", "x", callback=lambda error, _: errors.append(error))
        self.assertRaises(BufferError, producer.produce, "t", "x")
        self.assertEqual((producer.flush(PATIENCE), errors), (0, [KafkaError._MSG_TIMED_OUT] * 2))

    def test_only_what_was_given_out_is_committed(self):
        topic, told = self.topic(records=10), []
        consumer = self.consumer()

        def on_assign(consumer, partitions):
            partitions[0].offset = 2
            consumer.assign(partitions)

        consumer.subscribe([f"^{topic[:-3]}"], on_assign, lambda _, partitions: told.extend(partitions))
        self.assertEqual([it.offset() for it in consumer.consume(2, PATIENCE)], [2, 3])
        consumer.pause(consumer.assignment())
        self.assertIsNone(consumer.poll(0.1))
        consumer.resume(consumer.assignment())
        self.assertEqual(consumer.poll(PATIENCE).value(), b"4")
        consumer.close()
        self.assertEqual((told, self.committed(topic)), ([TopicPartition(topic, 0)], 5))
        self.assertRaises(RuntimeError, consumer.poll, 0)

    def test_offsets_are_stored_by_another_thread_while_one_polls(self):
        topic = self.topic(records=3)
        consumer = self.consumer(enable_auto_offset_store=False, enable_partition_eof=True)
        consumer.assign([TopicPartition(topic, 0)])
        messages = consumer.consume(9, PATIENCE)
        self.assertEqual([it.error() for it in messages], [None, None, None, KafkaError._PARTITION_EOF])
        poller = threading.Thread(target=consumer.poll)
        poller.start()
        self.assertFails(KafkaError._NO_OFFSET, lambda: consumer.commit(asynchronous=False))
        consumer.store_offsets(messages[0])
        self.assertEqual(consumer.commit(asynchronous=False)[0].offset, 1)
        consumer.close()
        poller.join(PATIENCE)
        self.assertEqual((poller.is_alive(), self.committed(topic)), (False, 1))

    def test_a_member_that_is_slow_with_its_records_takes_part_in_a_rebalance(self):
        topic, revoked = self.topic(2, records=400), []
        slow, other = self.consumer(heartbeat_interval_ms=50), self.consumer()
        slow.subscribe([topic], on_revoke=lambda _, partitions: revoked.extend(partitions))
        values = [slow.poll(PATIENCE).value()]
        other.subscribe([topic])
        while not revoked and len(values) < 400:
            values += [it.value() for it in other.consume(1, 0.05) + slow.consume(1, 0)]
        self.assertEqual(len(revoked), 2)
        end = time.monotonic() + PATIENCE
        while len(values) < 400 and time.monotonic() < end:
            values += [it.value() for it in other.consume(400, 0.02) + slow.consume(400, 0.02)]
        self.assertEqual(sorted(map(int, values)), list(range(400)))

    def test_a_transaction_that_lost_a_record_must_be_aborted(self):
        topic, consumer = self.topic(), self.consumer()
        producer = Producer({**CLUSTER, "transactional.id": topic, "topic.metadata.propagation.max.ms": 100})
        producer.init_transactions(PATIENCE)
        self.assertFails(KafkaError._STATE, producer.produce, topic, "outside")
        producer.begin_transaction()
        producer.produce(topic, "aborted")
        producer.produce("missing", "x")
        with self.assertRaises(KafkaException) as raised:
            producer.commit_transaction(PATIENCE)
        self.assertTrue(raised.exception.args[0].txn_requires_abort())
        producer.abort_transaction(PATIENCE)
        producer.begin_transaction()
        producer.produce(topic, "committed", headers={"a": "b", "c": None})
        producer.send_offsets_to_transaction([TopicPartition(topic, 0, 1)], consumer.consumer_group_metadata(), PATIENCE)
        producer.commit_transaction(PATIENCE)
        self.assertEqual(self.committed(topic), 1)
        consumer.assign([TopicPartition(topic, 0, 0)])
        message = consumer.poll(PATIENCE)
        self.assertEqual((message.value(), message.headers()), (b"committed", [("a", b"b"), ("c", None)]))

    def test_a_producer_whose_id_was_taken_is_told_so_for_good(self):
        topic = self.topic()
        old, new = (Producer({**CLUSTER, "transactional.id": topic}) for _ in range(2))
        old.init_transactions(PATIENCE)
        old.begin_transaction()
        old.produce(topic, "early")
        old.flush(PATIENCE)
        new.init_transactions(PATIENCE)
        old.produce(topic, "late")
        self.assertFails(KafkaError._FENCED, old.commit_transaction, PATIENCE)

    def test_each_future_of_the_admin_has_its_own_outcome(self):
        topic, admin = self.topic(), AdminClient(CLUSTER)
        made = admin.create_topics([NewTopic(topic), NewTopic("new", 2, config={"retention.ms": 5000})])
        self.assertFails(KafkaError.TOPIC_ALREADY_EXISTS, made[topic].result, PATIENCE)
        self.assertIsNone(made["new"].result(PATIENCE))
        self.assertEqual(list(admin.list_topics("new", PATIENCE).topics["new"].partitions), [0, 1])
        resource = ConfigResource("topic", "new")
        self.assertEqual(admin.describe_configs([resource])[resource].result(PATIENCE)["retention.ms"].value, "5000")
        cluster = admin.describe_cluster(include_authorized_operations=True).result(PATIENCE)
        self.assertIn(AclOperation.ALTER, cluster.authorized_operations)

    def test_ctrl_c_ends_every_wait_and_loses_no_record(self):
        topic, consumer = self.topic(records=3), self.consumer()
        consumer.assign([TopicPartition(topic, 0)])
        self.assertEqual(consumer.poll(PATIENCE).offset(), 0)
        producer, lonely = Producer(NOWHERE), Consumer({**NOWHERE, "group.id": "g"})
        producer.produce("t", "x")
        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, signal.default_int_handler))
        waits = [producer.poll, producer.flush, producer.list_topics, lonely.poll, lambda: consumer.consume(9),
                 lambda: lonely.commit(offsets=[TopicPartition("t", 0, 1)], asynchronous=False)]
        for wait in waits:
            with self.assertRaises(KeyboardInterrupt):
                signal.setitimer(signal.ITIMER_REAL, 0.15)
                wait()
        consumer.close()
        self.assertEqual(self.committed(topic), 1)

    def test_a_handler_that_closes_and_exits_commits_no_record_that_was_being_gathered(self):
        topic, consumer = self.topic(records=3), self.consumer()
        consumer.assign([TopicPartition(topic, 0)])
        self.assertEqual(consumer.poll(PATIENCE).offset(), 0)

        def leave(*_):
            consumer.close()
            raise SystemExit

        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, leave))
        with self.assertRaises(SystemExit):
            signal.setitimer(signal.ITIMER_REAL, 0.15)
            consumer.consume(9)
        self.assertEqual(self.committed(topic), 1)

    def test_the_interpreter_ends_while_threads_wait(self):
        ran = python(f"""if True:
            import threading, time, gracchus, gracchus.admin
            producer, consumer = gracchus.Producer({NOWHERE}), gracchus.Consumer({NOWHERE}, **{{"group.id": "g"}})
            producer.produce("t", "x", callback=print)
            consumer.subscribe(["t"])
            gracchus.admin.AdminClient({NOWHERE}).delete_topics(["t"])
            def spin():
                while True:
                    consumer.poll(0.001)
            for wait in (producer.flush, spin):
                threading.Thread(target=wait, daemon=True).start()
            time.sleep(0.2)""")
        self.assertEqual((ran.returncode, ran.stdout, ran.stderr), (0, "", ""))


if __name__ == "__main__":
    unittest.main()
