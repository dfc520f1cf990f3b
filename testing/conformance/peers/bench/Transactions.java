import java.util.*;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.record.internal.*;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Producers that commit what they have written an interval after they began, and begin again. The first half is not counted. */
final class Transactions {
    private static final int CROWD_RECORDS = 10, CROWD_BYTES = 200, PRODUCER_BYTES = 1000;

    private record Commit(double latencyMs, long bytes) {}

    private final int intervalMs;
    private final Queue<Commit> commits = new ConcurrentLinkedQueue<>();
    private volatile boolean goesOn = true;

    Transactions(int intervalMs) {
        this.intervalMs = intervalMs;
    }

    /** Many producers on a connection each, whose transactions are one batch: what the coordinator can do. */
    void crowd(int producers, int seconds) throws Exception {
        try (Wire wire = new Wire(Load.bootstrap)) {
            wire.findCoordinator(1, Load.topic);
        }
        CountDownLatch ready = new CountDownLatch(producers);
        List<Thread> threads = new ArrayList<>();
        for (int number = 0; number < producers; number++) {
            // One after the other: a backlog that overflows costs a second.
            Wire wire = new Wire(Load.bootstrap);
            int own = number;
            threads.add(Load.start(() -> write(wire, own, producers, ready)));
        }
        measure(ready, threads, seconds);
    }

    /** The requests of Java's producer with transactions of version 2: the partition is added by the records themselves. */
    private void write(Wire wire, int number, int producers, CountDownLatch ready) throws Exception {
        String id = Load.topic + "-" + number;
        InitProducerIdResponseData given;
        do given = wire.ask(new InitProducerIdRequestData().setTransactionalId(id).setTransactionTimeoutMs(60_000), 5);
        while (Wire.isTooEarly(given.errorCode()));
        EndTxnRequestData end = new EndTxnRequestData().setTransactionalId(id).setCommitted(true)
            .setProducerId(given.producerId()).setProducerEpoch(given.producerEpoch());
        SimpleRecord[] records = new SimpleRecord[CROWD_RECORDS];
        Arrays.fill(records, new SimpleRecord(System.currentTimeMillis(), new byte[CROWD_BYTES]));
        var batch = new ProduceRequestData.PartitionProduceData().setIndex(number % Load.partitions);
        ProduceRequestData produce = new ProduceRequestData().setTransactionalId(id).setAcks((short) -1).setTimeoutMs(30_000);
        produce.topicData().add(new ProduceRequestData.TopicProduceData().setName(Load.topic).setPartitionData(List.of(batch)));
        ready.countDown();
        ready.await();
        Thread.sleep((long) intervalMs * number / producers);
        while (goesOn) {
            double due = Load.nowMs() + intervalMs;
            batch.setRecords(MemoryRecords.withTransactionalRecords(Compression.NONE, end.producerId(), end.producerEpoch(), 0, records));
            while (Wire.isTooEarly(errorOf(wire.ask(produce, 12)))) continue;
            while (Load.nowMs() < due) LockSupport.parkNanos((long) ((due - Load.nowMs()) * 1e6));
            EndTxnResponseData ended;
            do ended = wire.ask(end, 5);
            while (Wire.isTooEarly(ended.errorCode()));
            end.setProducerId(ended.producerId()).setProducerEpoch(ended.producerEpoch());
            // From when it was due, as for the application, whose commit waits for records that are not acknowledged yet.
            commits.add(new Commit(Load.nowMs() - due, CROWD_RECORDS * CROWD_BYTES));
        }
    }

    private static short errorOf(ProduceResponseData answer) {
        return answer.responses().iterator().next().partitionResponses().get(0).errorCode();
    }

    /** One of Java's producers, as fast as it can: what an application has of it. */
    void producer(int seconds) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", Load.bootstrap, "transactional.id", Load.topic, "batch.size", 65536);
        CountDownLatch ready = new CountDownLatch(1);
        Thread thread = Load.start(() -> {
            try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
                ProducerRecord<byte[], byte[]> record = new ProducerRecord<>(Load.topic, new byte[PRODUCER_BYTES]);
                producer.initTransactions();
                ready.countDown();
                while (goesOn) {
                    producer.beginTransaction();
                    long bytes = 0;
                    for (double due = Load.nowMs() + intervalMs; Load.nowMs() < due; bytes += PRODUCER_BYTES) producer.send(record);
                    double asked = Load.nowMs();
                    producer.commitTransaction();
                    commits.add(new Commit(Load.nowMs() - asked, bytes));
                }
            }
        });
        measure(ready, List.of(thread), seconds);
    }

    private void measure(CountDownLatch ready, List<Thread> threads, int seconds) throws Exception {
        ready.await();
        Thread.sleep(seconds * 500L);
        commits.clear();
        Load.Moment began = Load.Moment.now();
        Thread.sleep(seconds * 500L);
        List<Commit> counted = new ArrayList<>(commits);
        if (counted.isEmpty()) throw new IllegalStateException("nothing was committed");
        double passed = began.noteCpu(" per 1,000 transactions", counted.size() / 1e3);
        goesOn = false;
        double[] latencies = counted.stream().mapToDouble(Commit::latencyMs).sorted().toArray();
        Load.figures.put("transactions/s", counted.size() / passed);
        Load.figures.put("MB/s", counted.stream().mapToLong(Commit::bytes).sum() / 1e6 / passed);
        for (int percent : new int[] {50, 99}) {
            Load.figures.put("commit p" + percent + " ms", latencies[(latencies.length * percent + 99) / 100 - 1]);
        }
        // No transaction is left open for the next row.
        for (Thread thread : threads) thread.join();
    }
}
