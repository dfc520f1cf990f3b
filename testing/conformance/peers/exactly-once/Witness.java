import java.io.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

/**
 * `Witness BOOTSTRAP NOTES NAME:PARTITIONS..`: makes the topics NAME-in and NAME-out, feeds numbers to the first, and follows the
 * second with read_committed. What it reads goes to the file NOTES as `VIEW NAME PARTITION OFFSET VALUE`, with tabs between.
 *
 * It says `started`, and answers each line with one:
 *
 *   controller, group NAME, transaction   the node that is the active controller, the group's coordinator, that of an open
 *                                         transaction; `-` if nobody knows
 *   stop                                  feeds no more; how many numbers each input was given, all acknowledged
 *   read                                  waits until no transaction is open, and reads everything anew: the views `input`,
 *                                         `committed` and `uncommitted`, beside `followed`; `read`, or `open` if one stays so
 */
public final class Witness {
    private static final long PACE_MS = 100;
    private static final long PATIENCE_MS = 60_000;

    private static String bootstrap;
    private static PrintWriter notes;
    private static Admin admin;
    private static final Map<String, Integer> partitionsByName = new LinkedHashMap<>();
    private static final AtomicLong fed = new AtomicLong();
    private static volatile boolean feeds = true, follows = true;

    public static void main(String[] arguments) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        bootstrap = arguments[0];
        notes = new PrintWriter(new BufferedWriter(new FileWriter(arguments[1])));
        admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
        List<NewTopic> topics = new ArrayList<>();
        for (String word : Arrays.copyOfRange(arguments, 2, arguments.length)) {
            String name = word.split(":")[0];
            int partitions = Integer.parseInt(word.split(":")[1]);
            partitionsByName.put(name, partitions);
            for (String end : List.of("-in", "-out")) topics.add(new NewTopic(name + end, partitions, (short) 3));
        }
        admin.createTopics(topics).all().get();
        Thread feeder = new Thread(Witness::feed), follower = new Thread(Witness::follow);
        feeder.start();
        follower.start();
        System.out.println("started");
        BufferedReader orders = new BufferedReader(new InputStreamReader(System.in));
        for (String order; (order = orders.readLine()) != null; ) {
            if (order.equals("stop")) {
                feeds = false;
                feeder.join();
                System.out.println(fed.get());
            } else if (order.equals("read")) {
                boolean isSettled = settles();
                follows = false;
                follower.join();
                read("input", "-in", "read_uncommitted");
                read("committed", "-out", "read_committed");
                read("uncommitted", "-out", "read_uncommitted");
                System.out.println(isSettled ? "read" : "open");
            } else {
                System.out.println(nodeOf(order.split(" ")));
            }
        }
        Runtime.getRuntime().halt(0);
    }

    private static void fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    private static void feed() {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "delivery.timeout.ms", 600_000, "max.block.ms", 600_000);
        try (Producer<String, String> producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            while (feeds) {
                long number = fed.getAndIncrement();
                partitionsByName.forEach((name, partitions) ->
                    producer.send(new ProducerRecord<>(name + "-in", (int) (number % partitions), null, "" + number), (place, error) -> {
                        if (error != null) fail(error);
                    }));
                Thread.sleep(PACE_MS);
            }
        } catch (InterruptedException error) {
            fail(error);
        }
    }

    private static void follow() {
        try (Consumer<String, String> consumer = reader("-out", "read_committed")) {
            while (follows) note("followed", consumer);
            toTheEnd("followed", consumer);
        }
    }

    private static void read(String view, String end, String isolation) {
        try (Consumer<String, String> consumer = reader(end, isolation)) {
            toTheEnd(view, consumer);
        }
    }

    private static void toTheEnd(String view, Consumer<String, String> consumer) {
        long deadline = System.currentTimeMillis() + PATIENCE_MS;
        consumer.endOffsets(consumer.assignment()).forEach((partition, end) -> {
            while (consumer.position(partition) < end) {
                if (System.currentTimeMillis() > deadline) throw new IllegalStateException(view + ": " + partition + " is not read to " + end);
                note(view, consumer);
            }
        });
    }

    private static void note(String view, Consumer<String, String> consumer) {
        for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(500))) {
            String name = record.topic().substring(0, record.topic().lastIndexOf('-'));
            notes.println(view + "\t" + name + "\t" + record.partition() + "\t" + record.offset() + "\t" + record.value());
        }
        notes.flush();
    }

    /** One that fails where the log is cut back under it. */
    private static Consumer<String, String> reader(String end, String isolation) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "isolation.level", isolation, "auto.offset.reset", "none");
        Consumer<String, String> consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.assign(partitions(end));
        partitions(end).forEach(partition -> consumer.seek(partition, 0));
        return consumer;
    }

    private static List<TopicPartition> partitions(String end) {
        List<TopicPartition> all = new ArrayList<>();
        partitionsByName.forEach((name, partitions) -> {
            for (int partition = 0; partition < partitions; partition++) all.add(new TopicPartition(name + end, partition));
        });
        return all;
    }

    /** Whether the last stable offsets of the outputs come to their ends. */
    private static boolean settles() throws Exception {
        for (long deadline = System.currentTimeMillis() + PATIENCE_MS; System.currentTimeMillis() < deadline; Thread.sleep(500)) {
            if (ends(IsolationLevel.READ_COMMITTED).equals(ends(IsolationLevel.READ_UNCOMMITTED))) return true;
        }
        return false;
    }

    private static Map<TopicPartition, Long> ends(IsolationLevel isolation) throws Exception {
        Map<TopicPartition, OffsetSpec> asked = new HashMap<>();
        partitions("-out").forEach(partition -> asked.put(partition, OffsetSpec.latest()));
        Map<TopicPartition, Long> ends = new HashMap<>();
        admin.listOffsets(asked, new ListOffsetsOptions(isolation)).all().get().forEach((partition, end) -> ends.put(partition, end.offset()));
        return ends;
    }

    private static String nodeOf(String[] role) {
        try {
            if (role[0].equals("controller")) return "" + soon(admin.describeMetadataQuorum().quorumInfo()).leaderId();
            if (role[0].equals("group")) {
                String offsets = "__consumer_offsets";
                List<TopicPartitionInfo> shards = soon(admin.describeTopics(List.of(offsets)).allTopicNames()).get(offsets).partitions();
                return "" + shards.get(Math.abs(role[1].hashCode()) % shards.size()).leader().id();
            }
            ListTransactionsOptions open = new ListTransactionsOptions().filterStates(List.of(TransactionState.ONGOING));
            return soon(admin.listTransactions(open).allByBrokerId()).entrySet().stream()
                .filter(node -> !node.getValue().isEmpty()).map(node -> "" + node.getKey()).findAny().orElse("-");
        } catch (Exception error) {
            System.err.println("who is " + role[0] + ": " + error);
            return "-";
        }
    }

    private static <T> T soon(KafkaFuture<T> answer) throws Exception {
        return answer.get(3, TimeUnit.SECONDS);
    }
}
