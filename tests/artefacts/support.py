"""Where the artefacts are, and how the tests run programs. `cargo xtask release --verify` sets the variables."""

import os
import platform
import re
import subprocess
import time
from contextlib import contextmanager
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
ARTEFACTS = Path(os.environ["GRACCHUS_ARTEFACTS"])
ARCHS = os.environ["GRACCHUS_ARCHS"].split()
HOST = platform.machine()
PLATFORMS = {"x86_64": "amd64", "aarch64": "arm64"}
TIMEOUT = 120


def artefact(pattern):
    [path] = ARTEFACTS.glob(pattern)
    return path


def version():
    return artefact("*-notices.txt").name.split("-")[1]


def emulator(arch):
    return [] if arch == HOST else [f"qemu-{arch}-static"]


def attempt(*command, timeout=TIMEOUT, **options):
    return subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=timeout, **options)


def run(*command, **options):
    done = attempt(*command, **options)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


def wait_until(condition, describe=str, pause=0.2):
    """The first true value of `condition`. `describe` explains a timeout."""
    deadline = time.monotonic() + TIMEOUT
    while not (value := condition()):
        assert time.monotonic() < deadline, describe()
        time.sleep(pause)
    return value


def produce(bootstrap, value, *options, runner=run):
    runner("kcat", "-b", bootstrap, *options, "-P", "-t", "greetings", "-p", 0, input=f"{value}\n")


def consume(bootstrap, *options, runner=run):
    return runner("kcat", "-b", bootstrap, *options, "-C", "-t", "greetings", "-e", "-q").splitlines()


def assert_serves(bootstrap, *options, runner=run):
    produce(bootstrap, "hello", *options, runner=runner)
    assert consume(bootstrap, *options, runner=runner) == ["hello"]


@contextmanager
def node(arch, binary):
    """Runs `gracchus dev` beside the binary, and yields its address."""
    log = binary.with_name("log")
    with log.open("w") as output:
        command = [*emulator(arch), binary, "dev", "--port=0", "--no-console"]
        process = subprocess.Popen(command, cwd=binary.parent, stdout=output, stderr=output)
    try:
        yield wait_until(lambda: re.search(r"serving (\S+);", log.read_text()), log.read_text)[1]
    finally:
        process.terminate()
    assert process.wait(TIMEOUT) == 0
