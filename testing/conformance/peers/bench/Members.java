import java.util.*;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.function.ToDoubleFunction;

/**
 * How long a large group takes to settle: its members join one every 2 ms, and later one of them falls silent. It is stable when
 * all members are in one generation or epoch, and every partition has one owner, evenly. Times are counted from when the last
 * member asked to join, and from when the session of the silent one ran out.
 */
final class Members {
    /** The broker is told the same for the consumer protocol. */
    static final int SESSION_MS = 10_000;
    static final int REBALANCE_MS = 300_000;
    private static final int APART_MS = 2, WARM_UP_MS = 3000, SETTLE_MS_MAX = 120_000;

    /** What a member has, since when it has these partitions, and since when this epoch as well. */
    record Held(int epoch, Set<Integer> partitions, double assignedMs, double stableMs) {}

    /** One that asks what Java's consumer asks, and when, and fetches nothing. */
    abstract static class Member {
        String group;
        Wire wire;
        volatile Held held = new Held(-1, Set.of(), 0, 0);
        /** When it first asked, when it was last answered, and when it last asked to join, where members join again. */
        volatile double firstMs, lastMs, rejoinedMs;
        private final CountDownLatch ended = new CountDownLatch(1);
        private Thread thread;

        /** Asks what is next; returns after how many milliseconds it asks again. */
        abstract int step() throws Exception;

        abstract void leave() throws Exception;

        void hold(int epoch, Set<Integer> partitions) {
            boolean keeps = partitions.equals(held.partitions);
            if (!keeps || epoch != held.epoch) held = new Held(epoch, partitions, keeps ? held.assignedMs : Load.nowMs(), Load.nowMs());
        }

        private void live() throws Exception {
            firstMs = Load.nowMs();
            int pauseMs;
            do {
                pauseMs = step();
                lastMs = Load.nowMs();
            } while (!ended.await(pauseMs, TimeUnit.MILLISECONDS));
        }
    }

    static void measure(Supplier<Member> kind, int size) throws Exception {
        try (Wire wire = new Wire(Load.bootstrap)) {
            wire.findCoordinator(0, Load.topic);
        }
        List<Member> warm = join(kind, Load.topic + "-warm", size);
        Thread.sleep(WARM_UP_MS);
        leave(warm);

        Load.Moment began = Load.Moment.now();
        List<Member> members = join(kind, Load.topic, size);
        settle(members);
        note("joining", members, latest(members, member -> member.firstMs));
        Member lost = members.remove(size / 2);
        lost.ended.countDown();
        lost.thread.join();
        lost.wire.close();
        settle(members);
        note("a loss", members, lost.lastMs + SESSION_MS);
        began.noteCpu("", 1);
        leave(members);
    }

    private static List<Member> join(Supplier<Member> kind, String group, int size) throws Exception {
        List<Member> members = new ArrayList<>();
        for (int number = 0; number < size; number++) {
            Member member = kind.get();
            member.group = group;
            member.wire = new Wire(Load.bootstrap);
            members.add(member);
        }
        double began = Load.nowMs();
        for (int number = 0; number < size; number++) {
            Thread.sleep(Math.max(0, (long) (began + number * APART_MS - Load.nowMs())));
            members.get(number).thread = Load.start(members.get(number)::live);
        }
        return members;
    }

    /** Each for itself: those that wait for a rebalance wait for the others to go. */
    private static void leave(List<Member> members) throws Exception {
        List<Thread> leaving = new ArrayList<>();
        for (Member member : members) {
            member.ended.countDown();
            leaving.add(Load.start(() -> {
                member.thread.join();
                member.leave();
                member.wire.close();
            }));
        }
        for (Thread thread : leaving) thread.join();
    }

    private static void settle(List<Member> members) throws InterruptedException {
        for (double deadline = Load.nowMs() + SETTLE_MS_MAX; !isStable(members); Thread.sleep(50)) {
            if (Load.nowMs() > deadline) throw new IllegalStateException("the group is not stable after " + SETTLE_MS_MAX + " ms");
        }
    }

    private static boolean isStable(List<Member> members) {
        int epoch = members.get(0).held.epoch, least = Load.partitions / members.size();
        Set<Integer> owned = new HashSet<>();
        for (Member member : members) {
            Held held = member.held;
            if (held.epoch != epoch || held.partitions.size() < least || held.partitions.size() > least + 1) return false;
            for (int partition : held.partitions) if (!owned.add(partition)) return false;
        }
        return owned.size() == Load.partitions;
    }

    private static void note(String after, List<Member> members, double sinceMs) {
        double stableMs = latest(members, member -> member.held.stableMs), rejoinedMs = latest(members, member -> member.rejoinedMs);
        Load.figures.put("stable after " + after + " ms", stableMs - sinceMs);
        if (rejoinedMs > 0) Load.figures.put("last rejoin to stable after " + after + " ms", stableMs - rejoinedMs);
        else Load.figures.put("assigned after " + after + " ms", latest(members, member -> member.held.assignedMs) - sinceMs);
    }

    private static double latest(List<Member> members, ToDoubleFunction<Member> time) {
        return members.stream().mapToDouble(time).max().orElseThrow();
    }
}
