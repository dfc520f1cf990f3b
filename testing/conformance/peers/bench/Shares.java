import java.time.Duration;
import java.util.*;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * Java's share consumers, with their defaults, work off the records that a topic has. What counts is a record whose acceptance
 * the broker has confirmed. The first half of the seconds is not counted, or of the records if that is over sooner; nor is
 * the last tenth of the records, when partitions run dry.
 */
final class Shares {
    private static final int BEGIN_MS_MAX = 60_000;

    private final AtomicLong accepted = new AtomicLong();
    private volatile boolean goesOn = true;

    void measure(int members, int records, int seconds) throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", Load.bootstrap))) {
            AlterConfigOp earliest = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, Load.topic), List.of(earliest))).all().get();
        }
        List<Thread> threads = new ArrayList<>();
        for (int number = 0; number < members; number++) threads.add(Load.start(this::work));
        waitFor(1, BEGIN_MS_MAX);
        waitFor(records / 2, seconds * 500);
        long before = accepted.get();
        Load.Moment began = Load.Moment.now();
        waitFor(records - records / 10, seconds * 500);
        long counted = accepted.get() - before;
        if (counted == 0) throw new IllegalStateException("no record was accepted");
        Load.figures.put("records/s", counted / began.noteCpu(" per million", counted / 1e6));
        goesOn = false;
        for (Thread thread : threads) thread.join();
    }

    private void work() {
        Map<String, Object> settings = Map.of("bootstrap.servers", Load.bootstrap, "group.id", Load.topic);
        try (var consumer = new KafkaShareConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.setAcknowledgementCommitCallback((offsets, error) -> {
                if (error == null) offsets.values().forEach(some -> accepted.addAndGet(some.size()));
            });
            consumer.subscribe(List.of(Load.topic));
            while (goesOn) consumer.poll(Duration.ofMillis(100));
        }
    }

    private void waitFor(long records, int msAtMost) throws InterruptedException {
        for (double end = Load.nowMs() + msAtMost; accepted.get() < records && Load.nowMs() < end; ) Thread.sleep(10);
    }
}
