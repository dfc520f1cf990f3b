// Judges an import with Apache Kafka's own client: Import OLD OLD_SASL ZOOKEEPER NEW NEW_SASL TOPICS BROKERS, in a folder of its own.
// It fills the old cluster, says `started`, and answers each order with `ok` or with what is wrong.

import com.fasterxml.jackson.databind.*;
import java.io.*;
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ExecutionException;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.SaslAuthenticationException;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.serialization.StringDeserializer;

public class Import {
    static final long PATIENCE_MS = 300_000;
    static Old old;
    static Admin target;
    static String servers, secured;
    static int brokers;

    interface Attempt {
        void run() throws Exception;
    }

    public static void main(String[] arguments) throws Exception {
        try {
            old = new Old(arguments[0], arguments[1], arguments[2]);
            servers = arguments[3];
            secured = arguments[4];
            brokers = Integer.parseInt(arguments[6]);
            target = Admin.create(Old.plain(servers));
            old.make(Integer.parseInt(arguments[5]), brokers);
            var znodes = new StringBuilder();
            old.dump("/", znodes);
            Files.writeString(Path.of("znodes.tsv"), znodes);
        } catch (Exception failure) {
            failure.printStackTrace();
            System.exit(1);
        }
        System.out.println("started");
        var orders = new BufferedReader(new InputStreamReader(System.in));
        for (String order; (order = orders.readLine()) != null; ) {
            try {
                switch (order) {
                    case "report" -> report(new ObjectMapper().readTree(new File("report.out")));
                    case "secrets" -> secrets();
                    case "write" -> old.write();
                    case "data" -> data();
                    case "follows" -> patiently(Import::positions);
                    case "settings" -> settings();
                    case "access" -> access();
                    case "open" -> open();
                    default -> throw new IllegalArgumentException("no such order");
                }
                System.out.println("ok");
            } catch (Exception failure) {
                failure.printStackTrace();
                System.out.println(failure.toString().replace('\n', ' '));
            }
        }
        System.exit(0);
    }

    static void patiently(Attempt attempt) throws Exception {
        for (long end = System.currentTimeMillis() + PATIENCE_MS; ; Thread.sleep(500)) {
            try {
                attempt.run();
                return;
            } catch (Exception failure) {
                if (System.currentTimeMillis() > end) throw failure;
            }
        }
    }

    static void same(String what, Object expected, Object found) {
        if (Objects.equals(expected, found)) return;
        if (expected instanceof Map<?, ?> one && found instanceof Map<?, ?> other) {
            for (var key : one.keySet()) same(what + ", " + key, one.get(key), other.get(key));
            same(what, one.keySet(), other.keySet());
        }
        if (expected instanceof Collection<?> one && found instanceof Collection<?> other) {
            throw new IllegalStateException(what + ": lacks " + one.stream().filter(it -> !other.contains(it)).limit(3).toList()
                + ", has too " + other.stream().filter(it -> !one.contains(it)).limit(3).toList());
        }
        throw new IllegalStateException(what + ": " + found + " instead of " + expected);
    }

    static <T> Set<T> each(JsonNode list, Function<JsonNode, T> read) {
        return StreamSupport.stream(list.spliterator(), false).map(read).collect(Collectors.toSet());
    }

    static String text(JsonNode node, String... members) {
        return Arrays.stream(members).map(it -> node.get(it).isValueNode() ? node.get(it).asText() : node.get(it).toString()).collect(Collectors.joining(" "));
    }

