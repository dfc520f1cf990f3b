//! Security.

use super::super::row::*;

broker_keys! {
    "audit.log.data.enable" Boolean "false", ANY, ReadOnly,
        "Whether the audit log also has what was allowed and changes nothing of the cluster: a line for each topic of each produce and fetch. Gracchus's own.";
    "audit.log.file" String "", ANY, ReadOnly,
        "The file that gets a line of JSON for each failed authentication and, with an authorizer, for each refusal and each change that was allowed; empty for none. Gracchus's own.";
    "audit.log.max.bytes" Long "104857600", at_least(1_024), ReadOnly,
        "The size at which the audit log is renamed to end in `.1`, and begun anew. Gracchus's own.";
    "audit.log.max.files" Int "10", between(1, 1_000), ReadOnly,
        "How many former files of the audit log are kept. Gracchus's own.";
    "authorizer.class.name" String "", ANY, ReadOnly,
        "With `org.apache.kafka.metadata.authorizer.StandardAuthorizer` ACLs are enforced; empty allows everybody everything. No other class is taken. See `super.users` and `allow.everyone.if.no.acl.found`.";
    "config.providers" List "", ANY, ClusterWide,
        "The names of the providers that resolve `${NAME:PATH:KEY}` in the node's file and environment at its start. `config.providers.NAME.class` is Kafka's FileConfigProvider, DirectoryConfigProvider or EnvVarConfigProvider. A dynamic value has no effect, and dynamic settings are never resolved.";
    "connection.failed.authentication.delay.ms" Int "100", at_least(0), ReadOnly,
        "How long the refusal of a login is held back.";
    "connections.max.reauth.ms" Long "0", ANY, ReadOnly,
        "How long the session of a login lasts at most; a connection that sends a request after it, without having logged in again, is closed. With 0 only the expiry of a token ends it. Also for one listener, or one of its mechanisms.";
    "delegation.token.expiry.check.interval.ms" Long "3600000", at_least(1), ReadOnly,
        "How often the active controller removes the delegation tokens that have expired.";
    "delegation.token.expiry.time.ms" Long "86400000", at_least(1), ReadOnly,
        "For how long a delegation token holds after it was made or renewed.";
    "delegation.token.max.lifetime.ms" Long "604800000", at_least(1), ReadOnly,
        "For how long a delegation token can be renewed, from when it was made.";
    "delegation.token.secret.key" Password NONE, ANY, ReadOnly,
        "What delegation tokens are signed with; the same on every node. Without it there are no tokens, and with another one those that were made prove nothing any more.";
    "principal.builder.class" Class "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder", ANY, PerBroker,
        "No Java class is loaded: any but Apache Kafka's own is refused.";
    "sasl.client.callback.handler.class" Class NONE, ANY, ReadOnly,
        "No Java class is loaded: any but Apache Kafka's own is refused.";
    "sasl.enabled.mechanisms" List "GSSAPI", ANY, PerBroker,
        "What listeners with SASL offer: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER, GSSAPI. Also for one listener.";
    "sasl.jaas.config" Password NONE, ANY, PerBroker,
        "Counts only as `listener.name.LISTENER.MECHANISM.sasl.jaas.config`: the users of PLAIN, as `user_NAME=\"PASSWORD\"`, and what this node logs in to others with. Without it the section `LISTENER.KafkaServer` or `KafkaServer` counts, of the file that `-Djava.security.auth.login.config=` names in `KAFKA_OPTS`.";
    "sasl.kerberos.kinit.cmd" String "/usr/bin/kinit", ANY, PerBroker, LATER;
    "sasl.kerberos.min.time.before.relogin" Long "60000", ANY, PerBroker, LATER;
    "sasl.kerberos.principal.to.local.rules" List "DEFAULT", ANY, PerBroker,
        "How a principal of Kerberos becomes the name of a user: DEFAULT, or RULE:[n:format](regex)s/regex/to/[g][/L|/U]. The first rule that applies counts; a client to whom none applies is refused.";
    "sasl.kerberos.service.name" String NONE, ANY, PerBroker,
        "The first part of the brokers' principals, as in kafka/host@REALM. Unset, it is serviceName of the JAAS entry, or kafka.";
    "sasl.kerberos.ticket.renew.jitter" Double "0.05", ANY, PerBroker, LATER;
    "sasl.kerberos.ticket.renew.window.factor" Double "0.8", ANY, PerBroker,
        "After this part of a ticket's life, the next connection to another node asks the KDC for a new one.";
    "sasl.login.callback.handler.class" Class NONE, ANY, ReadOnly,
        "No Java class is loaded: any but Apache Kafka's own is refused.";
    "sasl.login.class" Class NONE, ANY, ReadOnly,
        "No Java class is loaded: any but Apache Kafka's own is refused.";
    "sasl.login.connect.timeout.ms" Int NONE, ANY, ReadOnly,
        "How long a connection to the token endpoint of OAUTHBEARER may take.";
    "sasl.login.read.timeout.ms" Int NONE, ANY, ReadOnly,
        "How long the token endpoint of OAUTHBEARER may take to answer.";
    "sasl.login.refresh.buffer.seconds" Short "300", ANY, PerBroker, LATER;
    "sasl.login.refresh.min.period.seconds" Short "60", ANY, PerBroker, LATER;
    "sasl.login.refresh.window.factor" Double "0.8", ANY, PerBroker,
        "After which part of its lifetime this node's own token of OAUTHBEARER is renewed.";
    "sasl.login.refresh.window.jitter" Double "0.05", ANY, PerBroker, LATER;
    "sasl.login.retry.backoff.max.ms" Long "10000", ANY, ReadOnly, LATER;
    "sasl.login.retry.backoff.ms" Long "100", ANY, ReadOnly, LATER;
    "sasl.mechanism.controller.protocol" String "GSSAPI", ANY, ReadOnly,
        "The mechanism by which nodes log in to controllers whose listener has SASL.";
    "sasl.mechanism.inter.broker.protocol" String "GSSAPI", ANY, PerBroker,
        "The mechanism by which brokers log in to each other where their listener has SASL.";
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
    "sasl.server.callback.handler.class" Class NONE, ANY, ReadOnly,
        "No Java class is loaded: any but Apache Kafka's own is refused.";
    "sasl.server.login.timeout.ms" Int "10000", at_least(1), ReadOnly,
        "A connection to a listener with SASL that has not logged in after this is closed. Gracchus's own.";
    "sasl.server.max.failure.rate.per.ip" Int "50", between(1, 1_000_000), ReadOnly,
        "How many logins of one address may fail a second, and four times as many at once; beyond that its logins are closed unseen. Gracchus's own.";
    "sasl.server.max.receive.size" Int "524288", ANY, ReadOnly,
        "The largest frame of a connection that has not logged in; 65536 where it is not set.";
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
    "ssl.crl.location" String NONE, ANY, PerListener,
        "A file of certificate revocation lists, in PEM or DER; it is reloaded when it changes. A certificate is refused if it is listed, or if the file has no list of its issuer. Gracchus's own.";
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
