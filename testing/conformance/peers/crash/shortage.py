#!/usr/bin/env python3
"""What a broker has to do while it lacks something: shortage.py BOOTSTRAP DATA_DIR PREFIX BROKER_PID

Makes and fills topics whose names begin with PREFIX, and says `started`. Then each line of its standard input names one of
the STEPS, and is answered with `done` or with what was wrong. All goes over one connection that was made beforehand, and
without a client library, which would hide the errors.
"""
import contextlib, glob, os, socket, sys, time

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.realpath(__file__)), ".."))
import raw

(HOST, PORT), (DATA, PREFIX, PID) = sys.argv[1].split(":"), sys.argv[2:]
WRITTEN, DELETED, TRIMMED, EXPIRED = TOPICS = [f"{PREFIX}-{name}" for name in ("written", "deleted", "trimmed", "expired")]
UNKNOWN_TOPIC, KAFKA_STORAGE_ERROR, PATIENCE = 3, 56, 60
connection = raw.Connection(HOST, int(PORT), timeout=2 * PATIENCE)
acknowledged, crowd = {topic: [] for topic in TOPICS}, []


class Wrong(Exception):
    pass


def until(what, ask, wanted=0):
    deadline = time.time() + PATIENCE
    while (found := ask()) != wanted:
        if time.time() > deadline:
            raise Wrong(f"{what}: {found} instead of {wanted} for {PATIENCE} s")
        time.sleep(0.1)


def produce(topic):
    time.sleep(0.003)  # longer than segment.ms: each record needs files of its own
    value = b"%d" % time.time_ns()
    data = [{"name": topic, "partition_data": [{"records": raw.batch([(None, value)])}]}]
    answer = connection.call("Produce", 9, {"acks": -1, "timeout_ms": PATIENCE * 1000, "topic_data": data})
    answer = answer["responses"][0]["partition_responses"][0]
    if answer["error_code"] == 0:
        acknowledged[topic].append((answer["base_offset"], value))
    return answer


def fetch(topic, offset):
    topics = [{"topic": topic, "partitions": [{"fetch_offset": offset, "partition_max_bytes": 1 << 20}]}]
    return connection.call("Fetch", 11, {"topics": topics})["responses"][0]["partitions"][0]


def read(topic, wanted):
    """From the first of these on the topic has them and no others: what was refused is not there."""
    found, offset = [], wanted[0][0]
    while (answer := fetch(topic, offset))["records"]:
        found += [(record[0], record[3]) for record in raw.records(answer["records"])[0]]
        offset = found[-1][0] + 1
    if found != wanted:
        raise Wrong(f"{topic} has {found} instead of {wanted}; error code {answer['error_code']}")


def is_open(topic: str, base_offset: int) -> bool:
    for link in glob.glob(f"/proc/{PID}/fd/*"):
        with contextlib.suppress(FileNotFoundError):
            if os.readlink(link).endswith(f"/{topic}-0/{base_offset:020}.log"):
                return True
    return False


def read_if_open() -> None:
    """A checkpoint closes idle logs. Only then may a read fail, and with a retriable error."""
    offset, value = acknowledged[TRIMMED][-1]
    answer = fetch(TRIMMED, offset)
    if answer["error_code"] == KAFKA_STORAGE_ERROR and not is_open(TRIMMED, offset):
        print(f"{TRIMMED} is closed, and its read was refused", file=sys.stderr)
        return
    found = [(record[0], record[3]) for record in raw.records(answer["records"] or b"")[0]]
    if found != [(offset, value)]:
        raise Wrong(f"{TRIMMED} has {found} at offset {offset}; error code {answer['error_code']}")


def segments(topic):
    return len(glob.glob(f"{DATA}/{topic}-0*/*.log*"))


def refused():
    until("the error code of a write", lambda: produce(WRITTEN)["error_code"], KAFKA_STORAGE_ERROR)
    answer = produce(WRITTEN)
    print("refused with", answer["error_message"], file=sys.stderr)
    if answer["error_code"] and not answer["error_message"]:
        raise Wrong(f"a write is refused without a reason: {answer}")


def delete(topic):
    ask = {"topic_names": [topic], "timeout_ms": 10000}
    until(f"the deletion of {topic}", lambda: connection.call("DeleteTopics", 5, ask)["responses"][0]["error_code"], UNKNOWN_TOPIC)


def remove():
    delete(DELETED)
    trim = {"topics": [{"name": TRIMMED, "partitions": [{"offset": 3}]}], "timeout_ms": 10000}
    until("DeleteRecords", lambda: connection.call("DeleteRecords", 2, trim)["topics"][0]["partitions"][0]["error_code"])
    lower = {"resources": [{"resource_type": 2, "resource_name": EXPIRED, "configs": [{"name": "retention.bytes", "value": "1"}]}]}
    until("less retention", lambda: connection.call("IncrementalAlterConfigs", 1, lower)["responses"][0]["error_code"])


def ask_to_remove():
    """Whatever the answers are, they must come, and leave nothing behind that a later attempt stumbles over."""
    connection.call("DeleteRecords", 2, {"topics": [{"name": TRIMMED, "partitions": [{"offset": 3}]}], "timeout_ms": 1000})
    connection.call("DeleteTopics", 5, {"topic_names": [DELETED], "timeout_ms": 1000})
    fetch(WRITTEN, 0)


def removed():
    for topic, left in (DELETED, 0), (TRIMMED, 2), (EXPIRED, 1):
        until(f"segments of {topic} on the disk", lambda: segments(topic), left)
        if left:
            read(topic, acknowledged[topic][-left:])


def use_up_names():
    """A folder has room for some more names in the blocks that it has."""
    for number in range(500):
        with contextlib.suppress(OSError):
            open(f"{DATA}/name-{number}", "w").close()


def gather():
    for _ in range(600):
        crowd.append(socket.socket())
        crowd[-1].setblocking(False)
        crowd[-1].connect_ex((HOST, int(PORT)))
        time.sleep(0.001)


def disperse():
    while crowd:
        crowd.pop().close()
    for path in glob.glob(f"{DATA}/name-*"):
        os.remove(path)


STEPS = {
    "writes are refused": refused,
    "writes are taken": lambda: until("the error code of a write", lambda: produce(WRITTEN)["error_code"]),
    "all is read": lambda: read(WRITTEN, acknowledged[WRITTEN]),
    "an open log is read": read_if_open,
    "deletions are answered": ask_to_remove,
    "deletions are taken": remove,
    "files are removed": removed,
    "a crowd connects": gather,
    "names are used up": use_up_names,
    "crowd and names go": disperse,
    "topics are deleted": lambda: [delete(topic) for topic in TOPICS],
}

small = [{"name": "segment.ms", "value": "1"}]
connection.call("CreateTopics", 5, {"topics": [{"name": t, "num_partitions": 1, "replication_factor": 1, "configs": small} for t in TOPICS]})
for name in TOPICS * 5:
    until(f"the error code of a write to {name}", lambda: produce(name)["error_code"])
print("started", flush=True)
for line in sys.stdin:
    try:
        STEPS[line.strip()]()
        print("done", flush=True)
    except (Wrong, OSError) as wrong:
        print(wrong, flush=True)
