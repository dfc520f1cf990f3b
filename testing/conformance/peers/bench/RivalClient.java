import java.io.*;
import java.nio.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/** Java's client as a rival of ours. bench/README.md has the command line and the rounds, which are the same for every client. */
public final class RivalClient {
    /** So many records in a row go to one partition. */
    private static final int RUN = 1000;
    private static final Duration POLL = Duration.ofSeconds(1);
    private static String bootstrap, topic;
    private static int partitions, lingerMs, batchBytes, bufferBytes, fetchBytes;
    private static ByteBuffer value;
    private static final AtomicLong delivered = new AtomicLong();
    private static final Callback DELIVERY = (metadata, error) -> {
        if (error != null) Load.fail(error);
        delivered.incrementAndGet();
    };

    public static void main(String[] arguments) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> Load.fail(error));
        String work = arguments[0];
        bootstrap = arguments[1];
        topic = arguments[2];
        int[] numbers = Arrays.stream(arguments).skip(3).mapToInt(Integer::parseInt).toArray();
        partitions = numbers[0];
        value = ByteBuffer.wrap("x".repeat(numbers[1]).getBytes()).order(ByteOrder.LITTLE_ENDIAN);
        lingerMs = numbers[2];
        batchBytes = numbers[3];
        bufferBytes = numbers[4];
        fetchBytes = numbers[5];
        Producer<byte[], byte[]> producer = work.equals("consume") ? null : producer();
        BlockingQueue<Long> arrivals = new LinkedBlockingQueue<>();
        if (work.equals("latency")) Load.start(() -> listen(arrivals));
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            int records = Integer.parseInt(line.split(" ")[0]), rate = Integer.parseInt(line.split(" ")[1]);
            System.out.println(switch (work) {
                case "produce" -> produce(producer, records);
                case "consume" -> consume(records);
                case "latency" -> latency(producer, arrivals, records, rate);
                default -> throw new IllegalArgumentException("no work " + work);
            });
        }
        Runtime.getRuntime().halt(0);
    }

    /** The kernel sizes the sockets' buffers, as it does for the others. */
    private static Map<String, Object> settings(Map<String, Object> more) {
        Map<String, Object> all = new HashMap<>(more);
        all.putAll(Map.of("bootstrap.servers", bootstrap, "send.buffer.bytes", -1, "receive.buffer.bytes", -1, "enable.metrics.push", false));
        return all;
    }

    private static Producer<byte[], byte[]> producer() {
        return new KafkaProducer<>(settings(Map.of("acks", "all", "enable.idempotence", true, "linger.ms", lingerMs,
            "batch.size", batchBytes, "buffer.memory", bufferBytes)), new ByteArraySerializer(), new ByteArraySerializer());
    }

    /** Values are views of what was fetched, not copies. */
    private static Consumer<ByteBuffer, ByteBuffer> consumer() {
        Consumer<ByteBuffer, ByteBuffer> consumer = new KafkaConsumer<>(settings(Map.of("check.crcs", true, "max.poll.records", 2000,
            "max.partition.fetch.bytes", fetchBytes, "auto.offset.reset", "earliest")), new ByteBufferDeserializer(), new ByteBufferDeserializer());
        consumer.assign(IntStream.range(0, partitions).mapToObj(partition -> new TopicPartition(topic, partition)).toList());
        return consumer;
    }

    private static void send(Producer<byte[], byte[]> producer, int partition, long number) {
        producer.send(new ProducerRecord<>(topic, partition, null, value.putLong(0, number).array()), DELIVERY);
    }

    private static long numberOf(ByteBuffer value) {
        return Long.reverseBytes(value.getLong(value.position()));
    }

    private static String produce(Producer<byte[], byte[]> producer, int records) {
        long begin = System.nanoTime();
        for (int number = 0; number < records; number++) send(producer, number / RUN % partitions, number);
        producer.flush();
        return "{\"records\": " + delivered.getAndSet(0) + ", \"seconds\": " + (System.nanoTime() - begin) / 1e9 + "}";
    }

    private static String consume(int wanted) {
        try (Consumer<ByteBuffer, ByteBuffer> consumer = consumer()) {
            long begin = 0, records = 0, sum = 0;
            while (records < wanted) {
                ConsumerRecords<ByteBuffer, ByteBuffer> polled = consumer.poll(POLL);
                if (records == 0) begin = System.nanoTime();
                records += polled.count();
                sum += sum(polled);
            }
            return "{\"records\": " + records + ", \"seconds\": " + (System.nanoTime() - begin) / 1e9 + ", \"sum\": " + sum + "}";
        }
    }

    private static long sum(ConsumerRecords<ByteBuffer, ByteBuffer> records) {
        long sum = 0;
        for (ConsumerRecord<ByteBuffer, ByteBuffer> record : records) sum += numberOf(record.value()) + record.value().get(record.value().limit() - 1);
        return sum;
    }

    private static void listen(Queue<Long> arrivals) {
        for (Consumer<ByteBuffer, ByteBuffer> consumer = consumer(); ; )
            for (ConsumerRecord<ByteBuffer, ByteBuffer> record : consumer.poll(POLL)) arrivals.add(System.nanoTime() - numberOf(record.value()));
    }

    private static String latency(Producer<byte[], byte[]> producer, BlockingQueue<Long> arrivals, int records, int rate) throws Exception {
        long begin = System.nanoTime();
        for (long number = 0; number < records; number++) {
            LockSupport.parkNanos(begin + number * 1_000_000_000 / rate - System.nanoTime());
            send(producer, 0, System.nanoTime());
        }
        producer.flush();
        double[] ms = new double[records];
        for (int at = 0; at < records; at++) ms[at] = arrivals.take() / 1e6;
        Arrays.sort(ms);
        return "{\"records\": " + delivered.getAndSet(0) + ", \"p50\": " + ms[(records + 1) / 2 - 1] + ", \"p99\": " + ms[(records * 99 + 99) / 100 - 1] + "}";
    }
}
