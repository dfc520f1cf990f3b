"""The Helm chart: what it renders, and whether that runs."""

import json
import re
import shutil
from pathlib import Path

import kubernetes_validate
import pytest
import yaml
from kubelet import DOCKER_HOST, DOMAIN, NAME, Kubelet, helm, render
from support import ROOT, assert_serves, consume, produce, run, wait_until

KUBERNETES = "1.35"
EVERYTHING = {
    "storage": {"logDirs": 2, "storageClass": "fast"},
    "config": {"log.retention.bytes": 10_000_000_000, "auto.create.topics.enable": True},
    "zones": {"enabled": True},
    "tls": {"secretName": "certificate"},
    "sasl": {"secretName": "users", "superUsers": ["admin", "connect"]},
    "external": {"enabled": True, "type": "NodePort"},
    "metrics": {"serviceMonitor": True, "alerts": True, "dashboard": True, "labels": {"release": "monitoring"}},
    "connect": {"enabled": True},
}
BALANCED = {"external": {"enabled": True, "insecure": True, "host": "k{id}.example.com", "annotations": {"a": "k{id}"}}}
SMALLEST = {"replicas": 1, "controllers": 1, "podSecurityContext": None}
EXTRAS = {
    "fullnameOverride": "kafka",
    "podLabels": {"team": "data"},
    "serviceAccountName": "account",
    "priorityClassName": "high",
    "extraEnv": [{"name": "A", "value": "b"}],
    "extraVolumes": [{"name": "logs", "emptyDir": {}}],
    "extraVolumeMounts": [{"name": "logs", "mountPath": "/var/log/gracchus"}],
}
USERS = {"node": "n0de/+=", "admin": 'a "b" $c,d]\n', "reader": "r", "connect": "c0nnect"}


@pytest.mark.parametrize("values", [{}, EVERYTHING, BALANCED, SMALLEST, EXTRAS])
def test_it_passes_lint_and_strict_validation(values):
    lint = helm("lint", "--strict", values=values)
    assert lint.returncode == 0, lint.stdout
    for manifest in render(values).values():
        # The Prometheus Operator's kinds have no schema here.
        if not manifest["apiVersion"].startswith("monitoring.coreos.com/"):
            kubernetes_validate.validate(manifest, KUBERNETES, strict=True)


@pytest.mark.parametrize(
    ("values", "words"),
    [
        ({"replica": 5}, "'replica' not allowed"),
        ({"controllers": 2}, "controllers"),
        ({"replicas": 2}, "controllers (3) exceeds replicas (2); set controllers=1"),
        ({"sasl": {"secretName": "users"}}, "requires tls.secretName"),
        ({"external": {"enabled": True}}, "anyone"),
        ({"external": {"enabled": True, "insecure": True}}, "external.host"),
        ({"config": {"log.dirs": "/tmp"}}, "may not set log.dirs"),
        ({**EVERYTHING, "config": {"super.users": "User:me"}}, "sasl.superUsers"),
        ({"config": {"log.retention.bytes": 2**63 - 1}}, "put it in quotes"),
        ({"clusterDomain": None}, "clusterDomain"),
        ({"storage": {"size": "100GB"}}, "storage/size"),
        ({"fullnameOverride": "1kafka"}, "cannot name a Service"),
        ({**EVERYTHING, "external": {"enabled": True, "type": "NodePort", "firstNodePort": 65534}}, "firstNodePort"),
    ],
)
def test_wrong_values_are_named(values, words):
    done = helm("template", values=values)
    assert done.returncode != 0 and words in done.stderr, done.stderr


def test_extra_values_reach_the_pods():
    template = render(EXTRAS)["StatefulSet", "kafka"]["spec"]["template"]
    pod, [container] = template["spec"], template["spec"]["containers"]
    assert template["metadata"]["labels"]["team"] == "data"
    assert (pod["serviceAccountName"], pod["priorityClassName"]) == ("account", "high")
    added = [container["env"][-1:], pod["volumes"][-1:], container["volumeMounts"][-1:]]
    assert added == [EXTRAS[key] for key in ("extraEnv", "extraVolumes", "extraVolumeMounts")]


def test_values_of_config_stay_text():
    config = {"a": " b\\c\r\nd=e", "big": 2**53 - 1, "negative": -1}
    lines = render({"config": config})["ConfigMap", NAME]["data"]["server.properties"].splitlines()
    assert lines[-3:] == [r"a=\ b\\c\r\nd=e", f"big={2**53 - 1}", "negative=-1"]


def test_only_a_changed_configuration_restarts_the_pods():
    def template(values):
        return render(values)["StatefulSet", NAME]["spec"]["template"]

    assert template({}) == template({"replicas": 5}) != template({"config": {"num.partitions": 2}})


