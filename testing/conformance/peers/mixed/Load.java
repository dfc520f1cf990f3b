import java.io.*;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/**
 * Each kind of producer and consumer that Apache Kafka's clients have: Load BOOTSTRAP PARTITIONS NOTES.
 * What they do and note stands in testing/suites/src/mixed/load.rs.
 */
public final class Load {
    static final List<String> TOPICS = List.of("java-plain", "java-idempotent", "java-transactional", "java-copied");
    static final int PATIENCE_MS = 600_000;
    static final Duration POLL = Duration.ofMillis(500);
    static String bootstrap;
    static int partitions;
    static PrintStream notes;
    static volatile boolean busy, finishing;

    static void note(Object... fields) {
        StringJoiner line = new StringJoiner("\t", "", "\n");
        for (Object field : fields) line.add(String.valueOf(field).replace('\t', ' ').replace('\n', ' '));
        notes.print(line);
    }

    static void error(Throwable error) {
        error.printStackTrace();
        note("error", "java " + Thread.currentThread().getName() + ": " + error + (error.getCause() == null ? "" : ": " + error.getCause()));
    }

    /** Sleeps so long, or a thirtieth of it while the load is busy. */
    static void pause(int ms) throws InterruptedException {
        Thread.sleep(ms / 30);
        for (int slept = 0; slept < ms && !busy; slept += 50) Thread.sleep(50);
    }

    static Map<String, Object> config(Map<String, Object> own) {
        Map<String, Object> all = new HashMap<>(own);
        all.putAll(Map.of("bootstrap.servers", bootstrap, "enable.metrics.push", false, "metric.reporters", ""));
        return all;
    }

    static KafkaProducer<String, String> producer(Map<String, Object> own) {
        var all = config(own);
        all.putAll(Map.of("acks", "all", "delivery.timeout.ms", PATIENCE_MS, "max.block.ms", PATIENCE_MS));
        return new KafkaProducer<>(all, new StringSerializer(), new StringSerializer());
    }

    static KafkaProducer<String, String> transactional(String id) {
        var producer = producer(Map.of("transactional.id", id, "transaction.timeout.ms", PATIENCE_MS));
        producer.initTransactions();
        return producer;
    }

    static KafkaConsumer<String, String> consumer(Map<String, Object> own) {
        var all = config(own);
        all.putAll(Map.of("isolation.level", "read_committed", "auto.offset.reset", "earliest", "enable.auto.commit", false,
            "default.api.timeout.ms", PATIENCE_MS, "fetch.min.bytes", 100_000, "fetch.max.wait.ms", 1000));
        return new KafkaConsumer<>(all, new StringDeserializer(), new StringDeserializer());
    }

    static void produce(String topic, Map<String, Object> own) throws InterruptedException {
        try (var producer = producer(own)) {
            for (int number = 0; !finishing; number++) {
                String value = Integer.toString(number);
                producer.send(new ProducerRecord<>(topic, number % partitions, null, value), (told, error) -> {
                    if (error == null) note("acked", topic, told.partition(), told.offset(), value);
                    else error(error);
                });
                pause(200);
            }
        }
        note("done", topic);
    }

    /** One transaction, of which each fourth is aborted; whether it was committed. */
    static boolean transact(KafkaProducer<String, String> producer, int number, List<ProducerRecord<String, String>> records, Runnable more) throws Exception {
        producer.beginTransaction();
        var sent = records.stream().map(producer::send).toList();
        more.run();
        producer.flush();
        boolean commits = number % 4 != 3;
        if (commits) producer.commitTransaction();
        else producer.abortTransaction();
        for (int i = 0; i < sent.size(); i++) {
            var told = sent.get(i).get();
            note(commits ? "acked" : "aborted", told.topic(), told.partition(), told.offset(), records.get(i).value());
        }
        return commits;
    }

    static void produceInTransactions(String topic) throws Exception {
        try (var producer = transactional(topic)) {
            for (int number = 0; !finishing; number++) {
                List<ProducerRecord<String, String>> records = new ArrayList<>();
                for (int i = 3 * number; i < 3 * number + 3; i++) records.add(new ProducerRecord<>(topic, i % partitions, null, Integer.toString(i)));
                transact(producer, number, records, () -> { });
                pause(600);
            }
        }
        note("done", topic);
    }

    static Map<TopicPartition, OffsetAndMetadata> behind(ConsumerRecords<String, String> records) {
        Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
        for (var record : records) offsets.put(new TopicPartition(record.topic(), record.partition()), new OffsetAndMetadata(record.offset() + 1));
        return offsets;
    }