    static void report(JsonNode report) throws Exception {
        var cluster = old.admin.describeCluster();
        same("cluster id", cluster.clusterId().get(), text(report, "cluster_id"));
        same("controller", cluster.controller().get().idString(), text(report, "controller"));
        same("brokers", cluster.nodes().get().stream().map(it -> it.id() + " " + it.rack() + " " + it.host() + ":" + it.port()).collect(Collectors.toSet()),
            each(report.get("brokers"), it -> text(it, "id", "rack") + " " + text(it.get("listeners").get(0), "address")));
        reportedTopics(report.get("topics"));
        var ofBrokers = new HashSet<>(Set.of("1 log.cleaner.threads 1 false", "1 plugin.token null false", "1 listener.name.sasl.ssl.key.password null false"));
        Old.OF_ALL_BROKERS.forEach((name, value) -> ofBrokers.add("null " + name + " " + value + " true"));
        same("brokers' settings", ofBrokers, each(report.get("broker_settings"), it -> text(it, "broker", "name", "value", "taken")));
        same("ACLs", old.acls, each(report.get("acls"), it -> new AclBinding(
            new ResourcePattern(ResourceType.valueOf(text(it, "resource_type")), text(it, "resource_name"), PatternType.valueOf(text(it, "pattern_type"))),
            new AccessControlEntry(text(it, "principal"), text(it, "host"), AclOperation.valueOf(text(it, "operation")), AclPermissionType.valueOf(text(it, "permission"))))));
        same("users", Old.USERS.stream().flatMap(user -> Old.MECHANISMS.stream().map(it -> user + " " + it.mechanismName() + " " + 4096 * it.type())).collect(Collectors.toSet()),
            each(report.get("users"), it -> text(it, "name", "mechanism", "iterations")));
        var quotas = new HashMap<ClientQuotaEntity, Map<String, Double>>();
        for (var quota : report.get("quotas")) {
            var names = new HashMap<String, String>();
            quota.get("entity").fields().forEachRemaining(it -> names.put(it.getKey(), it.getValue().textValue()));
            quotas.computeIfAbsent(new ClientQuotaEntity(names), it -> new HashMap<>()).put(text(quota, "name"), quota.get("value").asDouble());
        }
        same("quotas", old.quotas, quotas);
        same("tokens", Set.of(old.token + " User:alice false"), each(report.get("delegation_tokens"), it -> text(it, "id", "owner", "taken")));
        same("old consumers", Set.of("ancient topic-1 0 11"), each(report.get("consumer_offsets"), it -> text(it, "group", "topic", "partition", "offset")));
        same("unknown znodes", Set.of("/kafka-manager"), each(report.get("unknown"), JsonNode::asText));
        same("faults", "[]", text(report, "faults"));
    }

    static void reportedTopics(JsonNode topics) throws Exception {
        var left = Set.of("doomed", "__consumer_offsets", "__transaction_state");
        same("topics", Stream.concat(old.topics.keySet().stream(), left.stream()).collect(Collectors.toSet()), each(topics, it -> text(it, "name")));
        var described = old.admin.describeTopics(old.topics.keySet()).allTopicNames().get();
        for (var topic : topics) {
            var name = text(topic, "name");
            same("state of " + name, !left.contains(name) + " " + name.equals("doomed") + " " + name.equals("moving"),
                text(topic, "taken", "marked_for_deletion", "being_reassigned"));
            if (left.contains(name)) continue;
            same("id of " + name, described.get(name).topicId().toString(), text(topic, "id"));
            same("partitions of " + name, described.get(name).partitions().stream()
                    .map(it -> it.partition() + " " + it.replicas().stream().map(Node::idString).collect(Collectors.joining(",", "[", "]"))).collect(Collectors.toSet()),
                each(topic.get("partitions"), it -> text(it, "index", "replicas")));
            same("settings of " + name, old.topics.get(name).configs().entrySet().stream()
                    .map(it -> it.getKey() + " " + it.getValue() + " " + (Old.LEFT.contains(it.getKey()) ? "false true" : "true false")).collect(Collectors.toSet()),
                each(topic.get("settings"), it -> text(it, "name", "value", "taken") + " " + it.get("reason").isTextual()));
        }
    }

    // Nothing that was printed has a password, a key of SCRAM or what Kafka encrypted.
    static void secrets() throws Exception {
        var found = Pattern.compile("(?:salt=|_key=|encryptedPassword:)([A-Za-z0-9+/]{16,})").matcher(Files.readString(Path.of("znodes.tsv")));
        var secrets = new ArrayList<>(found.results().map(it -> it.group(1)).toList());
        same("secrets in ZooKeeper", Old.USERS.size() * 6 + 1, secrets.size());
        secrets.addAll(List.of(Old.PASSWORD, "kafka-secret"));
        for (var file : new File(".").listFiles((folder, name) -> name.endsWith(".out") || name.endsWith(".err"))) {
            same("a secret in " + file, false, secrets.stream().anyMatch(Files.readString(file.toPath())::contains));
        }
    }

    static Map<TopicPartition, Long> offsets(Admin admin, List<TopicPartition> partitions, OffsetSpec which) throws Exception {
        var found = admin.listOffsets(partitions.stream().collect(Collectors.toMap(it -> it, it -> which))).all().get();
        return found.entrySet().stream().collect(Collectors.toMap(Map.Entry::getKey, it -> it.getValue().offset()));
    }

