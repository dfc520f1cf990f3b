import java.io.*;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;

/** Kafka Streams as it comes, as the rival of our library. bench/README.md has the command line and the rounds, which are the same for both. */
public final class RivalStreams {
    private static volatile boolean hasBegun;

    public static void main(String[] arguments) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> Load.fail(error));
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String application = line.split(" ")[0], stem = line.split(" ")[1];
            Properties settings = new Properties();
            settings.putAll(Map.of("application.id", application, "bootstrap.servers", arguments[1], "state.dir", arguments[2],
                "num.stream.threads", arguments[3], "processing.guarantee", arguments[4], "commit.interval.ms", arguments[5],
                "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class));
            StreamsBuilder builder = new StreamsBuilder();
            switch (arguments[0]) {
                case "word-count" -> source(builder, stem + "-lines")
                    .flatMapValues(text -> Arrays.asList(text.split(" ")))
                    .groupBy((key, word) -> word)
                    .count()
                    .toStream()
                    .to(application + "-results", Produced.with(Serdes.String(), Serdes.Long()));
                case "join" -> source(builder, stem + "-left")
                    .join(source(builder, stem + "-right"), (String left, String right) -> left + right,
                        JoinWindows.ofTimeDifferenceAndGrace(Duration.ofSeconds(10), Duration.ofSeconds(60)))
                    .to(application + "-results");
                default -> throw new IllegalArgumentException("no work " + arguments[0]);
            }
            hasBegun = false;
            try (KafkaStreams streams = new KafkaStreams(builder.build(), settings)) {
                streams.setUncaughtExceptionHandler(error -> {
                    Load.fail(error);
                    return null;
                });
                streams.start();
                input.readLine();
            }
            System.out.println("{\"ended\": true}");
        }
        Runtime.getRuntime().halt(0);
    }

    private static KStream<String, String> source(StreamsBuilder builder, String topic) {
        return builder.<String, String>stream(topic).peek((key, value) -> {
            if (!hasBegun) begin();
        });
    }

    private static synchronized void begin() {
        if (!hasBegun) System.out.println("{\"begun\": true}");
        hasBegun = true;
    }
}
