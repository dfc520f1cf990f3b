import java.nio.ByteBuffer;
import java.util.*;
import org.apache.kafka.clients.consumer.ConsumerPartitionAssignor.*;
import org.apache.kafka.clients.consumer.internals.ConsumerProtocol;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.utils.Utils;

/** A member of a classic group: it gives everything up at a rebalance, and as the leader deals the partitions out in turn. */
final class ClassicMember extends Members.Member {
    /** The default of Java's consumer and of librdkafka. */
    private static final int HEARTBEAT_MS = 3000;
    private static final String TYPE = "consumer", ASSIGNOR = "roundrobin";

    private String id = "";

    @Override
    int step() throws Exception {
        if (held.epoch() < 0) return join() ? HEARTBEAT_MS : 0;
        HeartbeatResponseData answer = wire.ask(new HeartbeatRequestData().setGroupId(group).setMemberId(id).setGenerationId(held.epoch()), 4);
        if (!hasToJoin(answer.errorCode())) return HEARTBEAT_MS;
        hold(-1, Set.of());
        return 0;
    }

    private boolean join() throws Exception {
        JoinGroupRequestData request = new JoinGroupRequestData().setGroupId(group).setMemberId(id).setProtocolType(TYPE)
            .setSessionTimeoutMs(Members.SESSION_MS).setRebalanceTimeoutMs(Members.REBALANCE_MS);
        byte[] subscription = Utils.toArray(ConsumerProtocol.serializeSubscription(new Subscription(List.of(Load.topic))));
        request.protocols().add(new JoinGroupRequestData.JoinGroupRequestProtocol().setName(ASSIGNOR).setMetadata(subscription));
        rejoinedMs = Load.nowMs();
        JoinGroupResponseData joined = wire.ask(request, 9);
        if (!joined.memberId().isEmpty()) id = joined.memberId();
        if (hasToJoin(joined.errorCode())) return false;
        SyncGroupResponseData synced = wire.ask(new SyncGroupRequestData().setGroupId(group).setMemberId(id).setProtocolType(TYPE)
            .setProtocolName(ASSIGNOR).setGenerationId(joined.generationId()).setAssignments(assign(joined.members())), 5);
        if (hasToJoin(synced.errorCode())) return false;
        Set<Integer> partitions = new HashSet<>();
        ConsumerProtocol.deserializeAssignment(ByteBuffer.wrap(synced.assignment())).partitions().forEach(one -> partitions.add(one.partition()));
        hold(joined.generationId(), partitions);
        return true;
    }

    /** Only the leader is told of members. */
    private static List<SyncGroupRequestData.SyncGroupRequestAssignment> assign(List<JoinGroupResponseData.JoinGroupResponseMember> members) {
        List<SyncGroupRequestData.SyncGroupRequestAssignment> all = new ArrayList<>();
        for (int number = 0; number < members.size(); number++) {
            List<TopicPartition> own = new ArrayList<>();
            for (int partition = number; partition < Load.partitions; partition += members.size()) own.add(new TopicPartition(Load.topic, partition));
            all.add(new SyncGroupRequestData.SyncGroupRequestAssignment().setMemberId(members.get(number).memberId())
                .setAssignment(Utils.toArray(ConsumerProtocol.serializeAssignment(new Assignment(own)))));
        }
        return all;
    }

    private static boolean hasToJoin(short code) throws InterruptedException {
        return switch (Errors.forCode(code)) {
            case MEMBER_ID_REQUIRED, REBALANCE_IN_PROGRESS, ILLEGAL_GENERATION -> true;
            default -> Wire.isTooEarly(code);
        };
    }

    @Override
    void leave() throws Exception {
        wire.ask(new LeaveGroupRequestData().setGroupId(group).setMembers(List.of(new LeaveGroupRequestData.MemberIdentity().setMemberId(id))), 5);
    }
}
