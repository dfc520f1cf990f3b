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
    "sasl.kerberos.principal.to.local.rules" List "DEFAULT", ANY, PerBroker,
        "How a principal of Kerberos becomes the name of a user: DEFAULT, or RULE:[n:format](regex)s/regex/to/[g][/L|/U]. The first rule that applies counts; a client to whom none applies is refused.";
    "sasl.kerberos.service.name" String NONE, ANY, PerBroker,
        "The first part of the brokers' principals, as in kafka/host@REALM. Unset, it is serviceName of the JAAS entry, or kafka.";
    "sasl.kerberos.ticket.renew.jitter" Double "0.05", ANY, PerBroker, LATER;
    "sasl.kerberos.ticket.renew.window.factor" Double "0.8", ANY, PerBroker,
        "After this part of a ticket's life, the next connection to another node asks the KDC for a new one.";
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
    "sasl.mechanism.controller.protocol" String "GSSAPI", ANY, ReadOnly, LATER;
    "sasl.mechanism.inter.broker.protocol" String "GSSAPI", ANY, PerBroker, LATER;
    "sasl.oauthbearer.allow.unverified.audience" Boolean "false", ANY, ReadOnly,
        "Lets a node start without sasl.oauthbearer.expected.audience, and then take tokens that were made for other services.";
    "sasl.oauthbearer.allow.unverified.issuer" Boolean "false", ANY, ReadOnly,
        "Lets a node start without sasl.oauthbearer.expected.issuer, and then take tokens of any issuer that has the keys.";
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
    "sasl.oauthbearer.client.credentials.client.id" String NONE, ANY, ReadOnly,
        "Who this node is to the provider, when it asks for a token to show to other nodes.";
    "sasl.oauthbearer.client.credentials.client.secret" Password NONE, ANY, ReadOnly,
        "The secret that goes with sasl.oauthbearer.client.credentials.client.id.";
    "sasl.oauthbearer.clock.skew.seconds" Int "30", ANY, ReadOnly,
        "How long before its beginning and after its end a token is still taken.";
    "sasl.oauthbearer.expected.audience" List "", ANY, ReadOnly,
        "A token has to name one of these in its claim aud. Required for OAUTHBEARER.";
    "sasl.oauthbearer.expected.issuer" String NONE, ANY, ReadOnly,
        "What a token's claim iss has to be. Required for OAUTHBEARER.";
    "sasl.oauthbearer.jwks.endpoint.refresh.ms" Long "3600000", ANY, ReadOnly,
        "How often the provider is asked for its keys. A token with an unknown key brings that forward; a file is read every two seconds.";
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms" Long "10000", ANY, ReadOnly,
        "The longest pause between failed requests for the provider's keys, and how long a start goes on trying.";
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms" Long "100", ANY, ReadOnly,
        "The pause after the first failed request for the provider's keys; it doubles with each further one.";
    "sasl.oauthbearer.jwks.endpoint.url" String NONE, ANY, ReadOnly,
        "Where the keys are that sign tokens: https: or file:, and http: only on loopback or where KAFKA_OPTS allows the URL. Required for OAUTHBEARER.";
    "sasl.oauthbearer.jwt.retriever.class" Class "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever", ANY, ReadOnly,
        "No Java classes are loaded: any but Apache Kafka's DefaultJwtRetriever, ClientCredentialsJwtRetriever and FileJwtRetriever is refused where this node needs a token.";
    "sasl.oauthbearer.jwt.validator.class" Class "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator", ANY, ReadOnly,
        "No Java classes are loaded: any but Apache Kafka's DefaultJwtValidator and BrokerJwtValidator is refused on a listener with OAUTHBEARER.";
    "sasl.oauthbearer.scope" String NONE, ANY, ReadOnly,
        "The scope that this node asks the provider for.";
    "sasl.oauthbearer.scope.claim.name" String "scope", ANY, ReadOnly, LATER;
    "sasl.oauthbearer.sub.claim.name" String "sub", ANY, ReadOnly,
        "The claim of a token that has the name of the user.";
    "sasl.oauthbearer.token.endpoint.url" String NONE, ANY, ReadOnly,
        "Where this node gets the token that it shows to other nodes: a provider, or a file: that holds one.";
    "sasl.server.callback.handler.class" Class NONE, ANY, ReadOnly, LATER;
    "sasl.server.max.receive.size" Int "524288", ANY, ReadOnly, LATER;
    "security.inter.broker.protocol" String "PLAINTEXT", ONE_OF(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]), ReadOnly,
        "The protocol brokers use among themselves, when inter.broker.listener.name is unset.";
    "security.providers" String NONE, ANY, ReadOnly, LATER;
    "ssl.allow.dn.changes" Boolean "false", ANY, ReadOnly, LATER;
    "ssl.allow.san.changes" Boolean "false", ANY, ReadOnly, LATER;
    "ssl.cipher.suites" List "", ANY, PerBroker, LATER;
    "ssl.client.auth" String "none", ONE_OF(&["required", "requested", "none"]), PerBroker, LATER;
    "ssl.enabled.protocols" List "TLSv1.2,TLSv1.3", ANY, PerBroker, LATER;
    "ssl.endpoint.identification.algorithm" String "https", ANY, PerBroker, LATER;
    "ssl.engine.factory.class" Class NONE, ANY, PerBroker, LATER;
    "ssl.key.password" Password NONE, ANY, PerListener, LATER;
    "ssl.keymanager.algorithm" String "SunX509", ANY, PerBroker, LATER;
    "ssl.keystore.certificate.chain" Password NONE, ANY, PerListener, LATER;
    "ssl.keystore.key" Password NONE, ANY, PerListener, LATER;
    "ssl.keystore.location" String NONE, ANY, PerListener, LATER;
    "ssl.keystore.password" Password NONE, ANY, PerListener, LATER;
    "ssl.keystore.type" String "JKS", ANY, PerListener, LATER;
    "ssl.principal.mapping.rules" String "DEFAULT", ANY, ReadOnly, LATER;
    "ssl.protocol" String "TLSv1.3", ANY, PerBroker, LATER;
    "ssl.provider" String NONE, ANY, PerBroker, LATER;
    "ssl.secure.random.implementation" String NONE, ANY, PerBroker, LATER;
    "ssl.trustmanager.algorithm" String "PKIX", ANY, PerBroker, LATER;
    "ssl.truststore.certificates" Password NONE, ANY, PerListener, LATER;
    "ssl.truststore.location" String NONE, ANY, PerListener, LATER;
    "ssl.truststore.password" Password NONE, ANY, PerListener, LATER;
    "ssl.truststore.type" String "JKS", ANY, PerListener, LATER;
}
