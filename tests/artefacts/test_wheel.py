"""The wheel `gracchus-server`."""

import os
import sys
import zipfile
from pathlib import Path

import pytest
from support import ARCHS, HOST, artefact, assert_serves, attempt, node, run, version

USER_TESTS = """
import json, os, subprocess, time, urllib.request
import gracchus_server, pytest

def kcat(broker, *arguments, **options):
    command = ["kcat", "-b", broker.bootstrap_servers, *arguments]
    return subprocess.run(command, check=True, capture_output=True, text=True, **options).stdout

@pytest.fixture
def kafka_broker_config():
    return {"num.partitions": 3, "auto.create.topics.enable": True}

@pytest.mark.parametrize("value", ["one", "two"])
def test_each_test_has_its_own_broker(kafka_broker, value):
    kcat(kafka_broker, "-P", "-t", "t", input=value)
    assert kcat(kafka_broker, "-C", "-t", "t", "-e", "-q") == value + "\\n"
    assert "with 3 partitions" in kcat(kafka_broker, "-L", "-t", "t")
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    assert json.load(direct.open(kafka_broker.schema_registry_url + "/subjects")) == []
    schema, headers = json.dumps({"schema": '"string"'}).encode(), {"Content-Type": "application/json"}
    direct.open(urllib.request.Request(kafka_broker.schema_registry_url + "/subjects/s/versions", schema, headers))

def test_a_seed_is_there_at_once(tmp_path):
    (tmp_path / "a seed").write_text('{"topic": "t", "value": "seeded"}')
    with gracchus_server.Broker(seed=tmp_path / "a seed") as broker:
        assert kcat(broker, "-C", "-t", "t", "-e", "-q") == "seeded\\n"

def test_a_wrong_value_is_named():
    with pytest.raises(gracchus_server.StartError, match="num.partitions"):
        gracchus_server.Broker({"num.partitions": "many"})
    with pytest.warns(UserWarning, match="num.partition "):
        gracchus_server.Broker({"num.partition": 3, "log.cleanup.policy": ["compact", "delete"]}).close()

def test_start_times():
    for _ in range(5):
        start = time.monotonic()
        with gracchus_server.Broker():
            print(time.monotonic() - start, file=open("times", "a"))
"""


def wheel(arch):
    return artefact(f"gracchus_server-*_{arch}.whl")


@pytest.mark.parametrize("arch", ARCHS)
def test_a_wheel_is_valid_and_has_the_binary_of_its_architecture(arch, tmp_path):
    run("twine", "check", "--strict", wheel(arch))
    with zipfile.ZipFile(wheel(arch)) as archive:
        script = archive.getinfo(f"gracchus_server-{version()}.data/scripts/gracchus")
        binary = Path(archive.extract(script, tmp_path))
    binary.chmod(script.external_attr >> 16)
    with node(arch, binary) as bootstrap:
        assert_serves(bootstrap)


@pytest.mark.parametrize("command", ["gracchus", "gracchus-server"])
def test_uvx_runs_it(command, tmp_path):
    uvx = ["uvx", "--offline", "--cache-dir", tmp_path / "cache", "--from", wheel(HOST), command]
    assert run(*uvx, "--version", cwd=tmp_path) == f"gracchus {version()}\n"
    assert attempt(*uvx, "no-such-command", cwd=tmp_path).returncode == 2


def test_pytest_finds_the_fixture(tmp_path, report):
    run(sys.executable, "-m", "venv", tmp_path / "venv")
    run(tmp_path / "venv/bin/pip", "install", wheel(HOST), f"pytest=={pytest.__version__}")
    (tmp_path / "test_user.py").write_text(USER_TESTS)
    (tmp_path / "tmp").mkdir()
    # The application's own variable must not reach the broker.
    env = {**os.environ, "TMPDIR": str(tmp_path / "tmp"), "KAFKA_LOG_DIRS": "/dev/null"}
    assert "5 passed" in run(tmp_path / "venv/bin/pytest", cwd=tmp_path, env=env)
    assert not list(tmp_path.glob("tmp/gracchus-*"))
    assert attempt("pgrep", "-f", tmp_path / "venv/bin/gracchus").stdout == ""
    report("pytest fixture, ready after", list(map(float, (tmp_path / "times").read_text().split())), "s")
