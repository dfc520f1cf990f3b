"""The images by themselves."""

import gzip
import json
import os
import statistics
import time

import pytest
from containers import Image
from support import ARCHS, PLATFORMS, artefact, assert_serves, consume, emulator, run, version

BYTES_MAX = 30_000_000
IDLE_MEGABYTES_MAX = 50


@pytest.mark.parametrize("arch", ARCHS)
def test_an_image_is_small_and_has_the_programs_of_its_architecture(arch, tmp_path, report):
    image = Image(tmp_path, version(), arch)
    size = sum(layer["size"] for layer in image.manifest["layers"])
    report(f"image for {arch}, compressed", [size / 1e6], "MB")
    assert size < BYTES_MAX
    for program, *arguments in (["gracchus", "--version"], ["bash", "-c", ":"], ["busybox", "true"]):
        run(*emulator(arch), image.rootfs / "usr/bin" / program, *arguments)
    assert (image.rootfs / "etc/ssl/certs/ca-certificates.crt").read_text().count("BEGIN CERTIFICATE") > 100
    archive = tmp_path / "docker.tar"
    archive.write_bytes(gzip.decompress(artefact(f"*-image-{PLATFORMS[arch]}.docker.tar.gz").read_bytes()))
    assert json.loads(run("skopeo", "inspect", f"docker-archive:{archive}"))["Architecture"] == PLATFORMS[arch]


def test_without_variables_it_serves_a_published_port_and_keeps_its_records(image, network):
    mounts = {"/var/lib/kafka/data": network.volume("data", image, "/var/lib/kafka/data")}
    network.publish(9092, "kafka", 9092)
    container = network.start(image, mounts=mounts, env={"KAFKA_HEAP_OPTS": "-Xmx1g", "KAFKA_VERSION": 3}).wait_for()
    assert container.status()["Uid"] == ["1000"] * 4
    assert_serves("localhost:9092", runner=network.run)
    assert container.stop() == 0
    network.start(image, mounts=mounts).wait_for()
    assert consume("localhost:9092", runner=network.run) == ["hello"]


def test_start_time_and_idle_memory(image, network, report):
    seconds, megabytes = [], []
    for _ in range(3):
        container = network.start(image)
        start = time.monotonic()
        container.wait_for()
        seconds.append(time.monotonic() - start)
        time.sleep(3)
        megabytes.append(int(container.status()["VmRSS"][0]) * 1024 / 1e6)
        assert container.stop() == 0
    report("image, ready after", seconds, "s")
    report("image, idle and resident", megabytes, "MB")
    assert statistics.median(megabytes) < IDLE_MEGABYTES_MAX


def writable(directory):
    directory.mkdir()
    os.chown(directory, 1000, 1000)
    return directory


@pytest.mark.parametrize("path", ["/tmp/kraft-combined-logs", "/tmp/kafka-logs"])
def test_a_volume_at_a_default_path_of_apache_kafka_is_never_passed_over(path, image, network, tmp_path):
    network.start(image, mounts={path: writable(tmp_path / "volume")}).wait_for().stop()
    assert (tmp_path / "volume/meta.properties").exists()
    container = network.start(image, mounts={path: network.volume("of-root", image, path)})
    assert container.wait() != 0 and path in container.log()


@pytest.mark.parametrize("path", ["/var/lib/kafka/data", "/tmp/kafka-logs"])
def test_existing_data_is_preferred_to_an_empty_volume(path, image, network, tmp_path):
    mounts = {path: writable(tmp_path / "data")}
    assert network.start(image, mounts=mounts).wait_for().stop() == 0
    network.start(image, mounts={**mounts, "/tmp/kraft-combined-logs": writable(tmp_path / "empty")}).wait_for()
    assert not list((tmp_path / "empty").iterdir())


def test_a_volume_of_another_user_stops_the_start(image, network, tmp_path):
    (tmp_path / "volume").mkdir(mode=0o700)
    container = network.start(image, mounts={"/bitnami/kafka/data": tmp_path / "volume"})
    assert container.wait() != 0 and "/bitnami/kafka/data" in container.log() and "chown" in container.log()


def test_the_documented_variables_publish_the_console_and_the_registry(image, network):
    listeners = {f"KAFKA_{it}_LISTENER": "http://0.0.0.0:8080" for it in ("CONSOLE", "SCHEMA_REGISTRY")}
    network.publish(8080, "kafka", 8080)
    env = {**listeners, "KAFKA_WEB_INSECURE": "true", "KAFKA_WEB_HOSTS": "kafka"}
    network.start(image, env=env).wait_for("schema registry: ")
    get = ["curl", "--noproxy", "*", "--fail", "--location"]
    assert "<html" in network.run(*get, "--header", "Accept: text/html", "http://localhost:8080/")
    assert network.run(*get, "http://kafka:8080/subjects") == "[]"


@pytest.mark.parametrize("directory", ["/mnt/shared/config", "/bitnami/kafka/config"])
def test_a_mounted_file_keeps_its_listeners_and_its_log_directory(directory, image, network, tmp_path):
    (writable(tmp_path / "config") / "server.properties").write_text(
        "advertised.listeners=PLAINTEXT://kafka:9000\nlog.dirs=/logs\n"
    )
    mounts = {path: writable(tmp_path / path.split("/")[-1]) for path in ("/logs", "/tmp/kafka-logs")}
    network.start(image, mounts={**mounts, directory: tmp_path / "config"}).wait_for()
    assert_serves("kafka:9000", runner=network.run)
    assert (tmp_path / "logs/meta.properties").exists()


def test_any_user_of_group_0_can_run_it_on_a_read_only_root(image, network):
    mounts = {"/var/lib/kafka/data": network.volume("data", image, "/var/lib/kafka/data")}
    network.publish(9092, "kafka", 9092)
    network.start(image, mounts=mounts, user={"uid": 54321, "gid": 0}, is_read_only=True).wait_for()
    assert_serves("localhost:9092", runner=network.run)


def test_a_health_check_by_nc_fails_for_a_closed_port(image, network):
    container = network.start(image).wait_for()
    for options in (["-z"], ["-vz"], ["-z", "-w", "2"], ["-zw2"]):
        codes = [container.attempt("nc", *options, "localhost", port).returncode for port in (9092, 1)]
        assert codes == [0, 1], options


def test_the_minimal_image_serves_without_a_shell(network, tmp_path):
    image = Image(tmp_path, f"{version()}-minimal")
    assert [it.name for it in (image.rootfs / "usr/bin").iterdir()] == ["gracchus"]
    network.publish(9092, "kafka", 9092)
    container = network.start(image).wait_for()
    assert_serves("localhost:9092", runner=network.run)
    assert container.stop() == 0
