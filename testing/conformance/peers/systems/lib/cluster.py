"""The clusters of a job: one or three nodes of Gracchus, and one of Apache Kafka where a job needs another end."""
from __future__ import annotations

import os
import pathlib
import secrets
import shlex
import signal
import socket
import subprocess
import sys
import threading
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "suites/lib"))
import nodes

USER = "app"
DOWN_SECONDS = 14  # Longer than broker.session.timeout.ms, so that the broker is fenced.
# A node's ports, above the cluster's first.
CLIENTS, CONTROLLER, BROKERS, METRICS, REGISTRY = 0, 10, 20, 30, 40


def properties(settings: dict[str, object]) -> str:
    return "".join(f"{key}={value}\n" for key, value in settings.items())


class Certificates:
    """A CA, and a certificate for 127.0.0.1. The trust store is JKS, because Java clients before 2.7 cannot read PEM."""

    def __init__(self, directory: str) -> None:
        self.directory, self.password = directory, secrets.token_hex(16)
        self.authority, self.keystore, self.truststore = (f"{directory}/{name}" for name in ("ca.pem", "node.pem", "trust.jks"))

    def create(self) -> None:
        os.makedirs(self.directory)
        request = "openssl req -x509 -newkey rsa:2048 -nodes -days 2"
        for command in (
            f"{request} -subj /CN=ca -addext keyUsage=keyCertSign -keyout ca.key -out ca.pem",
            f"{request} -subj /CN=node -addext subjectAltName=IP:127.0.0.1,DNS:localhost -addext basicConstraints=CA:FALSE "
            "-CA ca.pem -CAkey ca.key -keyout node.pem -out node.pem",
            f"keytool -importcert -noprompt -file ca.pem -keystore trust.jks -storetype JKS -storepass {self.password}",
        ):
            subprocess.run(command.split(), cwd=self.directory, check=True, capture_output=True)


class Cluster:
    """Nodes that are both brokers and controllers, on 50 loopback ports."""

    def __init__(self, directory: str, first_port: int, size: int) -> None:
        self.directory, self.first_port, self.ids = directory, first_port, range(1, size + 1)
        self.bootstrap = ",".join(self.address(CLIENTS, n) for n in self.ids)

    def address(self, listener: int, node: int) -> str:
        return f"127.0.0.1:{self.first_port + listener + node}"

    def settings(self, node: int) -> dict[str, object]:
        advertised = f"PLAINTEXT://{self.address(CLIENTS, node)},BROKERS://{self.address(BROKERS, node)}"
        return {
            "process.roles": "broker,controller",
            "node.id": node,
            "listeners": f"{advertised},CONTROLLER://{self.address(CONTROLLER, node)}",
            "advertised.listeners": advertised,
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,BROKERS:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "inter.broker.listener.name": "BROKERS",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": ",".join(f"{n}@{self.address(CONTROLLER, n)}" for n in self.ids),
            "log.dirs": "$DIR/data",
            "group.initial.rebalance.delay.ms": 0,
            **{f"{key}.replication.factor": len(self.ids) for key in ("default", "offsets.topic", "transaction.state.log")},
            **dict.fromkeys(("min.insync.replicas", "transaction.state.log.min.isr"), min(2, len(self.ids))),
        }

    def launch(self, commands: dict[str, str]) -> None:
        for n in self.ids:  # Fails on a port in use, where the job would otherwise find another cluster.
            socket.create_server(("127.0.0.1", self.first_port + CLIENTS + n)).close()
        nodes.make(self.directory, [properties(self.settings(n)) for n in self.ids], commands)
        for n in self.ids:
            nodes.start(self.directory, n, wait=False)
        for n in self.ids:
            nodes.ready(self.directory, n)

    def stop(self) -> None:
        for n in self.ids:
            nodes.stop(self.directory, n, signal.SIGKILL)


class Kafka(Cluster):
    def settings(self, node: int) -> dict[str, object]:
        # A topic that cannot be created with its configuration must not appear without it.
        return {**super().settings(node), "auto.create.topics.enable": "false"}

    def start(self) -> None:
        self.launch(nodes.APACHE)


