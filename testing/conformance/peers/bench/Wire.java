import java.io.*;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.*;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.requests.*;

/**
 * One connection to the one broker, on which Apache Kafka's own messages are sent and answered one at a time. Hundreds of
 * whole clients would leave a broker on the same machine no processor; hundreds of these leave it most.
 */
final class Wire implements Closeable {
    private final Socket socket;
    private final DataInputStream in;
    private int correlation;

    Wire(String bootstrap) throws IOException {
        socket = new Socket(bootstrap.split(":")[0], Integer.parseInt(bootstrap.split(":")[1]));
        socket.setTcpNoDelay(true);
        socket.setSoTimeout(120_000);
        in = new DataInputStream(new BufferedInputStream(socket.getInputStream()));
    }

    @SuppressWarnings("unchecked")
    <T extends ApiMessage> T ask(ApiMessage request, int version) throws IOException {
        RequestHeader header = new RequestHeader(ApiKeys.forId(request.apiKey()), (short) version, "bench", ++correlation);
        ByteBuffer body = RequestUtils.serialize(header.data(), header.headerVersion(), request, (short) version);
        socket.getOutputStream().write(ByteBuffer.allocate(4 + body.remaining()).putInt(body.remaining()).put(body).array());
        byte[] answer = new byte[in.readInt()];
        in.readFully(answer);
        return (T) AbstractResponse.parseResponse(ByteBuffer.wrap(answer), header).data();
    }

    /** Has the broker make its topic for groups (type 0) or transactions (1). */
    void findCoordinator(int type, String key) throws Exception {
        FindCoordinatorRequestData request = new FindCoordinatorRequestData().setKeyType((byte) type).setCoordinatorKeys(List.of(key));
        while (isTooEarly(this.<FindCoordinatorResponseData>ask(request, 4).coordinators().get(0).errorCode())) continue;
    }

    /** Whether a client asks again after this answer, which it has then waited for as Java's does. Other errors are thrown. */
    static boolean isTooEarly(short code) throws InterruptedException {
        Errors error = Errors.forCode(code);
        switch (error) {
            case NONE -> { return false; }
            case CONCURRENT_TRANSACTIONS -> Thread.sleep(20);
            case COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR, NOT_LEADER_OR_FOLLOWER -> Thread.sleep(100);
            default -> throw error.exception();
        }
        return true;
    }

    @Override
    public void close() throws IOException {
        socket.close();
    }
}
