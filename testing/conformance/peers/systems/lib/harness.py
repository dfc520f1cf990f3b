"""What the jobs share: installation, processes, clients, checks, and `main`, which runs a job on a fresh cluster.

A job runs in a virtual environment of its own, so confluent_kafka can be imported only inside functions.
docs/contributing/tests.md lists the environment variables."""
from __future__ import annotations

import collections
import ctypes
import glob
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from collections.abc import Callable, Iterable
from concurrent.futures import Future
from typing import TYPE_CHECKING, Any, NoReturn, TypeVar

from .cluster import USER, Gracchus, Kafka, properties

if TYPE_CHECKING:
    from confluent_kafka import Message
    from confluent_kafka.admin import AdminClient

T = TypeVar("T")
NAME, START = os.path.basename(sys.argv[0]), time.time()
RUN = f"{NAME}-{os.urandom(3).hex()}"
HOME = os.path.join(os.environ.get("PEERS_HOME") or os.path.expanduser("~/.cache/gracchus-peers"), NAME)
VENV, WORK = os.path.join(HOME, "venv"), os.path.join(tempfile.gettempdir(), RUN)
JAVA = ["java", "-Xmx768m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Djava.net.preferIPv4Stack=true"]
FIRST_PORT = int(os.environ.get("FIRST_PORT", 21500))
PORTS = iter(range(FIRST_PORT + 100, FIRST_PORT + 200))
CLUSTER = Gracchus(f"{WORK}/gracchus", FIRST_PORT, 1 if "--one-node" in sys.argv else 3, secured="--secured" in sys.argv, tls="--tls" in sys.argv)
KAFKA = Kafka(f"{WORK}/kafka", FIRST_PORT + 50, 1)  # A job that needs it starts it.
BOOTSTRAP, REGISTRY = CLUSTER.bootstrap, CLUSTER.registries[0]
CHILDREN: list[Process] = []
ADMINS: dict[str, AdminClient] = {}


class Process(subprocess.Popen):
    name: str
    ends_by = signal.SIGKILL

    def output(self) -> str:
        with open(f"{WORK}/{self.name}.log", errors="replace") as log:
            return log.read()


def sh(*argv: str, **kw: Any) -> str:
    done = subprocess.run(argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **kw)
    if done.returncode:
        print(done.stdout[-3000:], file=sys.stderr)
        raise RuntimeError(f"{os.path.basename(argv[0])} exited with {done.returncode}")
    return done.stdout


def once(step: str, what: object, action: Callable[[], object]) -> None:
    """Runs an installation step unless it has been run for the same `what`."""
    mark = os.path.join(HOME, step + ".done")
    if not os.path.exists(mark) or open(mark).read() != repr(what):
        os.makedirs(HOME, exist_ok=True)
        action()
        write(mark, repr(what))


def write(path: str, text: str) -> str:
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w") as f:
        f.write(text)
    return path


def maven(step: str, artifacts: list[str], parent: str | None = None) -> str:
    """Copies GROUP:NAME[:VERSION] with their dependencies into a directory, and returns its class path."""
    def xml(a: str) -> str:
        return "".join(f"<{t}>{v}</{t}>" for t, v in zip(("groupId", "artifactId", "version"), a.split(":"), strict=False))
    def fetch() -> None:
        shutil.rmtree(f"{HOME}/{step}", ignore_errors=True)
        pom = write(f"{HOME}/{step}.xml", "<project><modelVersion>4.0.0</modelVersion>" + (f"<parent>{xml(parent)}</parent>" if parent else "")
                    + xml("peers:job:1") + "<packaging>pom</packaging><dependencies>"
                    + "".join(f"<dependency>{xml(a)}</dependency>" for a in artifacts) + "</dependencies></project>")
        sh("mvn", "-q", "-B", "-f", pom, "dependency:copy-dependencies", "-DincludeScope=runtime", f"-DoutputDirectory={HOME}/{step}")
    once(step, (artifacts, parent), fetch)
    return f"{HOME}/{step}/*"


