"""From librdkafka's settings to the client's, whose names are Java's. The README lists what is here."""

from __future__ import annotations

from typing import Any

from ._errors import KafkaError, failure

ALIASES = {
    "metadata.broker.list": "bootstrap.servers",
    "socket.timeout.ms": "request.timeout.ms",
    "topic.metadata.refresh.interval.ms": "metadata.max.age.ms",
    "queue.buffering.max.ms": "linger.ms",
    "message.timeout.ms": "delivery.timeout.ms",
    "message.max.bytes": "max.request.size",
    "message.send.max.retries": "retries",
    "request.required.acks": "acks",
    "compression.codec": "compression.type",
    "max.in.flight": "max.in.flight.requests.per.connection",
    "fetch.wait.max.ms": "fetch.max.wait.ms",
    "fetch.message.max.bytes": "max.partition.fetch.bytes",
    "auto.commit.enable": "enable.auto.commit",
    "sasl.mechanisms": "sasl.mechanism",
    "sasl.oauthbearer.client.id": "sasl.oauthbearer.client.credentials.client.id",
    "sasl.oauthbearer.client.secret": "sasl.oauthbearer.client.credentials.client.secret",
}

DEFAULTS = {
    "partitioner": "consistent_random",
    "delivery.timeout.ms": 300_000,
    "max.request.size": 1_000_000,
    "batch.size": 128 << 10,
    "buffer.memory": 1 << 30,
    "isolation.level": "read_committed",
    "allow.auto.create.topics": False,
    "partition.assignment.strategy": "range,roundrobin",
}

# What this package does itself, with the defaults.
OWN = {
    "on_delivery": None,
    "on_commit": None,
    "delivery.report.only.error": False,
    "queue.buffering.max.messages": 100_000,
    "topic.metadata.propagation.max.ms": 30_000,
    "enable.auto.commit": True,
    "auto.commit.interval.ms": 5000,
    "enable.auto.offset.store": True,
    "enable.partition.eof": False,
}

WITHOUT_EFFECT = frozenset("""
    api.version.fallback.ms api.version.request api.version.request.timeout.ms batch.num.messages broker.address.family
    broker.address.ttl broker.version.fallback client.dns.lookup client.software.name client.software.version
    coordinator.query.interval.ms debug enable.metrics.push error_cb fetch.error.backoff.ms
    fetch.queue.backoff.ms log.connection.close log.queue log.thread.name log_level logger
    queue.buffering.backpressure.threshold queued.max.messages.kbytes queued.min.messages receive.message.max.bytes
    reconnect.backoff.max.ms reconnect.backoff.ms sasl.oauthbearer.method socket.keepalive.enable socket.max.fails
    socket.nagle.disable socket.receive.buffer.bytes socket.send.buffer.bytes statistics.interval.ms stats_cb
    sticky.partitioning.linger.ms throttle_cb topic.metadata.refresh.fast.interval.ms topic.metadata.refresh.sparse
""".split())

# The client only warns of an unknown key that its protocol does not use; librdkafka refuses every unknown key.
SECURITY = frozenset("""
    sasl.jaas.config sasl.kerberos.keytab sasl.kerberos.principal sasl.kerberos.service.name sasl.mechanism
    sasl.oauthbearer.client.credentials.client.id sasl.oauthbearer.client.credentials.client.secret
    sasl.oauthbearer.extensions sasl.oauthbearer.scope sasl.oauthbearer.token.endpoint.url sasl.password sasl.username
    ssl.ca.location ssl.ca.pem ssl.certificate.location ssl.certificate.pem ssl.cipher.suites ssl.crl.location
    ssl.enabled.protocols ssl.endpoint.identification.algorithm ssl.key.location ssl.key.password ssl.key.pem
    ssl.keystore.certificate.chain ssl.keystore.key ssl.keystore.location ssl.keystore.password ssl.keystore.type
    ssl.truststore.certificates ssl.truststore.location ssl.truststore.password ssl.truststore.type
""".split())

_RESETS = {"smallest": "earliest", "beginning": "earliest", "largest": "latest", "end": "latest", "error": "none"}
_TRUTHS = {"true": True, "t": True, "1": True, "false": False, "f": False, "0": False}
_FOR_EVER = 2**31 - 1


def _like(default: Any, name: str, value: Any) -> Any:
    """The value, of the kind that its default has."""
    if default is None:
        if not callable(value):
            raise TypeError(f"`{name}` must be callable")
        return value
    try:
        return _TRUTHS[str(value).lower()] if isinstance(default, bool) else int(value)
    except (KeyError, ValueError):
        raise failure(KafkaError._INVALID_ARG, f"invalid value `{value}` for `{name}`") from None


def _translated(name: str, value: Any) -> dict[str, Any]:
    if name == "bootstrap.servers":
        servers = value if isinstance(value, (list, tuple)) else str(value).replace(",", " ").split()
        servers = [server.split("://")[-1] for server in servers]
        return {name: ",".join(it if it.rpartition(":")[2].isdigit() else it + ":9092" for it in servers)}
    if name == "queue.buffering.max.kbytes":
        return {"buffer.memory": _like(0, name, value) << 10}
    if name == "compression.level":
        level = _like(0, name, value)
        return {} if level <= 0 else {"compression.gzip.level": min(level, 9), "compression.zstd.level": level}
    if name == "auto.offset.reset":
        return {name: _RESETS.get(str(value).lower(), value)}
    if name == "linger.ms" and "." in str(value):
        return {name: str(value).partition(".")[0] or 0}
    if (name, str(value)) in (("delivery.timeout.ms", "0"), ("metadata.max.age.ms", "-1")):
        return {name: _FOR_EVER}
    if name in ("enable.idempotence", "check.crcs", "allow.auto.create.topics"):
        return {name: _like(True, name, value)}
    if name == "enable.ssl.certificate.verification":
        if not _like(True, name, value):
            raise failure(KafkaError._INVALID_ARG, "certificates are always verified; set ssl.ca.location to the CA file")
        return {}
    if name == "ssl.endpoint.identification.algorithm" and str(value).lower() == "none":
        return {name: ""}
    if name == "sasl.oauthbearer.token.endpoint.url":
        return {name: value, "org.apache.kafka.sasl.oauthbearer.allowed.urls": value}
    if name.startswith(("ssl.", "sasl.")) and name not in SECURITY:
        raise failure(KafkaError._INVALID_ARG, f"no such configuration property: `{name}`")
    return {name: value}


def text(value: Any) -> str:
    if isinstance(value, bytes):
        return value.decode()
    return str(value).lower() if isinstance(value, bool) else str(value)


def read(given: dict[str, Any]) -> tuple[dict[str, str], dict[str, Any]]:
    """The client's settings, and this package's own. Names that are neither are left for the client to refuse."""
    given = dict(given)
    given = {**(given.pop("default.topic.config", None) or {}), **given}
    settings, own = dict(DEFAULTS), dict(OWN)
    for name, value in given.items():
        name = ALIASES.get(name, name)
        if value is None or name in WITHOUT_EFFECT:
            continue
        if name in OWN:
            own[name] = _like(OWN[name], name, value)
        else:
            settings.update(_translated(name, value))
    return {name: text(value) for name, value in settings.items()}, own
