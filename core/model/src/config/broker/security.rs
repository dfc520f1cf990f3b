//! Security.

use super::super::row::*;

broker_keys! {
    "audit.log.data.enable" Boolean "false", ANY, ReadOnly,
        "Whether the audit log also records allowed operations that do not modify the cluster. This writes one line per topic for every produce and fetch request. Gracchus-specific.";
    "audit.log.file" String "", ANY, ReadOnly,
        "The path of the audit log. It receives one JSON line for each SASL authentication failure and, with an authorizer, for each denied operation and each allowed change. Disabled if empty. Gracchus-specific.";
    "audit.log.max.bytes" Long "104857600", at_least(1_024), ReadOnly,
        "The size at which the audit log is rotated. The latest rotated file has the suffix `.1`. Gracchus-specific.";
    "audit.log.max.files" Int "10", between(1, 1_000), ReadOnly,
        "The number of rotated audit log files to retain. Gracchus-specific.";
    "authorizer.class.name" String "", ANY, ReadOnly,
        "Set to `org.apache.kafka.metadata.authorizer.StandardAuthorizer` to enforce ACLs; no other class is supported. If empty, all operations are allowed. See `super.users` and `allow.everyone.if.no.acl.found`.";
    "config.providers" List "", ANY, ClusterWide,
        "The names of the providers that resolve `${NAME:PATH:KEY}` references in the configuration file and environment at startup. `config.providers.NAME.class` must be Kafka's FileConfigProvider, DirectoryConfigProvider or EnvVarConfigProvider. Setting this key dynamically has no effect, and references in dynamic configuration are never resolved.";
    "connection.failed.authentication.delay.ms" Int "100", at_least(0), ReadOnly,
        "The delay before the broker responds to a failed authentication and closes the connection.";
    "connections.max.reauth.ms" Long "0", ANY, ReadOnly,
        "The maximum lifetime of a SASL session. A connection that sends a request after its session has expired, without re-authenticating, is closed. With 0, a session ends only when its token expires. Can be set per listener and per mechanism.";
    "delegation.token.expiry.check.interval.ms" Long "3600000", at_least(1), ReadOnly,
        "The interval at which the active controller removes expired delegation tokens.";
    "delegation.token.expiry.time.ms" Long "86400000", at_least(1), ReadOnly,
        "How long a delegation token is valid after it is created or renewed.";
    "delegation.token.max.lifetime.ms" Long "604800000", at_least(1), ReadOnly,
        "The maximum lifetime of a delegation token, beyond which it cannot be renewed.";
    "delegation.token.secret.key" Password NONE, ANY, ReadOnly,
        "The secret key used to sign delegation tokens. Must be the same on every node. If unset, delegation tokens are disabled. Changing it invalidates existing tokens.";
    "principal.builder.class" Class "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder", ANY, PerBroker,
        "Only Apache Kafka's built-in class names are accepted. Custom Java classes are not supported.";
    "sasl.client.callback.handler.class" Class NONE, ANY, ReadOnly,
        "Only Apache Kafka's built-in class names are accepted. Custom Java classes are not supported.";
    "sasl.enabled.mechanisms" List "GSSAPI", ANY, PerBroker,
        "The SASL mechanisms enabled on SASL listeners: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER, GSSAPI. Can be set per listener.";
    "sasl.jaas.config" Password NONE, ANY, PerBroker,
        "The JAAS configuration, which defines PLAIN users as `user_NAME=\"PASSWORD\"` and this node's credentials for connections to other nodes. Applies only as `listener.name.LISTENER.MECHANISM.sasl.jaas.config`. If unset, the section `LISTENER.KafkaServer` or `KafkaServer` is read from the file given by `-Djava.security.auth.login.config=` in `KAFKA_OPTS`.";
    "sasl.kerberos.kinit.cmd" String "/usr/bin/kinit", ANY, PerBroker, LATER;
    "sasl.kerberos.min.time.before.relogin" Long "60000", ANY, PerBroker, LATER;
    "sasl.kerberos.principal.to.local.rules" List "DEFAULT", ANY, PerBroker,
        "The rules that map Kerberos principals to user names: DEFAULT, or RULE:[n:format](regex)s/regex/to/[g][/L|/U]. The first matching rule applies. Authentication fails if no rule matches.";
    "sasl.kerberos.service.name" String NONE, ANY, PerBroker,
        "The Kerberos service name of the brokers, such as kafka in kafka/host@REALM. Defaults to serviceName in the JAAS entry, or else kafka.";
    "sasl.kerberos.ticket.renew.jitter" Double "0.05", ANY, PerBroker, LATER;
    "sasl.kerberos.ticket.renew.window.factor" Double "0.8", ANY, PerBroker,
        "The fraction of a ticket's lifetime after which the next connection to another node requests a new ticket from the KDC.";
    "sasl.login.callback.handler.class" Class NONE, ANY, ReadOnly,
        "Only Apache Kafka's built-in class names are accepted. Custom Java classes are not supported.";
    "sasl.login.class" Class NONE, ANY, ReadOnly,
        "Only Apache Kafka's built-in class names are accepted. Custom Java classes are not supported.";
    "sasl.login.connect.timeout.ms" Int NONE, ANY, ReadOnly,
        "The timeout for connecting to the OAUTHBEARER token endpoint.";
    "sasl.login.read.timeout.ms" Int NONE, ANY, ReadOnly,
        "The timeout for a response from the OAUTHBEARER token endpoint.";
    "sasl.login.refresh.buffer.seconds" Short "300", ANY, PerBroker, LATER;
    "sasl.login.refresh.min.period.seconds" Short "60", ANY, PerBroker, LATER;
    "sasl.login.refresh.window.factor" Double "0.8", ANY, PerBroker,
        "The fraction of its lifetime after which this node's OAUTHBEARER token is refreshed.";
    "sasl.login.refresh.window.jitter" Double "0.05", ANY, PerBroker, LATER;
    "sasl.login.retry.backoff.max.ms" Long "10000", ANY, ReadOnly, LATER;
    "sasl.login.retry.backoff.ms" Long "100", ANY, ReadOnly, LATER;
    "sasl.mechanism.controller.protocol" String "GSSAPI", ANY, ReadOnly,
        "The SASL mechanism used for connections to controllers.";
    "sasl.mechanism.inter.broker.protocol" String "GSSAPI", ANY, PerBroker,
        "The SASL mechanism used for inter-broker connections.";
    "sasl.oauthbearer.allow.unverified.audience" Boolean "false", ANY, ReadOnly,
        "Whether a node may start without sasl.oauthbearer.expected.audience. It then accepts tokens issued for other services.";
    "sasl.oauthbearer.allow.unverified.issuer" Boolean "false", ANY, ReadOnly,
        "Whether a node may start without sasl.oauthbearer.expected.issuer. It then accepts tokens from any issuer that holds the signing keys.";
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
        "The OAuth client id with which this node requests a token for connections to other nodes.";
    "sasl.oauthbearer.client.credentials.client.secret" Password NONE, ANY, ReadOnly,
        "The client secret for sasl.oauthbearer.client.credentials.client.id.";
    "sasl.oauthbearer.clock.skew.seconds" Int "30", ANY, ReadOnly,
        "The clock skew tolerated when validating the start and expiry times of a token.";
    "sasl.oauthbearer.expected.audience" List "", ANY, ReadOnly,
        "The accepted audiences. A token's `aud` claim must contain one of them. Required for OAUTHBEARER.";
    "sasl.oauthbearer.expected.issuer" String NONE, ANY, ReadOnly,
        "The expected value of a token's `iss` claim. Required for OAUTHBEARER.";
    "sasl.oauthbearer.jwks.endpoint.refresh.ms" Long "3600000", ANY, ReadOnly,
        "The interval at which the JWKS is refreshed from the identity provider. A token with an unknown key triggers an earlier refresh. A JWKS file is reloaded every 2 seconds.";
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms" Long "10000", ANY, ReadOnly,
        "The maximum backoff between failed JWKS requests, and how long the node retries at startup.";
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms" Long "100", ANY, ReadOnly,
        "The initial backoff after a failed JWKS request. It doubles with each further failure.";
    "sasl.oauthbearer.jwks.endpoint.url" String NONE, ANY, ReadOnly,
        "The URL of the JWKS used to verify token signatures: an https or file URL. An http URL is accepted only on loopback or if KAFKA_OPTS allows it. Required for OAUTHBEARER.";
    "sasl.oauthbearer.jwt.retriever.class" Class "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever", ANY, ReadOnly,
        "If this node needs a token, only Apache Kafka's DefaultJwtRetriever, ClientCredentialsJwtRetriever and FileJwtRetriever are accepted. Custom Java classes are not supported.";
    "sasl.oauthbearer.jwt.validator.class" Class "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator", ANY, ReadOnly,
        "On an OAUTHBEARER listener, only Apache Kafka's DefaultJwtValidator and BrokerJwtValidator are accepted. Custom Java classes are not supported.";
    "sasl.oauthbearer.scope" String NONE, ANY, ReadOnly,
        "The scope that this node requests from the identity provider.";
    "sasl.oauthbearer.scope.claim.name" String "scope", ANY, ReadOnly, LATER;
    "sasl.oauthbearer.sub.claim.name" String "sub", ANY, ReadOnly,
        "The name of the token claim that contains the user name.";
    "sasl.oauthbearer.token.endpoint.url" String NONE, ANY, ReadOnly,
        "The URL from which this node obtains its token for connections to other nodes: the identity provider's token endpoint, or a file URL of a token.";
    "sasl.server.callback.handler.class" Class NONE, ANY, ReadOnly,
        "Only Apache Kafka's built-in class names are accepted. Custom Java classes are not supported.";
    "sasl.server.login.timeout.ms" Int "10000", at_least(1), ReadOnly,
        "The time within which a connection to a SASL listener must authenticate before it is closed. Gracchus-specific.";
    "sasl.server.max.failure.rate.per.ip" Int "50", between(1, 1_000_000), ReadOnly,
        "The maximum number of failed authentications per second from one IP address, with bursts of up to four times as many. Above the limit, connections from that address are closed without checking their credentials. Gracchus-specific.";
    "sasl.server.max.receive.size" Int "524288", ANY, ReadOnly,
        "The maximum request size before a connection has authenticated. If unset, the effective limit is 65536.";
    "security.inter.broker.protocol" String "PLAINTEXT", ONE_OF(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]), ReadOnly,
        "The security protocol used between brokers if inter.broker.listener.name is not set.";
    "security.providers" String NONE, ANY, ReadOnly, LATER;
    "ssl.allow.dn.changes" Boolean "false", ANY, ReadOnly,
        "Whether a certificate may be replaced at runtime by one with a different distinguished name.";
    "ssl.allow.san.changes" Boolean "false", ANY, ReadOnly,
        "Whether a certificate may be replaced at runtime by one that lacks some of its subject alternative names.";
    "ssl.cipher.suites" List "", ANY, PerBroker,
        "The enabled cipher suites, by their Java names, in order of preference. Only AES-GCM and ChaCha20 suites are supported, with ECDHE in TLS 1.2. If empty, all supported suites are enabled.";
    "ssl.client.auth" String "none", ONE_OF(&["required", "requested", "none"]), PerBroker,
        "Whether to request client certificates, which are verified against the truststore. A SASL_SSL listener uses only the listener-prefixed form of this key.";
    "ssl.crl.location" String NONE, ANY, PerListener,
        "A file of certificate revocation lists (CRLs) in PEM or DER format, reloaded when it changes. A certificate is rejected if it is revoked, or if the file has no CRL from its issuer. Gracchus-specific.";
    "ssl.enabled.protocols" List "TLSv1.2,TLSv1.3", ANY, PerBroker,
        "The enabled TLS versions. Versions older than TLSv1.2 are never used, even if listed.";
    "ssl.endpoint.identification.algorithm" String "https", ANY, PerBroker,
        "`https` verifies that another node's certificate matches its host name. An empty value disables host name verification.";
    "ssl.engine.factory.class" Class NONE, ANY, PerBroker,
        "Only Apache Kafka's built-in class names are accepted. Custom Java classes are not supported.";
    "ssl.key.password" Password NONE, ANY, PerListener,
        "The password of the private key. Defaults to the keystore password.";
    "ssl.keymanager.algorithm" String "SunX509", ANY, PerBroker, LATER;
    "ssl.keystore.certificate.chain" Password NONE, ANY, PerListener,
        "The certificate chain for ssl.keystore.key, in PEM format.";
    "ssl.keystore.key" Password NONE, ANY, PerListener,
        "The private key in PEM format, as an alternative to a keystore file.";
    "ssl.keystore.location" String NONE, ANY, PerListener,
        "The keystore file with the private key and its certificate chain, reloaded when it changes. The first key is used.";
    "ssl.keystore.password" Password NONE, ANY, PerListener,
        "The password of the keystore.";
    "ssl.keystore.type" String "JKS", ANY, PerListener,
        "The file format: PEM, PKCS12 or JKS. The format is detected from the file's content regardless of this value.";
    "ssl.principal.mapping.rules" String "DEFAULT", ANY, ReadOnly,
        "The rules that map the distinguished name of a client certificate to a user name: RULE:pattern/replacement/[L|U] or DEFAULT. The first matching rule applies. Authentication fails if no rule matches.";
    "ssl.protocol" String "TLSv1.3", ANY, PerBroker, LATER;
    "ssl.provider" String NONE, ANY, PerBroker, LATER;
    "ssl.secure.random.implementation" String NONE, ANY, PerBroker, LATER;
    "ssl.trustmanager.algorithm" String "PKIX", ANY, PerBroker, LATER;
    "ssl.truststore.certificates" Password NONE, ANY, PerListener,
        "The trusted certificates in PEM format, as an alternative to a truststore file.";
    "ssl.truststore.location" String NONE, ANY, PerListener,
        "The truststore file, reloaded when it changes. Without a truststore, the certificates of other nodes are verified against the system truststore.";
    "ssl.truststore.password" Password NONE, ANY, PerListener,
        "The password of the truststore.";
    "ssl.truststore.type" String "JKS", ANY, PerListener,
        "The file format: PEM, PKCS12 or JKS. The format is detected from the file's content regardless of this value.";
}
