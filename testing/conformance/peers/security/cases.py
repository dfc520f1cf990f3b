"""What the clients of this folder are asked, and what they answer.

Each runs in the folder of secrets and reads lines of NAME, BOOTSTRAP, PROTOCOL, MECHANISM and SECRET, with tabs between them. For each it
connects as alice, writes NAME to partition 0 of the topic `secured`, reads it back, and prints NAME, a tab, and `read` or what went wrong.
SECRET is a password; for SSL the stem of a certificate's files, for OAUTHBEARER the file of a token, for GSSAPI the name of the service.
NAME.properties says the same in Java's words.
"""
import collections, os, sys

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "suites", "lib"))
from suite import clean, in_venv

Case = collections.namedtuple("Case", "name bootstrap protocol mechanism secret")
TOPIC, SECONDS = "secured", 30
CONFLUENT = "confluent-python", "confluent-kafka==2.16.2"


def answer(write_and_read):
    for line in sys.stdin.read().splitlines():
        case = Case(*line.split("\t"))
        try:
            value = write_and_read(case)
            outcome = "read" if value == case.name else f"another record came: {value!r}"
        except Exception as error:
            outcome = clean(repr(error), 600)
        print(case.name, outcome, sep="\t", flush=True)


def text(file):
    with open(file) as opened:
        return opened.read()


def for_librdkafka(case):
    settings = {"bootstrap.servers": case.bootstrap, "security.protocol": case.protocol, "broker.address.family": "v4"}
    if case.protocol.endswith("SSL"):
        settings["ssl.ca.location"] = "authority.crt"
    if case.protocol == "SSL":
        return settings | {"ssl.certificate.location": f"{case.secret}.crt", "ssl.key.location": f"{case.secret}.key"}
    settings["sasl.mechanism"] = case.mechanism
    if case.mechanism == "GSSAPI":
        return settings | {"sasl.kerberos.service.name": case.secret, "sasl.kerberos.min.time.before.relogin": 0}
    if case.mechanism != "OAUTHBEARER":
        settings |= {"sasl.username": "alice", "sasl.password": case.secret}
    return settings


def for_java(case):
    here, kafka = os.getcwd(), "org.apache.kafka.common.security"
    settings = {"bootstrap.servers": case.bootstrap, "security.protocol": case.protocol}
    if case.protocol.endswith("SSL"):
        settings |= {"ssl.truststore.type": "PEM", "ssl.truststore.location": f"{here}/authority.crt"}
    if case.protocol == "SSL":
        return settings | {"ssl.keystore.type": "PEM", "ssl.keystore.location": f"{here}/{case.secret}.pem"}
    settings["sasl.mechanism"] = "SCRAM-SHA-256" if case.mechanism in ("token", "again") else case.mechanism
    if case.mechanism == "OAUTHBEARER":
        return settings | {"sasl.jaas.config": f"{kafka}.oauthbearer.OAuthBearerLoginModule required;",
                           "sasl.login.callback.handler.class": f"{kafka}.oauthbearer.OAuthBearerLoginCallbackHandler",
                           "sasl.oauthbearer.token.endpoint.url": f"file:{here}/{case.secret}"}
    if case.mechanism == "GSSAPI":
        return settings | {"sasl.kerberos.service.name": case.secret, "sasl.jaas.config": "com.sun.security.auth.module.Krb5LoginModule "
                           f'required useKeyTab=true keyTab="{here}/alice.keytab" principal="alice@HOME";'}
    module = "plain.Plain" if case.mechanism == "PLAIN" else "scram.Scram"
    # A token is asked for with the right password, and then shown with a wrong one.
    password = "alice-secret" if case.mechanism == "token" else case.secret
    return settings | {"sasl.jaas.config": f'{kafka}.{module}LoginModule required username="alice" password="{password}";'}