class Gracchus(Cluster):
    """If secured, it has the super user `admin`, and USER, who starts without any ACL. With `tls`, clients need no login."""

    def __init__(self, directory: str, first_port: int, size: int, secured: bool, tls: bool) -> None:
        super().__init__(directory, first_port, size)
        self.tls = Certificates(f"{directory}-tls") if tls else None
        self.secured, self.secrets, self.password = secured, f"{directory}/secrets", secrets.token_hex(16)
        self.metrics = [self.address(METRICS, n) for n in self.ids]
        self.registries = [f"http://{self.address(REGISTRY, n)}" for n in self.ids]
        self.restarts: list[threading.Timer] = []

    def settings(self, node: int) -> dict[str, object]:
        web = {"http.listener": self.metrics[node - 1], "schema.registry.listener": self.registries[node - 1]}
        settings = {**super().settings(node), **({} if self.secured else web)}
        if self.tls:
            for key in ("listeners", "advertised.listeners"):
                settings[key] = str(settings[key]).replace("PLAINTEXT://", "SSL://")
            settings |= {"listener.security.protocol.map": "SSL:SSL,BROKERS:PLAINTEXT,CONTROLLER:PLAINTEXT",
                         "ssl.keystore.type": "PEM", "ssl.keystore.location": self.tls.keystore,
                         "ssl.truststore.type": "PEM", "ssl.truststore.location": self.tls.authority}  # For the registry.
        return settings

    def start(self) -> None:
        if self.tls:
            self.tls.create()
            pathlib.Path(self.tls.directory, "admin.properties").write_text(properties({**self.java_login()}))
        secure = f"--secure --secrets {shlex.quote(self.secrets)}" if self.secured else ""
        self.launch({"node": '"$GRACCHUS" server "$CONFIG"', "format": f'"$GRACCHUS" storage format -t $CLUSTER_ID -c "$CONFIG" {secure}'})
        self.wait_until_healthy()
        if self.secured:
            self.run("user", "add", USER, "--password-file", "-", stdin=self.password)

    def run(self, *words: str, stdin: str = "") -> str:
        """Runs a `gracchus` command as the super user."""
        directory = self.tls.directory if self.tls else self.secrets
        login = ["--command-config", f"{directory}/admin.properties"] if self.secured or self.tls else []
        done = subprocess.run([os.environ["GRACCHUS"], *words, "-b", self.bootstrap, *login], input=stdin, capture_output=True, text=True)
        if done.returncode:
            raise RuntimeError(f"gracchus {' '.join(words)}: {done.stdout}{done.stderr}")
        return done.stdout

    def allow(self, operations: str, *resources: str) -> None:
        """Gives USER an ACL. The resources are flags of `gracchus acl add`."""
        if self.secured:
            self.run("acl", "add", USER, "--operation", operations, *resources)

    def java_login(self) -> dict[str, str]:
        """The settings of the system under test, which logs in as USER."""
        if self.tls:
            return {"security.protocol": "SSL", "ssl.truststore.location": self.tls.truststore, "ssl.truststore.password": self.tls.password}
        if not self.secured:
            return {}
        return {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512",
                "ssl.truststore.type": "PEM", "ssl.truststore.location": f"{self.secrets}/authority.pem",
                "sasl.jaas.config": f'org.apache.kafka.common.security.scram.ScramLoginModule required username="{USER}" password="{self.password}";'}

    def librdkafka_tls(self) -> dict[str, str]:
        return {"security.protocol": "ssl", "ssl.ca.location": self.tls.authority} if self.tls else {}

    def admin_login(self) -> dict[str, str]:
        """The settings of librdkafka, which writes a job's input and checks its output as the super user."""
        if not self.secured:
            return self.librdkafka_tls()
        password = pathlib.Path(self.secrets, "admin.properties").read_text().split('password="')[1].split('"')[0]
        return {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512",
                "ssl.ca.location": f"{self.secrets}/authority.pem", "sasl.username": "admin", "sasl.password": password}

    def kill(self, node: int) -> None:
        """Kills a node, and starts it again in the background. Only one is down at a time."""
        if self.restarts:
            self.wait_until_healthy()
        nodes.stop(self.directory, node, signal.SIGKILL)
        self.restarts.append(threading.Timer(DOWN_SECONDS, nodes.start, (self.directory, node, False)))
        self.restarts[-1].start()

    def wait_until_healthy(self) -> None:
        """Waits until all brokers serve and all replicas are in sync."""
        for restart in self.restarts:
            restart.join()
        end, report = time.time() + 120, "a node has exited"
        while time.time() < end and all(nodes.pid(self.directory, n) for n in self.ids):
            try:
                if f"{len(self.ids)} broker" in (report := self.run("cluster", "health")):
                    return
            except RuntimeError as error:
                report = str(error)
            time.sleep(1)
        raise AssertionError(f"the cluster is not healthy: {report}")

    def stop(self) -> None:
        for restart in self.restarts:
            restart.cancel()
            restart.join()
        super().stop()
