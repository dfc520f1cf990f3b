//! Connections, requests and threads.

use super::super::row::*;

broker_keys! {
    "advertised.listeners" List NONE, ANY, ReadOnly,
        "The listener addresses advertised to clients. Defaults to the value of `listeners`.";
    "background.threads" Int "10", at_least(1), ClusterWide, LATER;
    "connections.first.request.timeout.ms" Long "10000", at_least(0), ReadOnly,
        "The time within which a new connection must complete its first request. After that it may be closed if the broker is running out of connections; otherwise the idle timeout applies. 0 disables this timeout. Gracchus-specific.";
    "connections.max.idle.ms" Long "600000", ANY, ReadOnly,
        "The time after which an idle connection is closed.";
    "connections.write.timeout.ms" Long "60000", at_least(0), ReadOnly,
        "The time after which a client that does not read its responses is disconnected. 0 disables the timeout. Gracchus-specific.";
    "delete.records.purgatory.purge.interval.requests" Int "1", ANY, ReadOnly, LATER;
    "early.start.listeners" List NONE, ANY, ReadOnly, LATER;
    "fetch.max.bytes" Int "57671680", at_least(1_024), ReadOnly,
        "The maximum number of bytes returned for a fetch request, regardless of the limit in the request.";
    "fetch.purgatory.purge.interval.requests" Int "1000", ANY, ReadOnly, LATER;
    "console.listener" String "", ANY, ReadOnly,
        "The URL on which the web console listens, such as `http://localhost:8080` or `https://0.0.0.0:8443`. Disabled if empty. A non-loopback address requires `https`, which uses the node's certificate, and sign-in. The console, the schema registry and the REST proxy can share one address. Gracchus-specific.";
    "console.masks" List "", ANY, ReadOnly,
        "The record fields that are masked in the console and its queries, each as `TOPIC:FIELD`, with `*` as a wildcard: `payments-*:value.card.number`, `*:header.authorization`, `secrets:value`. Gracchus-specific.";
    "rest.listener" String "", ANY, ReadOnly,
        "The URL on which the REST proxy listens for produce, consume and admin requests, in the same format as console.listener. Gracchus-specific.";
    "schema.registry.listener" String "", ANY, ReadOnly,
        "The URL on which the schema registry listens, in the same format as console.listener. Gracchus-specific.";
    "web.hosts" List "", ANY, ReadOnly,
        "Additional host names for the console, the schema registry and the REST proxy. `localhost`, IP addresses and the hosts of the listeners are always allowed. Without authentication, requests for any other host name are rejected to prevent DNS rebinding. Gracchus-specific.";
    "web.insecure" Boolean "false", ANY, ReadOnly,
        "Whether the console, the schema registry and the REST proxy may listen on a non-loopback address without TLS or without authentication. Intended for a container network, or behind a proxy that provides both. Gracchus-specific.";
    "web.listener.name" String "", ANY, ReadOnly,
        "The listener through which the console, the schema registry and the REST proxy connect to the cluster as the authenticated user. Defaults to the first advertised SASL listener, or else the first listener. Gracchus-specific.";
    "web.trusted.proxies" List "", ANY, ReadOnly,
        "The IP addresses or CIDR ranges of the reverse proxies in front of the console, the schema registry and the REST proxy. Failed sign-ins through them are rate-limited by the client address in `X-Forwarded-For` or `Forwarded`. Gracchus-specific.";
    "http.listener" String "", ANY, ReadOnly,
        "The host:port for health checks and metrics over HTTP: /livez for liveness, /readyz for readiness (or what the node is waiting for), /can-restart for whether a restart is safe, and /metrics for Prometheus. Disabled if empty. Gracchus-specific.";
    "inter.broker.listener.name" String NONE, ANY, ReadOnly,
        "The name of the listener used for communication between brokers. If unset, security.inter.broker.protocol selects the listener.";
    "listener.security.protocol.map" String "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT", ANY, PerBroker,
        "The mapping from listener names to security protocols.";
    "listeners" List "PLAINTEXT://:9092", ANY, PerBroker,
        "A comma-separated list of addresses to listen on, as NAME://host:port. An empty host binds to all interfaces. Only listeners that are not advertised can be added, changed or removed dynamically.";
    "max.connection.creation.rate" Int "2147483647", at_least(0), ClusterWide,
        "The maximum number of connections accepted per second, averaged over 10 seconds. Further connections are delayed, not rejected.";
    "max.connections" Int "2147483647", at_least(0), ClusterWide,
        "The maximum number of connections to the broker. If several listeners are advertised, the inter-broker listener is exempt from this limit and from max.connection.creation.rate.";
    "max.connections.per.ip" Int "2147483647", at_least(0), ClusterWide,
        "The maximum number of connections from each IP address. 0 is allowed only together with max.connections.per.ip.overrides.";
    "max.connections.per.ip.overrides" String "", ANY, ClusterWide,
        "A comma-separated list of overrides of max.connections.per.ip, as address:count.";
    "max.incremental.fetch.session.cache.slots" Int "1000", at_least(0), ReadOnly,
        "The maximum number of incremental fetch sessions. All sessions together are limited to 1,000,000 partitions.";
    "max.request.partition.size.limit" Int "2000", at_least(1), ReadOnly,
        "The maximum number of partitions in one DescribeTopicPartitions response.";
    "max.handshake.rate.per.ip" Int "500", at_least(1), ReadOnly,
        "The maximum number of TLS handshakes per second from one IP address on each listener, with bursts of up to four times as many. A failed handshake counts five times. Connections over the limit are closed. Gracchus-specific.";
    "num.io.threads" Int "8", at_least(1), ClusterWide,
        "The number of threads for requests that may block on disk I/O.";
    "num.network.threads" Int "3", at_least(1), ClusterWide,
        "The number of network threads. Each connection is handled by one thread. Listeners share these threads, except listeners that override this key or are not advertised.";
    "produce.pipelining.window.ms" Long "30", at_least(0), ReadOnly,
        "The broker stops reading from a non-idempotent producer's connection while its oldest request has waited this long for a response. This limits duplicates after a failover. With 0, such a connection has one request in progress at a time, as in Apache Kafka. Gracchus-specific.";
    "producer.purgatory.purge.interval.requests" Int "1000", ANY, ReadOnly, LATER;
    "queued.max.request.bytes" Long "-1", ANY, ReadOnly,
        "The maximum total size of partially read requests, queued requests and unsent responses across all connections. Above it, the broker stops reading from connections. -1 means a quarter of the memory.";
    "queued.max.requests" Int "500", at_least(1), ReadOnly,
        "The maximum number of requests waiting for an I/O thread. Above it, the broker stops reading from connections.";
    "request.timeout.ms" Int "30000", ANY, ReadOnly, LATER;
    "socket.congestion.control" String NONE, ANY, ReadOnly,
        "The TCP congestion control algorithm for accepted connections, such as cubic. If unset, the operating system's default is used. Gracchus-specific.";
    "socket.connection.setup.timeout.max.ms" Long "30000", ANY, ReadOnly, LATER;
    "socket.connection.setup.timeout.ms" Long "10000", ANY, ReadOnly, LATER;
    "socket.listen.backlog.size" Int "50", at_least(1), ReadOnly,
        "The maximum number of pending connections on a listener socket.";
    "socket.receive.buffer.bytes" Int "102400", ANY, ReadOnly,
        "The SO_RCVBUF size of connections. If -1 or unset, the operating system sizes the buffers automatically.";
    "socket.request.max.bytes" Int "104857600", at_least(1), ReadOnly,
        "The maximum size of a request. A connection that sends a larger request is closed.";
    "socket.send.buffer.bytes" Int "102400", ANY, ReadOnly,
        "The SO_SNDBUF size of connections. If -1 or unset, the operating system sizes the buffers automatically.";
}
