//! Security.

use super::super::row::*;

broker_keys! {
    "authorizer.class.name" String "", ANY, ReadOnly, LATER;
    "config.providers" List "", ANY, ClusterWide, LATER;
    "connection.failed.authentication.delay.ms" Int "100", at_least(0), ReadOnly, LATER;
    "connections.max.reauth.ms" Long "0", ANY, ReadOnly, LATER;
    "delegation.token.expiry.check.interval.ms" Long "3600000", at_least(1), ReadOnly, LATER;
    "delegation.token.expiry.time.ms" Long "86400000", at_least(1), ReadOnly, LATER;
    "delegation.token.max.lifetime.ms" Long "604800000", at_least(1), ReadOnly, LATER;
    "delegation.token.secret.key" Password NONE, ANY, ReadOnly, LATER;
    "principal.builder.class" Class "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder", ANY, PerBroker, LATER;
    "sasl.client.callback.handler.class" Class NONE, ANY, ReadOnly, LATER;
    "sasl.enabled.mechanisms" List "GSSAPI", ANY, PerBroker, LATER;
    "sasl.jaas.config" Password NONE, ANY, PerBroker, LATER;
    "sasl.kerberos.kinit.cmd" String "/usr/bin/kinit", ANY, PerBroker, LATER;
    "sasl.kerberos.min.time.before.relogin" Long "60000", ANY, PerBroker, LATER;
    "sasl.kerberos.principal.to.local.rules" List "DEFAULT", ANY, PerBroker, LATER;
    "sasl.kerberos.service.name" String NONE, ANY, PerBroker, LATER;
    "sasl.kerberos.ticket.renew.jitter" Double "0.05", ANY, PerBroker, LATER;
    "sasl.kerberos.ticket.renew.window.factor" Double "0.8", ANY, PerBroker, LATER;
    "sasl.login.callback.handler.class" Class NONE, ANY, ReadOnly, LATER;
    "sasl.login.class" Class NONE, ANY, ReadOnly, LATER;
    "sasl.login.connect.timeout.ms" Int NONE, ANY, ReadOnly, LATER;
    "sasl.login.read.timeout.ms" Int NONE, ANY, ReadOnly, LATER;
    "sasl.login.refresh.buffer.seconds" Short "300", ANY, PerBroker, LATER;
    "sasl.login.refresh.min.period.seconds" Short "60", ANY, PerBroker, LATER;
    "sasl.login.refresh.window.factor" Double "0.8", ANY, PerBroker, LATER;
    "sasl.login.refresh.window.jitter" Double "0.05", ANY, PerBroker, LATER;
    "sasl.login.retry.backoff.max.ms" Long "10000", ANY, ReadOnly, LATER;
    "sasl.login.retry.backoff.ms" Long "100", ANY, ReadOnly, LATER;
    "sasl.mechanism.controller.protocol" String "GSSAPI", ANY, ReadOnly,
        "The mechanism by which nodes log in to controllers whose listener has SASL.";
    "sasl.mechanism.inter.broker.protocol" String "GSSAPI", ANY, PerBroker,
        "The mechanism by which brokers log in to each other where their listener has SASL.";
    "sasl.oauthbearer.allow.unverified.audience" Boolean "false", ANY, ReadOnly, LATER;
    "sasl.oauthbearer.allow.unverified.issuer" Boolean "false", ANY, ReadOnly, LATER;
    "sasl.oauthbearer.assertion.algorithm" String "RS256", ONE_OF_ANY_CASE(&["ES256", "RS256"]), ReadOnly, LATER;
    "sasl.oauthbearer.assertion.claim.aud" String NONE, ANY, ReadOnly, LATER;
    "sasl.oauthbearer.assertion.claim.exp.seconds" Int "300", between(0, 86_400), ReadOnly, LATER;
    "sasl.oauthbearer.assertion.claim.iss" String NONE, ANY, ReadOnly, LATER;
    "sasl.oauthbearer.assertion.claim.jti.include" Boolean "false", ANY, ReadOnly, LATER;
    "sasl.oauthbearer.assertion.claim.nbf.seconds" Int "60", between(0, 3_600), ReadOnly, LATER;
    "sasl.oauthbearer.assertion.claim.sub" String NONE, ANY, ReadOnly, LATER;
    "sasl.oauthbearer.assertion.file" String NONE, ANY, ReadOnly, LATER;
    "sasl.oauthbearer.assertion.private.key.file" String NONE, ANY, ReadOnly, LATER;
    "sasl.oauthbearer.assertion.private.key.passphrase" Password NONE, ANY, ReadOnly, LATER;
    "sasl.oauthbearer.assertion.template.file" String NONE, ANY, ReadOnly, LATER;
    "sasl.oauthbearer.client.credentials.client.id" String NONE, ANY, ReadOnly, LATER;
    "sasl.oauthbearer.client.credentials.client.secret" Password NONE, ANY, ReadOnly, LATER;
    "sasl.oauthbearer.clock.skew.seconds" Int "30", ANY, ReadOnly, LATER;
    "sasl.oauthbearer.expected.audience" List "", ANY, ReadOnly, LATER;
    "sasl.oauthbearer.expected.issuer" String NONE, ANY, ReadOnly, LATER;
    "sasl.oauthbearer.jwks.endpoint.refresh.ms" Long "3600000", ANY, ReadOnly, LATER;
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms" Long "10000", ANY, ReadOnly, LATER;
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms" Long "100", ANY, ReadOnly, LATER;
    "sasl.oauthbearer.jwks.endpoint.url" String NONE, ANY, ReadOnly, LATER;
    "sasl.oauthbearer.jwt.retriever.class" Class "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever", ANY, ReadOnly, LATER;
    "sasl.oauthbearer.jwt.validator.class" Class "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator", ANY, ReadOnly, LATER;
    "sasl.oauthbearer.scope" String NONE, ANY, ReadOnly, LATER;
    "sasl.oauthbearer.scope.claim.name" String "scope", ANY, ReadOnly, LATER;
    "sasl.oauthbearer.sub.claim.name" String "sub", ANY, ReadOnly, LATER;
    "sasl.oauthbearer.token.endpoint.url" String NONE, ANY, ReadOnly, LATER;
    "sasl.server.callback.handler.class" Class NONE, ANY, ReadOnly, LATER;
    "sasl.server.max.receive.size" Int "524288", ANY, ReadOnly, LATER;
    "security.inter.broker.protocol" String "PLAINTEXT", ONE_OF(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]), ReadOnly,
        "The protocol brokers use among themselves, when inter.broker.listener.name is unset.";
    "security.providers" String NONE, ANY, ReadOnly, LATER;
    "ssl.allow.dn.changes" Boolean "false", ANY, ReadOnly,
        "Whether a certificate may be replaced by one of another subject while the node runs.";
    "ssl.allow.san.changes" Boolean "false", ANY, ReadOnly,
        "Whether a certificate may be replaced by one that lacks some of its alternative names while the node runs.";
    "ssl.cipher.suites" List "", ANY, PerBroker,
        "The suites by Java's names, the preferred one first. Only those with AES-GCM or ChaCha20 and, in TLS 1.2, ECDHE count; all of them when empty.";
    "ssl.client.auth" String "none", ONE_OF(&["required", "requested", "none"]), PerBroker,
        "Whether clients are asked for certificates, which the truststore must vouch for. A listener with SASL goes by its own setting only.";
    "ssl.enabled.protocols" List "TLSv1.2,TLSv1.3", ANY, PerBroker,
        "The versions of TLS. Older ones than TLSv1.2 are never spoken, also where they are named.";
    "ssl.endpoint.identification.algorithm" String "https", ANY, PerBroker,
        "`https` if the certificate of another node must be for the host that was connected to; empty if not.";
    "ssl.engine.factory.class" Class NONE, ANY, PerBroker,
        "Refused unless it names Apache Kafka's own: no Java class is loaded.";
    "ssl.key.password" Password NONE, ANY, PerListener,
        "The password of the private key; that of the keystore when unset.";
    "ssl.keymanager.algorithm" String "SunX509", ANY, PerBroker, LATER;
    "ssl.keystore.certificate.chain" Password NONE, ANY, PerListener,
        "The certificates of ssl.keystore.key, in PEM.";
    "ssl.keystore.key" Password NONE, ANY, PerListener,
        "The private key in PEM, in place of a keystore.";
    "ssl.keystore.location" String NONE, ANY, PerListener,
        "The file with the private key and its certificates; it is read anew when it changes. The first key counts.";
    "ssl.keystore.password" Password NONE, ANY, PerListener,
        "The password of the keystore.";
    "ssl.keystore.type" String "JKS", ANY, PerListener,
        "PEM, PKCS12 or JKS. The file's content tells which it is, whichever is named.";
    "ssl.principal.mapping.rules" String "DEFAULT", ANY, ReadOnly,
        "How the subject of a client's certificate becomes its name: RULE:pattern/replacement/[L|U] or DEFAULT. The first that fits counts; who fits none is refused.";
    "ssl.protocol" String "TLSv1.3", ANY, PerBroker, LATER;
    "ssl.provider" String NONE, ANY, PerBroker, LATER;
    "ssl.secure.random.implementation" String NONE, ANY, PerBroker, LATER;
    "ssl.trustmanager.algorithm" String "PKIX", ANY, PerBroker, LATER;
    "ssl.truststore.certificates" Password NONE, ANY, PerListener,
        "The trusted certificates in PEM, in place of a truststore.";
    "ssl.truststore.location" String NONE, ANY, PerListener,
        "The file with the trusted certificates; it is read anew when it changes. Without one, other nodes are judged by the system's authorities.";
    "ssl.truststore.password" Password NONE, ANY, PerListener,
        "The password of the truststore.";
    "ssl.truststore.type" String "JKS", ANY, PerListener,
        "PEM, PKCS12 or JKS. The file's content tells which it is, whichever is named.";
}