    static void copy(String from, String to) throws Exception {
        var producer = transactional(to);
        var consumer = consumer(Map.of("group.id", to, "group.protocol", "consumer"));
        consumer.subscribe(List.of(from));
        for (int number = 0; ; pause(600)) {
            var records = consumer.poll(POLL);
            if (records.isEmpty()) continue;
            List<ProducerRecord<String, String>> copies = new ArrayList<>();
            for (var record : records) copies.add(new ProducerRecord<>(to, record.partition(), null, record.value()));
            if (transact(producer, number++, copies, () -> producer.sendOffsetsToTransaction(behind(records), consumer.groupMetadata()))) continue;
            consumer.committed(consumer.assignment()).forEach((place, committed) -> consumer.seek(place, committed == null ? 0 : committed.offset()));
        }
    }

    static void read(String reader, ConsumerRecords<String, String> records) {
        for (var record : records) note("read", reader, record.topic(), record.partition(), record.offset(), record.value());
    }

    static void readAssigned() {
        var consumer = consumer(Map.of());
        List<TopicPartition> all = new ArrayList<>();
        for (String topic : TOPICS) for (int i = 0; i < partitions; i++) all.add(new TopicPartition(topic, i));
        consumer.assign(all);
        while (true) read("assigned", consumer.poll(POLL));
    }

    static void readInGroup(String protocol) throws InterruptedException {
        Map<TopicPartition, OffsetAndMetadata> committed = new HashMap<>();
        while (true) {
            try (var consumer = consumer(Map.of("group.id", "java-" + protocol, "group.protocol", protocol))) {
                consumer.subscribe(TOPICS);
                for (int commits = 0; commits < 30; Thread.sleep(500)) {
                    var records = consumer.poll(POLL);
                    if (records.isEmpty()) continue;
                    read(protocol, records);
                    // The next commit would hide that a new coordinator has lost the last one.
                    var kept = consumer.committed(committed.keySet());
                    committed.forEach((place, at) -> {
                        if (kept.get(place) == null || kept.get(place).offset() < at.offset()) note("error", protocol + " committed " + at + " in " + place + ", and finds " + kept.get(place));
                    });
                    var offsets = behind(records);
                    consumer.commitSync(offsets);
                    committed.putAll(offsets);
                    offsets.forEach((place, at) -> note("committed", protocol, place.topic(), place.partition(), at.offset()));
                    commits++;
                }
            } catch (RuntimeException error) {
                error(error);
            }
        }
    }

    static void readShared() throws InterruptedException {
        Set<Position> accepted = new HashSet<>();
        while (true) {
            // Closing releases the records of the last poll, whereas another poll would accept them.
            try (var consumer = new KafkaShareConsumer<>(config(Map.of("group.id", "java-share")), new StringDeserializer(), new StringDeserializer())) {
                consumer.setAcknowledgementCommitCallback((offsets, failure) -> {
                    if (failure == null) offsets.forEach((place, all) -> all.forEach(offset -> {
                        accepted.add(new Position(place.topic(), place.partition(), offset));
                        note("accepted", place.topic(), place.partition(), offset);
                    }));
                });
                consumer.subscribe(TOPICS);
                readUntilRepeat(consumer, accepted);
            }
        }
    }

    record Position(String topic, int partition, long offset) {}

    static void readUntilRepeat(KafkaShareConsumer<String, String> consumer, Set<Position> accepted) throws InterruptedException {
        for (; ; Thread.sleep(300)) {
            try {
                var records = consumer.poll(POLL);
                read("share", records);
                for (var record : records) if (accepted.contains(new Position(record.topic(), record.partition(), record.offset()))) return;
            } catch (RuntimeException error) {
                error(error);
            }
        }
    }

    interface Work { void run() throws Exception; }

    static void start(String name, Work work) {
        new Thread(() -> {
            try { work.run(); } catch (Exception error) { error(error); }
        }, name).start();
    }

    public static void main(String[] arguments) throws Exception {
        bootstrap = arguments[0];
        partitions = Integer.parseInt(arguments[1]);
        notes = new PrintStream(new FileOutputStream(arguments[2]));
        start("plain", () -> produce(TOPICS.get(0), Map.of("enable.idempotence", false)));
        start("idempotent", () -> produce(TOPICS.get(1), Map.of("enable.idempotence", true, "compression.type", "lz4")));
        start("transactional", () -> produceInTransactions(TOPICS.get(2)));
        start("copier", () -> copy(TOPICS.get(1), TOPICS.get(3)));
        start("assigned", Load::readAssigned);
        start("classic", () -> readInGroup("classic"));
        start("consumer", () -> readInGroup("consumer"));
        start("share", Load::readShared);
        System.out.println("started");
        var orders = new BufferedReader(new InputStreamReader(System.in));
        for (String order; (order = orders.readLine()) != null; ) {
            busy = order.equals("busy");
            finishing |= order.equals("finish");
        }
        Runtime.getRuntime().halt(0);
    }
}