def test_the_alerts_are_valid_and_use_released_metrics(tmp_path):
    objects = render(EVERYTHING)
    rules = objects["PrometheusRule", NAME]["spec"]
    (tmp_path / "rules.yaml").write_text(yaml.safe_dump(rules))
    run("promtool", "check", "rules", tmp_path / "rules.yaml")
    released = {"up", *(ROOT / "tests/released/metrics.txt").read_text().split()}
    assert {re.search(r"(\w+)\{", rule["expr"])[1] for rule in rules["groups"][0]["rules"]} <= released
    wanted = objects["ServiceMonitor", NAME]["spec"]["selector"]["matchLabels"].items()
    services = [it["metadata"] for (kind, _), it in objects.items() if kind == "Service"]
    assert [it["name"] for it in services if wanted <= it["labels"].items()] == [f"{NAME}-nodes"]
    dashboard = objects["ConfigMap", f"{NAME}-dashboard"]["data"]["gracchus.json"]
    assert dashboard == (ROOT / "deploy/grafana/gracchus.json").read_text()


def certificate(directory):
    request = ["openssl", "req", "-x509", "-noenc", "-newkey", "rsa:2048", "-days", 1]
    run(*request, "-subj", "/CN=authority", "-keyout", "ca.key", "-out", "ca.crt", cwd=directory)
    names = f"subjectAltName=DNS:*.{NAME}-nodes.{DOMAIN},DNS:{NAME}.{DOMAIN},IP:{DOCKER_HOST}"
    request += ["-CA", "ca.crt", "-CAkey", "ca.key", "-addext", names, "-addext", "basicConstraints=CA:false"]
    # cert-manager writes PKCS#1 by default.
    run(*request, "-subj", "/CN=nodes", "-keyout", "pkcs8.key", "-out", "tls.crt", cwd=directory)
    run("openssl", "rsa", "-traditional", "-in", "pkcs8.key", "-out", "tls.key", cwd=directory)
    return {name: (directory / name).read_text() for name in ("ca.crt", "tls.crt", "tls.key")}


def ask(kubelet, *command):
    """Runs a command in the last pod, as by `kubectl exec`."""
    done = kubelet.nodes[max(kubelet.nodes)].attempt("gracchus", *command, "--output", "json")
    return json.loads(done.stdout) if done.returncode == 0 else None


def voters(kubelet):
    replicas = (ask(kubelet, "quorum", "describe") or {}).get("replicas", [])
    return {it["node"]: it["directory"] for it in replicas if it["role"] != "observer"}


def wait_until_ready(kubelet):
    wait_until(lambda: all(kubelet.get(node, kubelet.container()["readinessProbe"]) for node in kubelet.nodes))
    wait_until(lambda: set(voters(kubelet)) == {0, 1, 2} and ask(kubelet, "cluster", "health"))


def install(image, network, values, nodes=3):
    secrets = {"certificate": certificate(network.directory), "users": dict(USERS)}
    kubelet = Kubelet(image, network, values, secrets)
    for ordinal in range(nodes):
        kubelet.start_node(ordinal)
    wait_until_ready(kubelet)
    return kubelet


def login(network, user, password):
    options = {
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": network.directory / "ca.crt",
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": user,
        "sasl.password": password.strip(),
    }
    return [f"-X{key}={value}" for key, value in options.items()]


def test_a_secured_cluster_serves_its_users_through_a_rolling_restart(image, network):
    kubelet = install(image, network, EVERYTHING)
    assert kubelet.run_hook("add-users")[0] == 0
    inside, outside, admin = f"{NAME}.{DOMAIN}:9092", f"{DOCKER_HOST}:30092", login(network, "admin", USERS["admin"])
    assert_serves(inside, *admin, runner=network.run)
    assert [it["rack"] for it in ask(kubelet, "broker", "list")["brokers"]] == ["zone-0", "zone-1", "zone-2"]
    [scraped] = kubelet.objects["ServiceMonitor", NAME]["spec"]["endpoints"]
    assert scraped["path"] == "/metrics" and kubelet.get(0, {"httpGet": scraped})

    pre_stop = kubelet.container()["lifecycle"]["preStop"]
    assert pre_stop["httpGet"]["path"].startswith("/can-restart?wait=600&")
    for ordinal in (2, 1, 0):
        assert kubelet.get(ordinal, pre_stop)
        assert kubelet.nodes[ordinal].stop() == 0
        # Unlike a Service, the stand-in's bootstrap name also leads to stopped pods.
        running = f"{NAME}-{(ordinal + 1) % 3}.{NAME}-nodes.{DOMAIN}:9092"
        produce(running, ordinal, *admin, "-Xenable.idempotence=true", runner=network.run)
        kubelet.start_node(ordinal)
        wait_until_ready(kubelet)
        assert kubelet.get(ordinal, kubelet.container()["livenessProbe"])
    assert consume(outside, *admin, runner=network.run) == ["hello", "2", "1", "0"]
    assert kubelet.run_hook("test")[0] == 0

    kubelet.secrets["users"]["reader"] = "rotated"
    assert kubelet.run_hook("add-users")[0] == 0
    for password, words in (("r", "authentication"), ("rotated", "authorization")):
        read = ["kcat", "-b", outside, *login(network, "reader", password), "-C", "-t", "greetings", "-e"]
        assert words in network.attempt(*read).stderr.lower()


