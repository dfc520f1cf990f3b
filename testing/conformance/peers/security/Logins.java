import java.io.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.AuthenticationException;
import org.apache.kafka.common.serialization.*;

/** Answers cases.py. Two mechanisms are its own: `token` is a delegation token, `again` a listener whose sessions are short. */
public class Logins {
    static final TopicPartition PARTITION = new TopicPartition("secured", 0);
    static final long PATIENCE_MS = 30_000;

    public static void main(String[] arguments) throws IOException {
        System.setProperty("java.security.krb5.conf", "krb5.conf");
        for (String line : new BufferedReader(new InputStreamReader(System.in)).lines().toList()) {
            String[] fields = line.split("\t");
            String outcome;
            try {
                outcome = writeAndRead(fields[0], fields[3], fields[4]);
            } catch (Exception error) {
                outcome = "";
                for (Throwable cause = error; cause != null; cause = cause.getCause()) outcome += cause + " ";
            }
            System.out.println(fields[0] + "\t" + outcome.replaceAll("\\s+", " "));
        }
        System.exit(0);
    }

    static String writeAndRead(String name, String mechanism, String secret) throws Exception {
        Properties settings = new Properties();
        try (Reader file = new FileReader(name + ".properties")) { settings.load(file); }
        System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", settings.getProperty("sasl.oauthbearer.token.endpoint.url", ""));
        if (mechanism.equals("token")) takeToken(settings, secret);
        settings.put("max.block.ms", "" + PATIENCE_MS);
        settings.put("fetch.max.wait.ms", "50");
        long offset;
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            long end = System.currentTimeMillis() + PATIENCE_MS;
            do {
                offset = producer.send(new ProducerRecord<>(PARTITION.topic(), 0, null, name)).get().offset();
                if (!mechanism.equals("again")) break;
                if (System.currentTimeMillis() > end) return "it was never asked to log in again";
                Thread.sleep(100);
            } while (total(producer, "successful-reauthentication-total") < 2);
            if (mechanism.equals("again") && total(producer, "record-retry-total") + total(producer, "failed-reauthentication-total") > 0)
                return "logging in again cost a retry";
        }
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(PARTITION));
            consumer.seek(PARTITION, offset);
            for (var record : consumer.poll(Duration.ofMillis(PATIENCE_MS))) return name.equals(record.value()) ? "read" : "another record came";
            return "nothing came";
        }
    }

    /** Puts a new token in the place of the password, once every node takes it. */
    static void takeToken(Properties settings, String secret) throws Exception {
        String entry, hmac;
        try (Admin admin = Admin.create(settings)) {
            var token = admin.createDelegationToken().delegationToken().get();
            entry = "org.apache.kafka.common.security.scram.ScramLoginModule required tokenauth=true username=\"" + token.tokenInfo().tokenId() + "\" password=\"%s\";";
            hmac = token.hmacAsBase64String();
        }
        settings.put("sasl.jaas.config", entry.formatted(hmac));
        long end = System.currentTimeMillis() + PATIENCE_MS;
        for (String node : settings.getProperty("bootstrap.servers").split(",")) {
            Properties one = (Properties) settings.clone();
            one.put("bootstrap.servers", node);
            while (true) {
                try (Admin admin = Admin.create(one)) {
                    admin.describeCluster().clusterId().get();
                    break;
                } catch (ExecutionException error) {
                    if (!(error.getCause() instanceof AuthenticationException)) throw error;
                    if (System.currentTimeMillis() > end) throw new IllegalStateException(node + " never took the token");
                    Thread.sleep(100);
                }
            }
        }
        if (!secret.equals("alice-secret")) settings.put("sasl.jaas.config", entry.formatted(secret));
    }

    static double total(Producer<?, ?> producer, String name) {
        return producer.metrics().values().stream()
            .filter(metric -> metric.metricName().name().equals(name) && metric.metricName().group().equals("producer-metrics"))
            .mapToDouble(metric -> (Double) metric.metricValue()).findAny().orElseThrow();
    }
}
