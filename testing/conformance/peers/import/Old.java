// Fills a cluster of Apache Kafka on ZooKeeper with all that one gathers in years, and remembers what that was.

import static org.apache.kafka.common.acl.AclOperation.*;
import static org.apache.kafka.common.acl.AclPermissionType.*;
import static org.apache.kafka.common.resource.PatternType.*;

import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.zookeeper.*;

class Old {
    static final String[] CODECS = {"none", "gzip", "snappy", "lz4", "zstd"};
    static final List<Map<String, String>> SETTINGS = List.of(
        Map.of(),
        Map.of("retention.ms", "-1", "max.message.bytes", "2000000"),
        Map.of("cleanup.policy", "compact", "segment.ms", "1000", "min.cleanable.dirty.ratio", "0.01"),
        Map.of("message.timestamp.type", "LogAppendTime"),
        Map.of("compression.type", "zstd", "message.downconversion.enable", "false"),
        Map.of("segment.bytes", "100000", "leader.replication.throttled.replicas", "0:1", "retention.bytes", "1000000000"));
    // What has no place at the target, and has to be named.
    static final Set<String> LEFT = Set.of("message.downconversion.enable", "segment.bytes", "leader.replication.throttled.replicas");
    static final Map<String, String> OF_ALL_BROKERS = Map.of("log.retention.ms", "1209600000", "max.connections.per.ip", "5000");
    static final String ODD = "CN=Zoë O'Neil,OU=a/b+c *100%";
    static final List<String> USERS = List.of("alice", "mover", ODD.replace('ë', 'e'));
    static final List<ScramMechanism> MECHANISMS = List.of(ScramMechanism.SCRAM_SHA_256, ScramMechanism.SCRAM_SHA_512);
    static final String PASSWORD = "hush-of-old";

    final String servers, secured;
    final Admin admin;
    final ZooKeeper zookeeper;
    final Map<String, NewTopic> topics = new TreeMap<>();
    final List<TopicPartition> partitions = new ArrayList<>();
    final Set<AclBinding> acls = new HashSet<>();
    final Map<ClientQuotaEntity, Map<String, Double>> quotas = new HashMap<>();
    final List<String> groups = new ArrayList<>();
    String token;
    private int round;

    Old(String servers, String secured, String connect) throws Exception {
        this.servers = servers;
        this.secured = secured;
        admin = Admin.create(plain(servers));
        zookeeper = new ZooKeeper(connect, 60_000, event -> {});
    }

    static Map<String, Object> plain(String servers) {
        return new HashMap<>(Map.of("bootstrap.servers", servers, "request.timeout.ms", 120_000, "default.api.timeout.ms", 300_000));
    }

    static Map<String, Object> as(String servers, String user, ScramMechanism mechanism, String password) {
        var settings = plain(servers);
        settings.putAll(Map.of("security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", mechanism.mechanismName(), "sasl.jaas.config",
            "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"" + user + "\" password=\"" + password + "\";"));
        return settings;
    }

    void make(int count, int brokers) throws Exception {
        Import.patiently(() -> Import.same("brokers", brokers, admin.describeCluster().nodes().get().size()));
        makeTopics(count, brokers);
        makeUsersAndQuotas();
        makeAcls();
        set(new ConfigResource(ConfigResource.Type.BROKER, ""), OF_ALL_BROKERS);
        set(new ConfigResource(ConfigResource.Type.BROKER, "1"), Map.of("log.cleaner.threads", "1", "plugin.token", PASSWORD,
            "listener.name.sasl.ssl.key.password", PASSWORD));
        for (int i = 0; i < 2 + count / 10; i++) groups.add(i == 0 ? "a group/with ünusual name" : "group-" + i);
        write();
        compact();
        var heads = new HashMap<TopicPartition, RecordsToDelete>();
        for (int i = 0; i < partitions.size(); i += 4) {
            if (!isCompacted(partitions.get(i))) heads.put(partitions.get(i), RecordsToDelete.beforeOffset(i % 12 == 8 ? -1 : 7));
        }
        admin.deleteRecords(heads).all().get();
        Import.patiently(() -> {
            try (var alice = Admin.create(as(secured, "alice", MECHANISMS.get(0), PASSWORD))) {
                token = alice.createDelegationToken().delegationToken().get().tokenInfo().tokenId();
            }
        });
        // What no client of today writes.
        put("/consumers/ancient/offsets/topic-1/0", "11");
        put("/consumers/ancient/owners/topic-1", "");
        put("/kafka-manager/configs", "{}");
        // Broker 99 never comes: so this deletion never ends.
        put("/brokers/topics/doomed", "{\"version\":2,\"partitions\":{\"0\":[99]}}");
        Import.patiently(() -> Import.same("the controller knows doomed", true, get("/brokers/topics/doomed").contains("topic_id")));
        put("/admin/delete_topics/doomed", "");
    }

