import java.util.Map;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Repartitioned;
import org.apache.kafka.streams.processor.api.*;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

/**
 * `Counter BOOTSTRAP NAME classic|streams STATE_DIR`: a Kafka Streams application with exactly_once_v2. Each number of NAME-in
 * gets a key, goes through a repartition topic, and comes to NAME-out as `NUMBER KEY COUNT`: the how-manieth of its key it is.
 * The counts are in memory, so whoever takes a task over has them from the changelog. It prints a line for each record.
 */
public final class Counter {
    private static final int KEYS = 23;

    public static void main(String[] arguments) throws Exception {
        String name = arguments[1];
        StreamsBuilder builder = new StreamsBuilder();
        // Compacted within the run, with aborted records in it.
        Map<String, String> changelog = Map.of("segment.ms", "20000", "min.cleanable.dirty.ratio", "0.01");
        builder.addStateStore(Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore("counts"), Serdes.String(), Serdes.Long())
            .withLoggingEnabled(changelog));
        builder.<String, String>stream(name + "-in")
            .selectKey((key, number) -> "k" + Long.parseLong(number) % KEYS)
            .repartition(Repartitioned.as("by-key"))
            .process(Count::new, "counts")
            .to(name + "-out");
        KafkaStreams streams = new KafkaStreams(builder.build(), settings(arguments));
        streams.setStateListener((now, before) -> System.err.println(java.time.LocalTime.now() + " " + now));
        streams.start();
        while (!streams.state().hasStartedOrFinishedShuttingDown()) Thread.sleep(200);
        Thread.sleep(1000); // for the reason to be logged
        Runtime.getRuntime().halt(1);
    }

    private static Properties settings(String[] arguments) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", arguments[0]);
        settings.put("application.id", arguments[1]);
        settings.put("group.protocol", arguments[2]);
        settings.put("state.dir", arguments[3]);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("replication.factor", "3");
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        // Long enough for a kill to find a transaction open.
        settings.put("commit.interval.ms", "1000");
        settings.put("producer.linger.ms", "20");
        if (arguments[2].equals("classic")) settings.put("session.timeout.ms", "10000");
        return settings;
    }

    private static final class Count extends ContextualProcessor<String, String, String, String> {
        @Override
        public void process(Record<String, String> record) {
            KeyValueStore<String, Long> counts = context().getStateStore("counts");
            Long before = counts.get(record.key());
            long count = before == null ? 1 : before + 1;
            counts.put(record.key(), count);
            String value = record.value() + " " + record.key() + " " + count;
            context().forward(record.withValue(value));
            System.out.println(value);
        }
    }
}
