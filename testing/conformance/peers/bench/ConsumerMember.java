import java.util.*;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatRequestData.TopicPartitions;

/** A member of a consumer group (KIP-848): it comes again when it is told to, and at once to say that it has other partitions. */
final class ConsumerMember extends Members.Member {
    private final String id = Uuid.randomUuid().toString();
    private int epoch;
    /** What it owns, until the coordinator has heard of it. */
    private List<TopicPartitions> untold = List.of();

    @Override
    int step() throws Exception {
        ConsumerGroupHeartbeatRequestData request = heartbeat(epoch).setTopicPartitions(untold);
        if (epoch == 0) request.setRebalanceTimeoutMs(Members.REBALANCE_MS).setSubscribedTopicNames(List.of(Load.topic));
        ConsumerGroupHeartbeatResponseData answer = wire.ask(request, 1);
        if (Wire.isTooEarly(answer.errorCode())) return 0;
        epoch = answer.memberEpoch();
        untold = null;
        Set<Integer> partitions = held.partitions();
        if (answer.assignment() != null) {
            partitions = new HashSet<>();
            List<TopicPartitions> owned = new ArrayList<>();
            for (var topic : answer.assignment().topicPartitions()) {
                partitions.addAll(topic.partitions());
                owned.add(new TopicPartitions().setTopicId(topic.topicId()).setPartitions(topic.partitions()));
            }
            if (!partitions.equals(held.partitions())) untold = owned;
        }
        hold(epoch, partitions);
        return untold == null ? answer.heartbeatIntervalMs() : 0;
    }

    @Override
    void leave() throws Exception {
        wire.ask(heartbeat(-1), 1);
    }

    private ConsumerGroupHeartbeatRequestData heartbeat(int epoch) {
        return new ConsumerGroupHeartbeatRequestData().setGroupId(group).setMemberId(id).setMemberEpoch(epoch);
    }
}