    private void makeTopics(int count, int brokers) throws Exception {
        for (int i = 0; i < count; i++) {
            var topic = new NewTopic("topic-" + i, 1 + i % 4, (short) (1 + i % 5 % brokers));
            topics.put(topic.name(), topic.configs(SETTINGS.get(i % SETTINGS.size())));
        }
        topics.put("never.written", new NewTopic("never.written", 2, (short) 1).configs(Map.of()));
        admin.createTopics(topics.values()).all().get();
        // Nor does this move.
        put("/config/topics/moving", "{\"version\":1,\"config\":{}}");
        put("/brokers/topics/moving", "{\"version\":2,\"partitions\":{\"0\":[1,99]},\"adding_replicas\":{\"0\":[99]},\"removing_replicas\":{}}");
        topics.put("moving", new NewTopic("moving", 1, (short) 2).configs(Map.of()));
        topics.forEach((name, topic) -> {
            for (int i = 0; i < topic.numPartitions(); i++) partitions.add(new TopicPartition(name, i));
        });
        Import.patiently(() -> Import.offsets(admin, partitions, OffsetSpec.latest()));
    }

    private void makeUsersAndQuotas() throws Exception {
        for (var mechanism : MECHANISMS) {
            var info = new ScramCredentialInfo(mechanism, 4096 * mechanism.type());
            admin.alterUserScramCredentials(USERS.stream().<UserScramCredentialAlteration>map(
                user -> new UserScramCredentialUpsertion(user, info, PASSWORD)).toList()).all().get();
        }
        quota(Map.of("producer_byte_rate", 1e6, "request_percentage", 12.5), "user", "alice");
        quota(Map.of("consumer_byte_rate", 2e9), "user", null);
        quota(Map.of("controller_mutation_rate", 7.25), "user", ODD);
        quota(Map.of("producer_byte_rate", 3e6), "user", "<default>");
        quota(Map.of("consumer_byte_rate", 4e6), "client-id", "an app/1");
        quota(Map.of("producer_byte_rate", 5e9), "client-id", null);
        quota(Map.of("producer_byte_rate", 6e6), "user", "bob", "client-id", "clients");
        quota(Map.of("producer_byte_rate", 7e6), "user", "alice", "client-id", null);
        quota(Map.of("producer_byte_rate", 8e6), "user", null, "client-id", "an app/1");
        quota(Map.of("connection_creation_rate", 90.0), "ip", "10.1.2.3");
        quota(Map.of("connection_creation_rate", 9000.0), "ip", null);
    }

    private void quota(Map<String, Double> values, String... parts) throws Exception {
        var names = new HashMap<String, String>();
        for (int i = 0; i < parts.length; i += 2) names.put(parts[i], parts[i + 1]);
        var entity = new ClientQuotaEntity(names);
        quotas.put(entity, values);
        var changes = values.entrySet().stream().map(it -> new ClientQuotaAlteration.Op(it.getKey(), it.getValue())).toList();
        admin.alterClientQuotas(List.of(new ClientQuotaAlteration(entity, changes))).all().get();
    }

    private void makeAcls() throws Exception {
        for (var topic : topics.keySet()) acl(ResourceType.TOPIC, topic, LITERAL, "alice", "*", READ, ALLOW);
        // The import reads as mover, who may do no more than look.
        for (var operation : List.of(READ, DESCRIBE_CONFIGS)) acl(ResourceType.TOPIC, "*", LITERAL, "mover", "*", operation, ALLOW);
        for (var operation : List.of(DESCRIBE, DESCRIBE_CONFIGS)) acl(ResourceType.CLUSTER, "kafka-cluster", LITERAL, "mover", "*", operation, ALLOW);
        acl(ResourceType.GROUP, "*", LITERAL, "mover", "*", DESCRIBE, ALLOW);
        acl(ResourceType.TOPIC, "topic-1", PREFIXED, ODD, "10.1.2.3", WRITE, DENY);
        acl(ResourceType.GROUP, "group-", PREFIXED, "*", "*", READ, ALLOW);
        acl(ResourceType.CLUSTER, "kafka-cluster", LITERAL, "alice", "*", IDEMPOTENT_WRITE, ALLOW);
        acl(ResourceType.CLUSTER, "kafka-cluster", LITERAL, "*", "*", ALTER, DENY);
        acl(ResourceType.TRANSACTIONAL_ID, "pay ments", PREFIXED, "alice", "*", ALL, ALLOW);
        acl(ResourceType.DELEGATION_TOKEN, "some-token", LITERAL, "bob", "*", DESCRIBE, ALLOW);
        acl(ResourceType.USER, "User:bob", LITERAL, "alice", "*", CREATE_TOKENS, ALLOW);
        admin.createAcls(acls).all().get();
    }

