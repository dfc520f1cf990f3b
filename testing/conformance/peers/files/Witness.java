// The clients of the campaign `files`. They stay while the directory changes hands: a transaction that is open at one broker
// ends at the other. An order is a line, and its answer `done`, or what is wrong.
//
//   Witness BOOTSTRAP
import java.io.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.serialization.*;

public class Witness {
    static final long PATIENCE_MS = 120_000;
    static final List<String> CODECS = List.of("none", "gzip", "snappy", "lz4", "zstd");
    /** Settings that Apache Kafka 4.0 has dropped: nobody shows them since. */
    static final Map<String, String> DROPPED = Map.of("message.format.version", "3.0",
        "message.timestamp.difference.max.ms", "86400000", "message.downconversion.enable", "false");
    static String bootstrap;
    static Admin admin;
    static SortedMap<String, String> noted;
    static int turn;
    static KafkaProducer<String, String> steady, open;

    public static void main(String[] args) throws Exception {
        bootstrap = args[0];
        admin = Admin.create(settings("default.api.timeout.ms", "" + PATIENCE_MS));
        System.out.println("started");
        var orders = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = orders.readLine()) != null; ) {
            try {
                obey(line.split(" "));
                System.out.println("done");
            } catch (Exception wrong) {
                wrong.printStackTrace();
                System.out.println(wrong.toString().replace('\n', ' '));
            }
        }
        System.exit(0);
    }

    static void obey(String[] words) throws Exception {
        switch (words[0]) {
            case "fill" -> fill(words[1].startsWith("3."));
            case "work" -> work();
            case "trim" -> admin.deleteRecords(Map.of(new TopicPartition("stamped", 0), RecordsToDelete.beforeOffset(turn * 3))).all().get();
            case "note" -> noted = state();
            case "same" -> same();
            case "times" -> times();
            case "raise" -> raise();
            default -> OldFormats.obey(words);
        }
    }

    static void require(boolean holds, String what) {
        if (!holds) throw new IllegalStateException(what);
    }

    /** Until nothing is thrown. */
    static void soon(long patienceMs, Callable<?> check) throws Exception {
        for (long end = System.currentTimeMillis() + patienceMs; ; Thread.sleep(1000)) {
            try {
                check.call();
                return;
            } catch (Exception wrong) {
                if (System.currentTimeMillis() > end) throw wrong;
            }
        }
    }

    static Map<String, Object> settings(String... pairs) {
        var all = new HashMap<String, Object>(Map.of("bootstrap.servers", bootstrap, "enable.metrics.push", "false"));
        for (int i = 0; i < pairs.length; i += 2) all.put(pairs[i], pairs[i + 1]);
        return all;
    }

    static KafkaProducer<String, String> producer(String... pairs) {
        return new KafkaProducer<>(settings(pairs), new StringSerializer(), new StringSerializer());
    }

    static KafkaConsumer<String, String> consumer(String... pairs) {
        var all = settings(pairs);
        all.putAll(Map.of("auto.offset.reset", "earliest", "enable.auto.commit", "false", "fetch.max.wait.ms", "20"));
        return new KafkaConsumer<>(all, new StringDeserializer(), new StringDeserializer());
    }

    static void create(String topic, int partitions, Map<String, String> settings) throws Exception {
        admin.createTopics(List.of(new NewTopic(topic, partitions, (short) 1).configs(settings))).all().get();
    }

    static void set(ConfigResource.Type type, String name, String key, String value) throws Exception {
        var change = new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(type, name), List.of(change))).all().get();
    }

    static int level(String feature) throws Exception {
        var range = admin.describeFeatures().featureMetadata().get().finalizedFeatures().get(feature);
        return range == null ? 0 : range.maxVersionLevel();
    }

    static void fill(boolean isOfThree) throws Exception {
        for (String codec : CODECS) create(codec, 1, Map.of("compression.type", codec.equals("none") ? "uncompressed" : codec));
        create("compacted", 1, Map.of("cleanup.policy", "compact", "segment.ms", "100", "min.cleanable.dirty.ratio", "0.01"));
        create("transactions", 2, Map.of());
        create("stamped", 1, Map.of("message.timestamp.type", "LogAppendTime"));
        var settings = new HashMap<>(isOfThree ? DROPPED : Map.of());
        settings.put("segment.bytes", isOfThree ? "4096" : "1048576");
        create("settings", 1, settings);
        create("turn-0", 1, Map.of());
        steady = producer();
    }

    static void write(KafkaProducer<String, String> producer, String topic, int count) throws Exception {
        var sent = new ArrayList<Future<RecordMetadata>>();
        for (int i = 0; i < count; i++) sent.add(producer.send(new ProducerRecord<>(topic, "key " + i % 7, "turn " + turn + " record " + i)));
        producer.flush();
        for (var answer : sent) answer.get();
    }

    /** Something of everything that is kept. */
    static void work() throws Exception {
        turn++;
        administer();
        for (String topic : CODECS) write(steady, topic, 30);
        for (String topic : List.of("compacted", "stamped", "settings", "turn-" + turn)) write(steady, topic, 30);
        steady.send(new ProducerRecord<>("compacted", "key " + turn, null)).get();
        transact();
        consume("classic", "classic");
        if (level("group.version") > 0) consume("next", "consumer");
        if (level("share.version") > 0) share("shared", List.of("gzip"), turn * 30);
    }

    static void administer() throws Exception {
        String name = "turn-" + turn;
        create(name, 1, Map.of("retention.ms", "86400000"));
        admin.createPartitions(Map.of(name, NewPartitions.increaseTo(2))).all().get();
        admin.deleteTopics(List.of("turn-" + (turn - 1))).all().get();
        set(ConfigResource.Type.TOPIC, "settings", "retention.bytes", "" + (1_000_000_000 + turn));
        set(ConfigResource.Type.BROKER, "", "log.cleaner.backoff.ms", "" + (1000 + turn));
        for (String user : List.of(name, "gone")) {
            var entry = new AccessControlEntry("User:" + user, "*", AclOperation.READ, AclPermissionType.ALLOW);
            var rule = new AclBinding(new ResourcePattern(ResourceType.TOPIC, "turn-", PatternType.PREFIXED), entry);
            admin.createAcls(List.of(rule)).all().get();
            if (user.equals("gone")) admin.deleteAcls(List.of(rule.toFilter())).all().get();
        }
        var quota = List.of(new ClientQuotaAlteration.Op("producer_byte_rate", 1e6 + turn));
        admin.alterClientQuotas(List.of(new ClientQuotaAlteration(new ClientQuotaEntity(Map.of("user", name)), quota))).all().get();
        if (!hasScram()) return;
        var kind = new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096 + turn);
        admin.alterUserScramCredentials(List.of(new UserScramCredentialUpsertion(name, kind, "secret"))).all().get();
    }

    static boolean hasScram() throws Exception {
        return level("metadata.version") >= 11;
    }

    static void begin(KafkaProducer<String, String> producer, int count) throws Exception {
        producer.beginTransaction();
        write(producer, "transactions", count);
    }

    /** Commits what the turn before left open, fences what it abandoned, and leaves the same behind. */
    @SuppressWarnings("removal")
    static void transact() throws Exception {
        var counted = new TopicPartition("none", 0);
        if (open == null) {
            open = producer("transactional.id", "open", "transaction.timeout.ms", "900000");
            open.initTransactions();
        } else {
            write(open, "transactions", 1);
            open.commitTransaction();
        }
        var abandoned = producer("transactional.id", "abandoned", "transaction.timeout.ms", "900000");
        abandoned.initTransactions();
        begin(open, 10);
        open.commitTransaction();
        begin(open, 1000);
        open.abortTransaction();
        soon(PATIENCE_MS, () -> {
            int found = read(partitions(List.of("transactions")), "read_committed").size(), wanted = turn * 10 + (turn - 1) * 6;
            require(found == wanted, found + " records of transactions are committed, not " + wanted);
            var offset = admin.listConsumerGroupOffsets("transactional").partitionsToOffsetAndMetadata().get().get(counted);
            require(turn == 1 || offset != null && offset.offset() == turn - 1, "a transaction has left the offset " + offset);
            return null;
        });
        begin(open, 5);
        open.sendOffsetsToTransaction(Map.of(counted, new OffsetAndMetadata(turn)), new ConsumerGroupMetadata("transactional"));
        // It is not closed: that would abort.
        begin(abandoned, 3);
    }

    /** A group goes on exactly where it was. */
    static void consume(String group, String protocol) throws Exception {
        var partition = new TopicPartition("lz4", 0);
        var was = admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get().get(partition);
        long next = was == null ? 0 : was.offset(), end = System.currentTimeMillis() + PATIENCE_MS;
        try (var consumer = consumer("group.id", group, "group.protocol", protocol)) {
            consumer.subscribe(List.of("lz4"));
            while (next < turn * 30) {
                require(System.currentTimeMillis() < end, "group " + group + " stays at " + next);
                for (var record : consumer.poll(Duration.ofMillis(200))) require(record.offset() == next++, "group " + group + " reads " + record);
            }
            consumer.commitSync(Map.of(partition, new OffsetAndMetadata(next, "turn " + turn)));
        }
    }

    static final Map<String, Set<String>> SHARED = new HashMap<>();

    /** A share group is given records until it has had `all`, each once. */
    static void share(String group, List<String> topics, int all) throws Exception {
        var had = SHARED.computeIfAbsent(group, it -> new HashSet<>());
        set(ConfigResource.Type.GROUP, group, "share.auto.offset.reset", "earliest");
        long end = System.currentTimeMillis() + PATIENCE_MS;
        try (var consumer = new KafkaShareConsumer<>(settings("group.id", group), new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(topics);
            while (had.size() < all) {
                require(System.currentTimeMillis() < end, "share group " + group + " has had " + had.size() + " records of " + all);
                for (var record : consumer.poll(Duration.ofMillis(200))) require(had.add(text(record)), "given twice: " + record);
                consumer.commitSync();
            }
        }
    }

    static List<TopicPartition> partitions(Collection<String> topics) throws Exception {
        var all = new ArrayList<TopicPartition>();
        admin.describeTopics(topics).allTopicNames().get()
            .forEach((name, topic) -> topic.partitions().forEach(it -> all.add(new TopicPartition(name, it.partition()))));
        return all;
    }

    static List<ConsumerRecord<String, String>> read(List<TopicPartition> partitions, String isolation) {
        var all = new ArrayList<ConsumerRecord<String, String>>();
        long end = System.currentTimeMillis() + PATIENCE_MS;
        try (var consumer = consumer("isolation.level", isolation)) {
            consumer.assign(partitions);
            for (var last : consumer.endOffsets(partitions).entrySet()) {
                while (consumer.position(last.getKey()) < last.getValue()) {
                    require(System.currentTimeMillis() < end, last.getKey() + " is not read beyond " + consumer.position(last.getKey()));
                    consumer.poll(Duration.ofMillis(50)).forEach(all::add);
                }
            }
        }
        return all;
    }

    static String text(ConsumerRecord<String, String> it) {
        return it.topic() + " " + it.partition() + " " + it.offset() + " " + it.timestamp() + " " + it.key() + " " + it.value();
    }

    /** All that clients can see. */
    static SortedMap<String, String> state() throws Exception {
        var state = new TreeMap<String, String>();
        var topics = admin.listTopics().names().get();
        admin.describeTopics(topics).allTopicNames().get().forEach((name, it) -> state.put("topic " + name, it.topicId() + " " + it.partitions().size()));
        for (String isolation : List.of("read_committed", "read_uncommitted")) {
            for (var it : read(partitions(topics), isolation)) {
                // Either broker compacts when it likes.
                if (!it.topic().equals("compacted")) state.put(isolation + " " + it.topic() + "-" + it.partition() + " " + it.offset(), text(it));
                else if (it.value() == null) state.remove("newest of " + it.key());
                else state.put("newest of " + it.key(), text(it));
            }
        }
        var resources = new ArrayList<>(List.of(new ConfigResource(ConfigResource.Type.BROKER, "")));
        topics.forEach(it -> resources.add(new ConfigResource(ConfigResource.Type.TOPIC, it)));
        admin.describeConfigs(resources).all().get().forEach((resource, settings) -> settings.entries().forEach(it -> {
            var own = resource.name().isEmpty() ? ConfigEntry.ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG : ConfigEntry.ConfigSource.DYNAMIC_TOPIC_CONFIG;
            if (it.source() == own && !DROPPED.containsKey(it.name())) state.put("setting " + resource.name() + " " + it.name(), it.value());
        }));
        admin.describeAcls(AclBindingFilter.ANY).values().get().forEach(it -> state.put("rule " + it, "there"));
        admin.describeClientQuotas(ClientQuotaFilter.all()).entities().get().forEach((who, it) -> state.put("quota " + who, "" + it));
        if (hasScram()) admin.describeUserScramCredentials().all().get().forEach((who, it) -> state.put("user " + who, "" + it));
        for (String group : List.of("classic", "next", "transactional")) {
            admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get().forEach((of, it) -> state.put("offset " + group + " " + of, "" + it));
        }
        if (open != null) admin.describeTransactions(List.of("open", "abandoned")).all().get().forEach((id, it) ->
            state.put("transaction " + id, it.state() + " " + it.producerId() + " " + it.producerEpoch() + " " + new TreeSet<>(it.topicPartitions().stream().map(String::valueOf).toList())));
        for (String feature : List.of("metadata.version", "transaction.version", "group.version")) state.put(feature, "" + level(feature));
        return state;
    }

    static void same() throws Exception {
        soon(15_000, () -> {
            var now = state();
            var names = new TreeSet<>(noted.keySet());
            names.addAll(now.keySet());
            names.removeIf(it -> Objects.equals(noted.get(it), now.get(it)));
            require(names.isEmpty(), names.size() + " differences: " + names.stream().limit(5).map(it -> it + " was " + noted.get(it) + ", is " + now.get(it)).toList());
            return null;
        });
    }

    /** A time leads to the first record that has it or a later one. */
    static void times() throws Exception {
        var topics = admin.listTopics().names().get();
        topics.removeAll(List.of("transactions", "compacted"));
        var partitions = partitions(topics);
        var all = read(partitions, "read_uncommitted");
        for (var partition : partitions) {
            var records = all.stream().filter(it -> it.topic().equals(partition.topic()) && it.partition() == partition.partition()).toList();
            for (int i = 0; i < records.size(); i += 17) {
                long time = Math.max(0, records.get(i).timestamp());
                long wanted = records.stream().filter(it -> it.timestamp() >= time).mapToLong(ConsumerRecord::offset).findFirst().orElse(-1);
                long found = admin.listOffsets(Map.of(partition, OffsetSpec.forTimestamp(time))).partitionResult(partition).get().offset();
                require(found == wanted, "the time " + time + " leads to " + found + " in " + partition + ", not to " + wanted);
            }
        }
    }

    /** Every level to the highest, `metadata.version` first; the voters stay as they are. */
    static void raise() throws Exception {
        // Apache Kafka 4 does not start with the size that versions 3 took.
        if (steady != null) set(ConfigResource.Type.TOPIC, "settings", "segment.bytes", "1048576");
        var supported = admin.describeFeatures().featureMetadata().get().supportedFeatures();
        var names = new ArrayList<>(List.of("metadata.version"));
        names.addAll(supported.keySet());
        for (String name : names) {
            short highest = supported.get(name).maxVersion();
            if (name.equals("kraft.version") || level(name) == highest) continue;
            admin.updateFeatures(Map.of(name, new FeatureUpdate(highest, FeatureUpdate.UpgradeType.UPGRADE)), new UpdateFeaturesOptions()).all().get();
            soon(PATIENCE_MS, () -> {
                require(level(name) == highest, name + " stays at " + level(name));
                return null;
            });
        }
    }
}
