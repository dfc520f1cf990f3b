import java.time.Duration;
import java.util.*;
import java.util.stream.Collectors;

/**
 * `Load WORK BOOTSTRAP TOPIC PARTITIONS BROKER_PID NUMBERS..`: the loads of transactions and groups. Each prints its figures as
 * one line of JSON, or a line `load: WHY` to its error output.
 *
 *   transactions PRODUCERS INTERVAL_MS SECONDS   see Transactions
 *   producer INTERVAL_MS SECONDS                 see Transactions
 *   classic MEMBERS, consumer MEMBERS            see Members
 *   share MEMBERS RECORDS SECONDS                see Shares
 */
public final class Load {
    static String bootstrap, topic;
    static int partitions;
    private static ProcessHandle broker;
    static final Map<String, Double> figures = new TreeMap<>();

    interface Work {
        void run() throws Exception;
    }

    public static void main(String[] arguments) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        bootstrap = arguments[1];
        topic = arguments[2];
        partitions = Integer.parseInt(arguments[3]);
        broker = ProcessHandle.of(Long.parseLong(arguments[4])).orElseThrow();
        int[] numbers = Arrays.stream(arguments).skip(5).mapToInt(Integer::parseInt).toArray();
        switch (arguments[0]) {
            case "transactions" -> new Transactions(numbers[1]).crowd(numbers[0], numbers[2]);
            case "producer" -> new Transactions(numbers[0]).producer(numbers[1]);
            case "classic" -> Members.measure(ClassicMember::new, numbers[0]);
            case "consumer" -> Members.measure(ConsumerMember::new, numbers[0]);
            case "share" -> new Shares().measure(numbers[0], numbers[1], numbers[2]);
            default -> throw new IllegalArgumentException("no work " + arguments[0]);
        }
        System.out.println(figures.entrySet().stream()
            .map(figure -> "\"" + figure.getKey() + "\": " + figure.getValue()).collect(Collectors.joining(", ", "{", "}")));
        Runtime.getRuntime().halt(0);
    }

    static void fail(Throwable error) {
        error.printStackTrace();
        System.err.println("load: " + error);
        Runtime.getRuntime().halt(1);
    }

    /** Whatever fails in the thread ends the load. */
    static Thread start(Work work) {
        Thread thread = new Thread(null, () -> {
            try {
                work.run();
            } catch (Exception error) {
                fail(error);
            }
        }, "load", 256 << 10);
        thread.start();
        return thread;
    }

    static double nowMs() {
        return System.nanoTime() / 1e6;
    }

    /** A moment, with the processor time that broker and load have taken until then. */
    record Moment(double ms, Duration broker, Duration client) {
        static Moment now() {
            return new Moment(nowMs(), cpu(Load.broker), cpu(ProcessHandle.current()));
        }

        private static Duration cpu(ProcessHandle process) {
            return process.info().totalCpuDuration().orElseThrow();
        }

        /** Notes what both have taken since, for so many of a unit; returns the seconds that have passed. */
        double noteCpu(String unit, double many) {
            Moment now = now();
            figures.put("broker CPU s" + unit, now.broker.minus(broker).toMillis() / 1e3 / many);
            figures.put("client CPU s" + unit, now.client.minus(client).toMillis() / 1e3 / many);
            return (now.ms - ms) / 1e3;
        }
    }
}