def debian(*packages: str) -> str:
    """Unpacks Debian packages, and what this system lacks for them, into a directory. Installs and starts nothing."""
    root = f"{HOME}/root"
    def fetch() -> None:
        plan = sh("apt-get", "-s", "install", "--no-install-recommends", *packages)
        os.makedirs(f"{HOME}/debs", exist_ok=True)
        sh("apt-get", "download", *{*packages, *(line.split()[1] for line in plan.splitlines() if line.startswith("Inst "))}, cwd=f"{HOME}/debs")
        for deb in glob.glob(f"{HOME}/debs/*.deb"):
            sh("dpkg", "-x", deb, root)
    once("debian", packages, fetch)
    os.environ["LD_LIBRARY_PATH"] = ":".join(glob.glob(f"{root}/usr/lib/*-linux-gnu") + glob.glob(f"{root}/lib/*-linux-gnu"))
    return root


def javac(name: str, source: str, classpath: str) -> str:
    out = tempfile.mkdtemp(dir=WORK)
    sh("javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-parameters", "-nowarn", "-cp", classpath, "-d", out, write(f"{out}/{name}.java", source))
    return f"{out}:{classpath}"


def say(text: str) -> None:
    print(f"[{time.time() - START:5.0f} s] {text}", flush=True)


def check(ok: object, complaint: str) -> None:
    if not ok:
        raise AssertionError(complaint)


def compare(what: str, got: Iterable[Any], want: Iterable[Any], duplicates: bool = False) -> int:
    """Nothing is missing, nothing is foreign, and unless allowed nothing came twice. Returns the number of duplicates."""
    got, want = collections.Counter(got), set(want)
    missing, foreign, twice = want - set(got), set(got) - want, sum(got.values()) - len(got)
    check(not missing and not foreign and (duplicates or not twice),
          f"{what}: {len(missing)} missing {sorted(missing)[:3]}, {len(foreign)} unexpected {sorted(foreign)[:3]}, {twice} duplicates")
    say(f"{what}: all {len(want)}, {twice} duplicates")
    return twice


def until(what: str, probe: Callable[[], T], seconds: float = 180, alive: Iterable[Process] = ()) -> T:
    end, last = time.time() + seconds, ""
    while time.time() < end:
        try:
            if value := probe():
                return value
        except (OSError, KeyError, IndexError) as e:
            last = f" ({e!r})"
        for p in alive:
            check(p.poll() is None, f"{p.name} exited with {p.returncode} while waiting for {what}")
        time.sleep(0.3)
    raise TimeoutError(f"waited {seconds} s for {what}{last}")


def port() -> int:
    for candidate in PORTS:
        with socket.socket() as s:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                s.bind(("127.0.0.1", candidate))
                return candidate
            except OSError:
                pass
    raise RuntimeError("no free port")


def spawn(name: str, argv: list[Any], env: dict[str, str] | None = None, **kw: Any) -> Process:
    """The process finds its TLS settings in $LIBRDKAFKA_TLS, as JSON, and for Java in the file login.properties."""
    tls = {"LIBRDKAFKA_TLS": json.dumps(CLUSTER.librdkafka_tls())}
    p = Process([str(a) for a in argv], stdin=subprocess.DEVNULL, stdout=open(f"{WORK}/{name}.log", "a"), stderr=subprocess.STDOUT,
                env={**os.environ, **tls, **(env or {})}, cwd=WORK, start_new_session=True, **kw)
    p.name = name
    CHILDREN.append(p)
    return p


def stop(p: Process, how: int = signal.SIGKILL) -> None:
    if p.poll() is None:
        os.killpg(p.pid, how)
        try:
            p.wait(60)
        except subprocess.TimeoutExpired:
            stop(p)


def finish(p: Process, seconds: float = 300) -> str:
    check(p.wait(seconds) == 0, f"{p.name} exited with {p.returncode}")
    return p.output()


def http(url: str, body: object = None, method: str | None = None) -> Any:
    request = urllib.request.Request(url, None if body is None else json.dumps(body).encode(), {"Content-Type": "application/json"}, method=method)
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=90) as answer:
        return json.loads(answer.read() or "null")


def client(bootstrap: str = BOOTSTRAP, **more: object) -> dict[str, Any]:
    return {"bootstrap.servers": bootstrap, "log_level": 0, "broker.address.family": "v4", **(CLUSTER.admin_login() if bootstrap == BOOTSTRAP else {}),
            **{k.replace("_", "."): v for k, v in more.items()}}