    static Map<TopicPartition, List<String>> records(String servers, List<TopicPartition> partitions) {
        var settings = Map.<String, Object>of("bootstrap.servers", servers, "isolation.level", "read_committed", "auto.offset.reset", "earliest",
            "max.poll.records", 10_000, "fetch.max.wait.ms", 50, "default.api.timeout.ms", 300_000);
        var all = new HashMap<TopicPartition, List<String>>();
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(partitions);
            partitions.forEach(it -> all.put(it, new ArrayList<>()));
            var ends = new HashMap<>(consumer.endOffsets(partitions));
            for (long end = System.currentTimeMillis() + PATIENCE_MS; !ends.isEmpty() && System.currentTimeMillis() < end; ) {
                for (var it : consumer.poll(Duration.ofMillis(100))) {
                    all.get(new TopicPartition(it.topic(), it.partition())).add(
                        it.offset() + " " + it.timestampType() + " " + it.timestamp() + " " + it.key() + " " + it.value() + " " + Arrays.toString(it.headers().toArray()));
                }
                ends.entrySet().removeIf(it -> consumer.position(it.getKey()) >= it.getValue());
            }
            same("partitions of " + servers + " that cannot be read to their end", Set.of(), ends.keySet());
        }
        return all;
    }

    static Map<TopicPartition, String> committed(Admin admin, String group) throws Exception {
        var offsets = admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get();
        return offsets.entrySet().stream().collect(Collectors.toMap(Map.Entry::getKey, it -> it.getValue().offset() + " " + it.getValue().metadata()));
    }

    static void positions() throws Exception {
        same("end offsets", offsets(old.admin, old.partitions, OffsetSpec.latest()), offsets(target, old.partitions, OffsetSpec.latest()));
        same("start offsets", offsets(old.admin, old.partitions, OffsetSpec.earliest()), offsets(target, old.partitions, OffsetSpec.earliest()));
        for (var group : old.groups) same("offsets of " + group, committed(old.admin, group), committed(target, group));
    }

    static void data() throws Exception {
        same("topics", old.topics.keySet(), target.listTopics().names().get());
        positions();
        var records = records(old.servers, old.partitions);
        same("there are records", true, records.values().stream().mapToInt(List::size).sum() > old.partitions.size());
        same("records", records, records(servers, old.partitions));
        same("the old consumer", 11L, target.listConsumerGroupOffsets("ancient").partitionsToOffsetAndMetadata().get().get(new TopicPartition("topic-1", 0)).offset());
    }

    static void settings() throws Exception {
        var resources = old.topics.keySet().stream().map(it -> new ConfigResource(ConfigResource.Type.TOPIC, it)).toList();
        for (var found : target.describeConfigs(resources).all().get().entrySet()) {
            var expected = new HashMap<>(old.topics.get(found.getKey().name()).configs());
            expected.keySet().removeAll(Old.LEFT);
            if (found.getKey().name().equals("never.written")) expected.put("mirror.source", "");
            var own = found.getValue().entries().stream().filter(it -> it.source() == ConfigEntry.ConfigSource.DYNAMIC_TOPIC_CONFIG);
            same("settings of " + found.getKey().name(), expected, own.collect(Collectors.toMap(ConfigEntry::name, ConfigEntry::value)));
        }
        var all = new ConfigResource(ConfigResource.Type.BROKER, "");
        var ofAll = target.describeConfigs(List.of(all)).all().get().get(all);
        Old.OF_ALL_BROKERS.forEach((name, value) -> same(name, value, ofAll.get(name) == null ? null : ofAll.get(name).value()));
    }

    static void access() throws Exception {
        same("ACLs", old.acls, new HashSet<>(target.describeAcls(AclBindingFilter.ANY).values().get()));
        same("quotas", old.quotas, target.describeClientQuotas(ClientQuotaFilter.all()).entities().get());
        for (var mechanism : Old.MECHANISMS) {
            for (var user : Old.USERS) same("login of " + user + " by " + mechanism, true, logsIn(user, mechanism, Old.PASSWORD));
            same("login with another password", false, logsIn("alice", mechanism, "guessed"));
        }
    }

    static boolean logsIn(String user, ScramMechanism mechanism, String password) throws Exception {
        try (var admin = Admin.create(Old.as(secured, user, mechanism, password))) {
            return admin.describeCluster().clusterId().get() != null;
        } catch (ExecutionException failure) {
            if (failure.getCause() instanceof SaslAuthenticationException) return false;
            throw failure;
        }
    }

    // After the cut a producer goes on where the old cluster ended.
    static void open() throws Exception {
        var ends = offsets(old.admin, old.partitions, OffsetSpec.latest());
        try (var producer = Old.producer(servers, Map.of())) {
            var sent = old.partitions.stream().collect(Collectors.toMap(it -> it, it -> producer.send(new ProducerRecord<>(it.topic(), it.partition(), "new", "here"))));
            for (var it : sent.entrySet()) same("the next offset of " + it.getKey(), ends.get(it.getKey()), it.getValue().get().offset());
        }
    }
}
