import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Reassigns transaction coordinators for a minute, and prints fatal producer errors: FencedByMove BOOTSTRAP [--elect-first].
 * It needs new brokers 1 to 3, with transaction.state.log.{num.partitions=5,replication.factor=2,min.isr=1}.
 * The errors are rare unless deletions are slow: preload a rename(2) that sleeps 100 ms if its target contains "-delete".
 */
public class FencedByMove {
    static final String STATE = "__transaction_state";

    static void produce(String server, String id, CountDownLatch started) {
        Map<String, Object> config = Map.of("bootstrap.servers", server, "transactional.id", id, "retry.backoff.ms", 20);
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        try {
            producer.initTransactions();
            started.countDown();
            while (true) {
                producer.beginTransaction();
                producer.send(new ProducerRecord<>("data", id, id)).get();
                producer.commitTransaction();
            }
        } catch (Exception error) {
            System.out.println(java.time.LocalTime.now() + " " + id + " failed: " + error);
            producer.close(java.time.Duration.ZERO);
            produce(server, id + "+", started);
        }
    }

    static void reassign(Admin admin, String topic, int partitions, List<Integer> replicas) throws Exception {
        Map<TopicPartition, Optional<NewPartitionReassignment>> plan = new HashMap<>();
        for (int i = 0; i < partitions; i++) plan.put(new TopicPartition(topic, i), Optional.of(new NewPartitionReassignment(replicas)));
        admin.alterPartitionReassignments(plan).all().get();
    }

    static void settle(Admin admin) throws Exception {
        do Thread.sleep(1000); while (!admin.listPartitionReassignments().reassignments().get().isEmpty());
    }

    /** Moves the coordinators while no broker deletes a log. */
    static void electFirst(Admin admin, int partitions, List<Integer> all) throws Exception {
        reassign(admin, STATE, partitions, all);
        settle(admin);
        admin.electLeaders(ElectionType.PREFERRED, null).all().get();
        settle(admin);
    }

    public static void main(String[] args) throws Exception {
        var admin = Admin.create(Map.of("bootstrap.servers", args[0]));
        while (admin.describeCluster().nodes().get().size() < 3) Thread.sleep(200);
        // Deleting the ballast's logs delays the old coordinator's metadata.
        admin.createTopics(List.of(new NewTopic("data", 6, (short) 1), new NewTopic("ballast", 40, (short) 2))).all().get();
        var started = new CountDownLatch(16);
        for (int i = 0; i < 16; i++) {
            String id = "producer-" + i;
            new Thread(() -> produce(args[0], id, started)).start();
        }
        started.await();
        int partitions = admin.describeTopics(List.of(STATE)).allTopicNames().get().get(STATE).partitions().size();
        long end = System.currentTimeMillis() + 60_000;
        for (int round = 0; System.currentTimeMillis() < end; round++) {
            var replicas = List.of(round % 3 + 1, (round + 1) % 3 + 1);
            System.out.println("reassigning to " + replicas);
            if (args.length > 1) electFirst(admin, partitions, List.of(replicas.get(0), replicas.get(1), (round + 2) % 3 + 1));
            reassign(admin, "ballast", 40, replicas);
            reassign(admin, STATE, partitions, replicas);
            settle(admin);
        }
        System.exit(0);
    }
}