def test_node_0_rejoins_after_losing_its_volume_while_all_pods_restart(image, network):
    kubelet, bootstrap = install(image, network, {}), f"{NAME}.{DOMAIN}:9092"
    assert_serves(bootstrap, runner=network.run)
    before = voters(kubelet)
    for node in kubelet.nodes.values():
        node.stop("KILL")
    kubelet.lose_claims(0)
    kubelet.start_node(0).wait_for("waiting for nodes: 1 2")
    for ordinal in (1, 2):
        kubelet.start_node(ordinal)
    wait_until(lambda: voters(kubelet).get(0, before[0]) != before[0])
    wait_until_ready(kubelet)
    assert consume(bootstrap, runner=network.run) == ["hello"]


def test_a_broker_with_replicas_or_a_voter_is_not_scaled_away(image, network):
    # The fourth pod is one of `kubectl scale`, which the ConfigMap does not know.
    kubelet = install(image, network, {}, nodes=4)
    first = kubelet.nodes[0]
    first.exec("gracchus", "topic", "create", "orders", "--partitions", 4)
    assert kubelet.run_hook("check-scale-down", render({"replicas": 4}))[0] == 0
    smaller, one_voter = render({"replicas": 3}), render({"replicas": 4, "controllers": 1})
    code, log = kubelet.run_hook("check-scale-down", smaller)
    assert code != 0 and "gracchus broker drain 3" in log
    code, log = kubelet.run_hook("check-scale-down", one_voter)
    assert code != 0 and "gracchus quorum remove 2" in log
    first.exec("gracchus", "broker", "drain", 3)
    for voter in (2, 1):
        first.exec("gracchus", "quorum", "remove", voter)
    assert [kubelet.run_hook("check-scale-down", it)[0] for it in (smaller, one_voter)] == [0, 0]


def test_a_single_node_serves_and_starts_without_a_failed_disk(image, network):
    kubelet = Kubelet(image, network, {"replicas": 1, "controllers": 1, "storage": {"logDirs": 2}}, {})
    kubelet.start_node(0).wait_for()
    assert_serves(f"{NAME}.{DOMAIN}:9092", runner=network.run)
    assert kubelet.nodes[0].stop() == 0
    (network.directory / f"claim-data-1-{NAME}-0/logs").chmod(0)
    kubelet.start_node(0).wait_for()


def test_a_connect_worker_joins_the_secured_cluster(image, network, tmp_path):
    """This machine's Java and Kafka's jars stand in for the image apache/kafka."""
    run(ROOT / "testing/conformance/peers/kafka", "dist", tmp_path / "kafka", timeout=1800)
    java = Path(shutil.which("java")).resolve()
    launcher = tmp_path / "kafka/bin/connect-distributed.sh"
    main = "org.apache.kafka.connect.cli.ConnectDistributed"
    launcher.write_text(f"#!/bin/bash\nexec {java} -XX:TieredStopAtLevel=1 -cp '/opt/kafka/libs/*' {main} \"$@\"\n")
    shared = ["/usr/lib", "/lib", "/lib64", (tmp_path / "kafka/libs").resolve(), *Path("/etc").glob("java-*")]
    mounts = {"/opt/kafka:ro": tmp_path / "kafka", **{f"{it}:ro": it for it in shared if Path(it).exists()}}

    kubelet = install(image, network, EVERYTHING)
    assert kubelet.run_hook("add-users")[0] == 0
    spec = kubelet.objects["Deployment", f"{NAME}-connect"]["spec"]["template"]["spec"]
    worker = kubelet.start_pod("connect", spec, extra_mounts=mounts)
    health = ["curl", "--noproxy", "*", "http://connect:8083/health"]
    wait_until(lambda: '"healthy"' in network.attempt(*health).stdout, worker.log, pause=1)