def admin(bootstrap: str = BOOTSTRAP) -> AdminClient:
    from confluent_kafka.admin import AdminClient
    return ADMINS.get(bootstrap) or ADMINS.setdefault(bootstrap, AdminClient(client(bootstrap)))


def replicas(bootstrap: str = BOOTSTRAP) -> int:
    return min(3, len(bootstrap.split(",")))


def topic(suffix: str, partitions: int = 3, config: dict[str, str] | None = None, bootstrap: str = BOOTSTRAP) -> str:
    from confluent_kafka.admin import NewTopic
    name = f"{RUN}-{suffix}"
    admin(bootstrap).create_topics([NewTopic(name, partitions, replicas(bootstrap), config=config or {})])[name].result(60)
    return name


def produce(name: str, records: Iterable[Any], seconds: float = 0, bootstrap: str = BOOTSTRAP) -> None:
    """Writes (key, value) or dictionaries of arguments, evenly over `seconds`."""
    from confluent_kafka import Producer
    producer, errors, records, start = Producer(client(bootstrap, enable_idempotence=True)), [], list(records), time.time()
    for i, r in enumerate(records):
        producer.produce(name, **(r if isinstance(r, dict) else {"key": r[0], "value": r[1]}), on_delivery=lambda e, _: e and errors.append(e))
        if i % 20 == 0:
            producer.poll(0)
            time.sleep(max(0, start + seconds * i / len(records) - time.time()))
    check(producer.flush(120) == 0 and not errors, f"the input was not written: {errors[:1]}")


def background(action: Callable[..., T], *args: object) -> Future[T]:
    future: Future[T] = Future()
    def run() -> None:
        try:
            future.set_result(action(*args))
        except Exception as e:
            future.set_exception(e)
    threading.Thread(target=run, daemon=True).start()
    return future


class Tail:
    """Reads a topic from its start, outside any group."""

    def __init__(self, name: str, bootstrap: str = BOOTSTRAP, isolation: str = "read_committed") -> None:
        from confluent_kafka import Consumer, TopicPartition
        self.consumer = Consumer(client(bootstrap, group_id=RUN + "-check", enable_auto_commit=False, isolation_level=isolation, auto_offset_reset="earliest"))
        partitions = until(f"topic {name}", lambda: admin(bootstrap).list_topics(timeout=60).topics[name].partitions)
        self.consumer.assign([TopicPartition(name, p, 0) for p in partitions])
        self.records: list[Message] = []

    def poll(self, seconds: float = 0.1) -> list[Message]:
        while batch := [m for m in self.consumer.consume(5000, seconds) if not m.error()]:
            self.records += batch
            if seconds < 1 and len(batch) < 5000:
                break
        return self.records

    def caught_up(self) -> Tail:
        """Reads to the current end offsets. Silence does not show the end: the consumer may be waiting to reconnect."""
        from confluent_kafka import KafkaException
        def has_no_lag() -> bool:
            self.poll()
            positions = self.consumer.position(self.consumer.assignment())
            try:
                return all(max(p.offset, 0) >= self.consumer.get_watermark_offsets(p, 10)[1] for p in positions)
            except KafkaException:  # The leader is down.
                return False
        until("the end of the log", has_no_lag)
        return self

    def values(self, seconds: float = 0.1) -> list[str]:
        return [m.value().decode() for m in self.poll(seconds) if m.value() is not None]


def coordinator(key: str, transactional: bool = False) -> int:
    """The id of the broker that coordinates a group or a transactional id: the leader of its partition."""
    name, code = "__transaction_state" if transactional else "__consumer_offsets", 0
    for letter in key:  # Java's String.hashCode.
        code = ctypes.c_int32(31 * code + ord(letter)).value
    def leader() -> int:
        partitions = admin().list_topics(timeout=60).topics[name].partitions
        return max(partitions[abs(code) % len(partitions)].leader, 0)
    return until(f"the coordinator of {key}", leader, 60)


def committed(group: str, name: str, partitions: int = 3, bootstrap: str = BOOTSTRAP) -> list[int]:
    from confluent_kafka import Consumer, TopicPartition
    consumer = Consumer(client(bootstrap, group_id=group, enable_auto_commit=False, isolation_level="read_uncommitted"))
    try:
        return [max(p.offset, 0) for p in consumer.committed([TopicPartition(name, p) for p in range(partitions)], 60)]
    finally:
        consumer.close()


