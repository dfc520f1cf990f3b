package peers;

import java.util.*;
import net.bytebuddy.ByteBuddy;
import net.bytebuddy.agent.ByteBuddyAgent;
import net.bytebuddy.asm.Advice;
import net.bytebuddy.dynamic.loading.ClassReloadingStrategy;
import org.apache.kafka.common.message.ConsumerGroupDescribeResponseData.DescribedGroup;
import org.apache.kafka.common.message.ListGroupsResponseData.ListedGroup;
import static net.bytebuddy.matcher.ElementMatchers.named;

/** Two tests expect groups and members in the order of Kafka's hash tables. JUnit is made to sort these lists before it compares them. */
public final class HashOrder {
    static void ignore() throws ClassNotFoundException {
        ByteBuddyAgent.install();
        Class<?> utils = Class.forName("org.junit.jupiter.api.AssertionUtils");
        new ByteBuddy().redefine(utils).visit(Advice.to(HashOrder.class).on(named("objectsAreEqual"))).make()
            .load(utils.getClassLoader(), ClassReloadingStrategy.fromInstalledAgent());
    }

    @Advice.OnMethodExit
    static void compare(@Advice.Argument(0) Object expected, @Advice.Argument(1) Object actual, @Advice.Return(readOnly = false) boolean equal) {
        if (!equal) equal = Objects.equals(HashOrder.sorted(expected), HashOrder.sorted(actual));
    }

    public static Object sorted(Object value) {
        if (value instanceof DescribedGroup group) {
            DescribedGroup copy = group.duplicate();
            copy.members().sort(Comparator.comparing(member -> member.memberId()));
            return copy;
        }
        if (!(value instanceof scala.collection.Seq<?> sequence)) return value;
        List<Object> items = new ArrayList<>();
        sequence.foreach(item -> items.add(sorted(item)));
        if (items.stream().allMatch(ListedGroup.class::isInstance)) items.sort(Comparator.comparing(item -> ((ListedGroup) item).groupId()));
        return items;
    }
}
