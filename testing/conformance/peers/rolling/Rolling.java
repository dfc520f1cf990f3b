import java.time.Duration;
import java.util.*;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/**
 * Apache Kafka's own clients as their users have them, while the nodes of a cluster are restarted: BOOTSTRAP TOPIC PARTITIONS PACE_MS.
 * What the programs of this folder do and print stands in testing/faults/src/rolling/client.rs.
 */
public final class Rolling {
    static final int MEMBERS = 2;
    static String bootstrap, topic;
    static int partitions;
    static long paceMs;
    static volatile boolean stopping, drained;
    static final AtomicLong LAST = new AtomicLong();

    static void say(String what, Object... fields) {
        StringBuilder line = new StringBuilder(what).append('\t').append(System.currentTimeMillis());
        for (Object field : fields) line.append('\t').append(String.valueOf(field).replaceAll("\\s+", " "));
        System.out.println(line);
    }

    static void produce() throws InterruptedException {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap);
        String name = Long.toString(ProcessHandle.current().pid());
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            long next = System.nanoTime();
            for (long number = 0; !stopping; number++) {
                for (int partition = 0; partition < partitions; partition++) {
                    int place = partition;
                    String value = name + "." + number;
                    long sent = System.nanoTime();
                    producer.send(new ProducerRecord<>(topic, partition, null, value), (told, error) -> {
                        if (error == null) say("acked", told.partition(), told.offset(), value, (System.nanoTime() - sent) / 1000);
                        else say("failed", place, value, error);
                    });
                }
                next += paceMs * 1_000_000;
                Thread.sleep(Math.max(0, (next - System.nanoTime()) / 1_000_000));
            }
        }
    }

    static void consume(int member) {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "group.id", topic, "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic), new ConsumerRebalanceListener() {
                @Override public void onPartitionsRevoked(Collection<TopicPartition> revoked) { }
                @Override public void onPartitionsAssigned(Collection<TopicPartition> assigned) {
                    for (TopicPartition place : assigned) say("assigned", member, place.partition());
                }
            });
            while (!drained) {
                try {
                    for (var record : consumer.poll(Duration.ofMillis(100))) {
                        LAST.set(System.nanoTime());
                        say("polled", member, record.partition(), record.offset(), record.value());
                    }
                } catch (RuntimeException error) {
                    say("error", error);
                }
            }
        }
    }

    interface Work { void run() throws Exception; }

    static Thread start(Work work) {
        Thread thread = new Thread(() -> {
            try { work.run(); } catch (Exception error) { say("error", error); }
        });
        thread.start();
        return thread;
    }

    public static void main(String[] arguments) throws Exception {
        bootstrap = arguments[0];
        topic = arguments[1];
        partitions = Integer.parseInt(arguments[2]);
        paceMs = Long.parseLong(arguments[3]);
        Thread producer = start(Rolling::produce);
        List<Thread> members = new ArrayList<>();
        for (int i = 0; i < MEMBERS; i++) {
            int member = i;
            members.add(start(() -> consume(member)));
        }
        System.in.readAllBytes();
        stopping = true;
        producer.join();
        LAST.set(System.nanoTime());
        while (System.nanoTime() < LAST.get() + 3_000_000_000L) Thread.sleep(100);
        drained = true;
        for (Thread member : members) member.join();
    }
}