    private void acl(ResourceType type, String name, PatternType pattern, String user, String host, AclOperation operation, AclPermissionType permission) {
        acls.add(new AclBinding(new ResourcePattern(type, name, pattern), new AccessControlEntry("User:" + user, host, operation, permission)));
    }

    private void set(ConfigResource resource, Map<String, String> settings) throws Exception {
        var changes = settings.entrySet().stream().map(it -> new AlterConfigOp(new ConfigEntry(it.getKey(), it.getValue()), AlterConfigOp.OpType.SET));
        admin.incrementalAlterConfigs(Map.of(resource, changes.toList())).all().get();
    }

    boolean isCompacted(TopicPartition partition) {
        return topics.get(partition.topic()).configs().containsKey("cleanup.policy");
    }

    static KafkaProducer<String, String> producer(String servers, Map<String, Object> more) {
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", servers, "linger.ms", 50, "max.block.ms", 300_000, "delivery.timeout.ms", 300_000));
        settings.putAll(more);
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    // Records in every codec, transactions of which the last is aborted, and offsets of groups. Only the first round repeats keys.
    void write() throws Exception {
        round++;
        var written = partitions.stream().filter(it -> !it.topic().equals("never.written")).toList();
        for (var codec : CODECS) {
            try (var producer = producer(servers, Map.of("compression.type", codec))) {
                send(producer, written, round == 1 ? "key" : codec + round, 5);
            }
        }
        var transacted = written.stream().filter(it -> !isCompacted(it) && it.partition() % 2 == 0).toList();
        try (var producer = producer(servers, Map.of("transactional.id", "payments", "transaction.timeout.ms", 600_000))) {
            producer.initTransactions();
            for (int i = 0; i < 4; i++) {
                producer.beginTransaction();
                send(producer, transacted, "transaction" + i, 3);
                if (i % 2 == 0) producer.commitTransaction(); else producer.abortTransaction();
            }
            // It waits for the last markers.
            producer.beginTransaction();
            send(producer, transacted.subList(0, 1), "last", 1);
            producer.commitTransaction();
        }
        for (int group = 0; group < groups.size(); group++) {
            var offsets = new HashMap<TopicPartition, OffsetAndMetadata>();
            for (int i = group; i < written.size(); i += groups.size()) offsets.put(written.get(i), new OffsetAndMetadata(round * 10 + i % 9, "round " + round));
            var name = groups.get(group);
            Import.patiently(() -> admin.alterConsumerGroupOffsets(name, offsets).all().get());
        }
    }

    private void send(Producer<String, String> producer, List<TopicPartition> to, String key, int count) throws Exception {
        var sent = new ArrayList<java.util.concurrent.Future<RecordMetadata>>();
        for (var partition : to) {
            for (int i = 0; i < count; i++) {
                var value = i == 4 && !isCompacted(partition) ? null : (partition + " " + System.nanoTime()).repeat(1 + i);
                var record = new ProducerRecord<>(partition.topic(), partition.partition(), key + "-" + i, value);
                record.headers().add("round", new byte[] {(byte) round});
                sent.add(producer.send(record));
            }
        }
        for (var one : sent) one.get();
    }

    // Until every key is there once: then no cleaner on either side has more to take.
    private void compact() throws Exception {
        var compacted = partitions.stream().filter(this::isCompacted).toList();
        try (var producer = producer(servers, Map.of())) {
            Import.patiently(() -> {
                Thread.sleep(1100);
                send(producer, compacted, "roll" + System.nanoTime(), 1);
                for (var records : Import.records(servers, compacted).entrySet()) {
                    Import.same("keys left in " + records.getKey(), 5L, records.getValue().stream().filter(it -> it.contains(" key-")).count());
                }
            });
        }
    }

    void put(String path, String data) throws Exception {
        var parent = path.substring(0, path.lastIndexOf('/'));
        if (!parent.isEmpty() && zookeeper.exists(parent, false) == null) put(parent, "");
        zookeeper.create(path, data.getBytes(StandardCharsets.UTF_8), ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
    }

    String get(String path) throws Exception {
        var data = zookeeper.getData(path, false, null);
        return data == null ? "" : new String(data, StandardCharsets.UTF_8);
    }

    // Every znode from one on, with its data behind a tab.
    void dump(String path, StringBuilder into) throws Exception {
        try {
            into.append(path).append('\t').append(get(path)).append('\n');
            for (var child : new TreeSet<>(zookeeper.getChildren(path, false))) dump((path.equals("/") ? "" : path) + "/" + child, into);
        } catch (KeeperException.NoNodeException gone) {
            // A notification that was dealt with.
        }
    }
}
