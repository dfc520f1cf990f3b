// The orders of Witness that concern messages of the formats 0 and 1.
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;

public class OldFormats extends Witness {
    /** A release that writes each format. */
    static final String[] RELEASES = {"0.9.0", "0.10.2", "2.8"};
    /** In 2023. */
    static final long BEGINNING_MS = 1_700_000_000_000L;
    static final int A_FORMAT = 40;

    /** `formats`: the one that it has in each of three turns. */
    record Topic(String name, String codec, String formats, Map<String, String> settings) {}

    static final Map<String, String> SMALL = Map.of("segment.bytes", "1000");
    static final List<Topic> TOPICS = List.of(
        new Topic("old-none", "none", "012", Map.of()),
        new Topic("old-gzip", "gzip", "012", Map.of()),
        new Topic("old-snappy", "snappy", "012", Map.of()),
        new Topic("old-lz4", "lz4", "012", Map.of()),
        new Topic("old-again", "gzip", "210", Map.of()),
        new Topic("old-stamped", "lz4", "112", Map.of("message.timestamp.type", "LogAppendTime")),
        new Topic("old-segments", "gzip", "012", SMALL),
        new Topic("old-thinned", "snappy", "011", SMALL),
        new Topic("old-retained", "none", "111", SMALL));

    static void obey(String[] words) throws Exception {
        switch (words[0]) {
            case "age" -> age();
            case "place" -> place(Arrays.stream(words).skip(1).map(Integer::valueOf).toList());
            case "compact" -> compact();
            case "expire" -> expire();
            case "share" -> {
                var topics = admin.listTopics().names().get();
                share("old", List.copyOf(topics), read(partitions(topics), "read_uncommitted").size());
            }
            default -> throw new IllegalArgumentException("no such order: " + words[0]);
        }
    }

    /** Five records a batch; of 13 keys, and now and then without a value. */
    static void age() throws Exception {
        for (var topic : TOPICS) create(topic.name, 1, topic.settings);
        for (int turn = 0; turn < 3; turn++) {
            for (var topic : TOPICS) set(ConfigResource.Type.TOPIC, topic.name, "message.format.version", RELEASES[topic.formats.charAt(turn) - '0']);
            // No request says when a log has heard of a setting from ZooKeeper. The campaign looks what was written.
            Thread.sleep(4000);
            for (var topic : TOPICS) {
                try (var producer = producer("enable.idempotence", "false", "compression.type", topic.codec, "linger.ms", "10000")) {
                    for (int i = turn * A_FORMAT; i < (turn + 1) * A_FORMAT; i++) {
                        var sent = producer.send(new ProducerRecord<>(topic.name, 0, BEGINNING_MS + i * 1000, "key " + i % 13, i % 11 == 10 ? null : "value " + i));
                        if (i % 5 < 4) continue;
                        producer.flush();
                        sent.get();
                    }
                }
            }
        }
        try (var consumer = consumer("group.id", "classic")) {
            consumer.commitSync(Map.of(new TopicPartition("old-none", 0), new OffsetAndMetadata(57, "of old")));
        }
    }

    /** Every partition is on these brokers, all in sync, and the first leads. */
    static void place(List<Integer> brokers) throws Exception {
        var topics = admin.listTopics(new ListTopicsOptions().listInternal(true)).names().get();
        var moves = new HashMap<TopicPartition, Optional<NewPartitionReassignment>>();
        partitions(topics).forEach(it -> moves.put(it, Optional.of(new NewPartitionReassignment(brokers))));
        admin.alterPartitionReassignments(moves).all().get();
        soon(PATIENCE_MS, () -> {
            admin.electLeaders(ElectionType.PREFERRED, moves.keySet()).partitions().get();
            admin.describeTopics(topics).allTopicNames().get().forEach((name, topic) -> topic.partitions().forEach(it -> require(
                it.isr().size() == brokers.size() && it.leader() != null && it.leader().id() == brokers.get(0), name + " stays as " + it)));
            return null;
        });
    }

    /** The newest record of each key is left, as it was. */
    static void compact() throws Exception {
        var partitions = partitions(List.of("old-thinned"));
        var newest = new HashMap<String, String>();
        read(partitions, "read_uncommitted").forEach(it -> newest.put(it.key(), text(it)));
        for (String setting : List.of("segment.ms=1000", "min.cleanable.dirty.ratio=0", "cleanup.policy=compact")) {
            set(ConfigResource.Type.TOPIC, "old-thinned", setting.split("=")[0], setting.split("=")[1]);
        }
        try (var producer = producer()) {
            soon(PATIENCE_MS, () -> {
                producer.send(new ProducerRecord<>("old-thinned", "new", "closes a segment")).get();
                var left = read(partitions, "read_uncommitted").stream().filter(it -> !it.key().equals("new")).map(Witness::text).toList();
                require(left.size() == newest.size() && left.containsAll(newest.values()), "compaction leaves " + left);
                return null;
            });
        }
        set(ConfigResource.Type.TOPIC, "old-thinned", "cleanup.policy", "delete");
    }

    /** The files are of today, and their messages of 2023. */
    static void expire() throws Exception {
        set(ConfigResource.Type.TOPIC, "old-retained", "retention.ms", "86400000");
        var partition = new TopicPartition("old-retained", 0);
        soon(PATIENCE_MS, () -> {
            long start = admin.listOffsets(Map.of(partition, OffsetSpec.earliest())).partitionResult(partition).get().offset();
            require(start == 3 * A_FORMAT, "retention leaves the records from " + start + " on");
            return null;
        });
    }
}