def kill_broker(broker: int) -> None:
    CLUSTER.kill(broker)
    say(f"killed broker {broker}")


def check_access_is_enforced() -> None:
    """The control of a secured run: with all the ACLs of its job, the user is denied anything else."""
    from confluent_kafka import Consumer, KafkaException, Producer
    other, login, errors = topic("other"), client(sasl_username=USER, sasl_password=CLUSTER.password), []
    def denied(resource: str, action: Callable[[], object]) -> None:
        try:
            action()
            result = "no error"
        except KafkaException as e:
            result = e.args[0].name()
        check(result == f"{resource}_AUTHORIZATION_FAILED", f"{USER} got {result} for a {resource} without an ACL")
    def send() -> None:
        producer = Producer(login)
        producer.produce(other, "x", on_delivery=lambda e, _: e and errors.append(e))
        producer.flush(60)
        if errors:
            raise KafkaException(errors.pop())
    def join() -> None:
        consumer = Consumer({**login, "group.id": other})
        if (message := consumer.poll(60)) is not None:  # Only a poll reports that FindCoordinator was denied.
            raise KafkaException(message.error())
    denied("TOPIC", send)
    denied("GROUP", join)
    denied("TRANSACTIONAL_ID", lambda: Producer({**login, "transactional.id": other}).init_transactions(60))
    wrong = Producer({**login, "sasl.password": "wrong", "error_cb": errors.append})
    until("the refusal of a wrong password", lambda: wrong.poll(0.1) and any(e.name() == "_AUTHENTICATION" for e in errors), 60)
    say(f"{USER} is denied another topic, group and transactional id, and a wrong password is refused")


def run_job(job: Callable[[T], str], installed: T) -> str:
    check("GRACCHUS" in os.environ, "set GRACCHUS to the binary to test")
    os.mkdir(WORK, 0o700)
    CLUSTER.start()
    write(f"{WORK}/login.properties", properties({**CLUSTER.java_login()}))
    result = job(installed)
    check(CLUSTER.restarts, "the job killed no broker")
    CLUSTER.wait_until_healthy()
    if CLUSTER.secured:
        check_access_is_enforced()
        result += "; access without an ACL denied"
    return f"{result} (brokers killed: {len(CLUSTER.restarts)})"


def main(pip: list[str], install: Callable[[], T], job: Callable[[T], str], python: str = sys.executable) -> NoReturn:
    """Installs and runs a job. The last line of output is its row in the ledger."""
    if [flag for flag in sys.argv[1:] if flag != "--one-node"] not in ([], ["--tls"], ["--secured"], ["--install"]):
        sys.exit(f"{sys.modules['__main__'].__doc__}\nUsage: GRACCHUS=BINARY {NAME} [--one-node] [--tls | --secured | --install]")
    passed = False
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        if os.path.realpath(sys.prefix) != os.path.realpath(VENV):
            version = sh(python, "-VV")
            once("venv", version, lambda: sh(python, "-m", "venv", "--clear", "--without-pip", VENV))
            once("pip", (version, pip), lambda: sh(sys.executable, "-m", "pip", "--python", VENV, "install", "-q", "--no-compile", "--disable-pip-version-check", *pip))
            os.execv(f"{VENV}/bin/python", [f"{VENV}/bin/python", *sys.argv])
        installed = install()
        result = "installed" if "--install" in sys.argv else run_job(job, installed)
        passed = True
    except BaseException as e:
        result = f"{type(e).__name__}: {e}"
        if not isinstance(e, (AssertionError, TimeoutError)):
            sys.excepthook(*sys.exc_info())
    for p in reversed(CHILDREN):
        stop(p, p.ends_by)
    CLUSTER.stop()
    KAFKA.stop()
    if passed and not os.environ.get("KEEP"):
        shutil.rmtree(WORK, ignore_errors=True)
    elif os.path.exists(WORK):
        print(f"logs are in {WORK}")
    print(" ".join(result.split()), flush=True)
    os._exit(0 if passed else 1)  # Open clients would wait for the brokers.
