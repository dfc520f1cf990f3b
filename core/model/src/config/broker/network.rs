//! Connections, requests and threads.

use super::super::row::*;

broker_keys! {
    "advertised.listeners" List NONE, ANY, ReadOnly,
        "The addresses that clients are told to use; the listeners themselves when unset.";
    "background.threads" Int "10", at_least(1), ClusterWide, LATER;
    "connections.first.request.timeout.ms" Long "10000", at_least(0), ReadOnly,
        "How long a new connection may take until its first request is complete, before it is closed where connections are short; otherwise it is idle like any other. 0 never closes it for that. Gracchus's own.";
    "connections.max.idle.ms" Long "600000", ANY, ReadOnly,
        "A connection on which nothing happens for this long is closed.";
    "connections.write.timeout.ms" Long "60000", at_least(0), ReadOnly,
        "How long a client may leave its responses unread before it is disconnected; 0 waits for ever. Gracchus's own.";
    "delete.records.purgatory.purge.interval.requests" Int "1", ANY, ReadOnly, LATER;
    "early.start.listeners" List NONE, ANY, ReadOnly, LATER;
    "fetch.max.bytes" Int "57671680", at_least(1_024), ReadOnly,
        "The most bytes a fetch is answered with, whatever the client asks for.";
    "fetch.purgatory.purge.interval.requests" Int "1000", ANY, ReadOnly, LATER;
    "console.listener" String "", ANY, ReadOnly,
        "Where the web console is served, such as `http://localhost:8080` or `https://0.0.0.0:8443`; nowhere when empty. Beyond loopback it has to be `https`, with the node's certificate, and people have to sign in. The console, the schema registry and the REST proxy may share one address. Gracchus's own.";
    "console.masks" List "", ANY, ReadOnly,
        "What the console and its queries never show, each as `TOPIC:FIELD`, where `*` stands for any text: `payments-*:value.card.number`, `*:header.authorization`, `secrets:value`. Gracchus's own.";
    "rest.listener" String "", ANY, ReadOnly,
        "Where records are produced and consumed and the cluster is administered over HTTP, written like console.listener. Gracchus's own.";
    "schema.registry.listener" String "", ANY, ReadOnly,
        "Where the schema registry is served, written like console.listener. Gracchus's own.";
    "web.hosts" List "", ANY, ReadOnly,
        "Names by which those three are reached, beyond `localhost`, addresses and the hosts of the listeners. Without a sign-in, a request for another name is refused: it may come from a page that has turned its own name into this address. Gracchus's own.";
    "web.insecure" Boolean "false", ANY, ReadOnly,
        "Serves those three beyond loopback without TLS or without a sign-in: for a container's network, or behind a proxy that sees to both. Gracchus's own.";
    "web.listener.name" String "", ANY, ReadOnly,
        "The listener through which those three reach the cluster in the name of who has signed in. When empty: the first with SASL that clients are told, or else the first. Gracchus's own.";
    "web.trusted.proxies" List "", ANY, ReadOnly,
        "IP addresses or CIDR ranges of the reverse proxies in front of the console, the schema registry and the REST proxy. Failed sign-ins through them are rate-limited by the client address in `X-Forwarded-For` or `Forwarded`. Gracchus's own.";
    "http.listener" String "", ANY, ReadOnly,
        "Where HTTP is answered, as host:port: /livez says whether the node lives, /readyz whether clients may be sent to it, or what it waits for, /can-restart whether it may be restarted, /metrics is for Prometheus. Nowhere when empty. Gracchus's own.";
    "inter.broker.listener.name" String NONE, ANY, ReadOnly,
        "The listener that brokers use among themselves; the one of security.inter.broker.protocol when unset.";
    "listener.security.protocol.map" String "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT", ANY, PerBroker,
        "Which protocol each listener's name stands for.";
    "listeners" List "PLAINTEXT://:9092", ANY, PerBroker,
        "The addresses to listen on, NAME://host:port separated by commas; an empty host means every interface. While a broker runs, listeners that are not advertised can be added, moved and removed; a change to any other is refused.";
    "max.connection.creation.rate" Int "2147483647", at_least(0), ClusterWide,
        "Connections taken a second, on the average of ten; past that they wait to be accepted, and none is refused.";
    "max.connections" Int "2147483647", at_least(0), ClusterWide,
        "Connections this broker takes at one time. Of several advertised listeners the one between brokers is exempt from this and from max.connection.creation.rate.";
    "max.connections.per.ip" Int "2147483647", at_least(0), ClusterWide,
        "Connections one address may hold; 0 only together with max.connections.per.ip.overrides.";
    "max.connections.per.ip.overrides" String "", ANY, ClusterWide,
        "Exceptions to max.connections.per.ip, as address:number separated by commas.";
    "max.incremental.fetch.session.cache.slots" Int "1000", at_least(0), ReadOnly,
        "Incremental fetch sessions that are kept, of 1,000,000 partitions together at most.";
    "max.request.partition.size.limit" Int "2000", at_least(1), ReadOnly,
        "The most partitions one answer of DescribeTopicPartitions lists.";
    "max.handshake.rate.per.ip" Int "500", at_least(1), ReadOnly,
        "Handshakes of TLS that one address may begin a second on each listener, four times as many at once; one that fails counts five times. Further connections are closed. Gracchus's own.";
    "num.io.threads" Int "8", at_least(1), ClusterWide, "Threads for requests that may wait for a disk.";
    "num.network.threads" Int "3", at_least(1), ClusterWide,
        "Threads that serve connections. Each owns its share of them. Listeners share these threads, except those that have a number of their own or are not advertised.";
    "produce.pipelining.window.ms" Long "30", at_least(0), ReadOnly,
        "A connection that produces without idempotence is not read while its oldest request has waited this long for its response. That limits the duplicates after a failover. With 0 such a connection has one request at a time, as in Apache Kafka. Gracchus's own.";
    "producer.purgatory.purge.interval.requests" Int "1000", ANY, ReadOnly, LATER;
    "queued.max.request.bytes" Long "-1", ANY, ReadOnly,
        "Bytes of requests being read or waiting, and of answers not sent yet, over all connections; past that, connections are not read. -1 means a quarter of the memory.";
    "queued.max.requests" Int "500", at_least(1), ReadOnly,
        "Requests that may wait for an I/O thread; past that, connections are not read.";
    "request.timeout.ms" Int "30000", ANY, ReadOnly, LATER;
    "socket.congestion.control" String NONE, ANY, ReadOnly,
        "TCP congestion control of accepted connections, such as cubic; the system's choice when unset. Gracchus's own.";
    "socket.connection.setup.timeout.max.ms" Long "30000", ANY, ReadOnly, LATER;
    "socket.connection.setup.timeout.ms" Long "10000", ANY, ReadOnly, LATER;
    "socket.listen.backlog.size" Int "50", at_least(1), ReadOnly, "Connections that may wait to be accepted.";
    "socket.receive.buffer.bytes" Int "102400", ANY, ReadOnly,
        "SO_RCVBUF of connections. -1 leaves the choice to the system, and so does leaving this unset: buffers then fit the connection.";
    "socket.request.max.bytes" Int "104857600", at_least(1), ReadOnly,
        "The largest request; a connection that announces more is closed.";
    "socket.send.buffer.bytes" Int "102400", ANY, ReadOnly,
        "SO_SNDBUF of connections. -1 leaves the choice to the system, and so does leaving this unset: buffers then fit the connection.";
}
