package org.apache.kafka.clients.producer.internals;

import java.lang.reflect.Field;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Shows the Java producer committing a transaction without its last record. A pause of 500 shows it; 0 is the control.
 *   kafka own java-producer org.apache.kafka.clients.producer.internals.EarlyCommit BOOTSTRAP PAUSE_MS
 * The only interference is a pause of the sender thread after it has checked for incomplete batches, as a scheduler can cause.
 */
public class EarlyCommit {
    static Field field(Object owner, String name) throws NoSuchFieldException {
        Field field = owner.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field;
    }

    static void pauseSender(KafkaProducer<?, ?> producer, Duration pause) throws ReflectiveOperationException {
        Object accumulator = field(producer, "accumulator").get(producer);
        field(accumulator, "incomplete").set(accumulator, new IncompleteBatches() {
            @Override
            public boolean isEmpty() {
                boolean isEmpty = super.isEmpty();
                LockSupport.parkNanos(pause.toNanos());
                return isEmpty;
            }
        });
    }

    static void printEndOffsets(Admin admin, String topic) throws Exception {
        for (int partition = 0; partition < 2; partition++) {
            var key = new TopicPartition(topic, partition);
            long end = admin.listOffsets(Map.of(key, OffsetSpec.latest())).partitionResult(key).get().offset();
            System.out.println("end offset of partition " + partition + ": " + end);
        }
    }

    public static void main(String[] arguments) throws Exception {
        String name = "early-commit-" + UUID.randomUUID();
        Admin admin = Admin.create(Map.of("bootstrap.servers", arguments[0]));
        admin.createTopics(List.of(new NewTopic(name, 2, (short) 1))).all().get();
        Map<String, Object> config = Map.of("bootstrap.servers", arguments[0], "transactional.id", name);
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        pauseSender(producer, Duration.ofMillis(Long.parseLong(arguments[1])));
        producer.initTransactions();
        producer.beginTransaction();
        producer.send(new ProducerRecord<>(name, 0, "", "first")).get();
        Thread.sleep(100);
        var last = producer.send(new ProducerRecord<>(name, 1, "", "last"));
        producer.commitTransaction();
        System.out.println("committed; the last send is done: " + last.isDone());
        Thread.sleep(3000);
        printEndOffsets(admin, name);
        producer.beginTransaction();
        producer.send(new ProducerRecord<>(name, 1, "", "next")).get();
        producer.abortTransaction();
        System.out.println("aborted the next transaction; that send has offset " + last.get().offset());
        printEndOffsets(admin, name);
        System.exit(0);
    }
}
