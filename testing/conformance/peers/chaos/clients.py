"""What load.py and read.py share: the client library, and how partitions of several topics are numbered."""
import os, sys

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "suites", "lib"))
import suite

suite.in_venv("confluent-python", "confluent-kafka==2.16.2")

GROUP = "chaos"


def client(bootstrap):
    return {
        "bootstrap.servers": bootstrap, "reconnect.backoff.ms": 20, "reconnect.backoff.max.ms": 200,
        "topic.metadata.refresh.interval.ms": 1000, "topic.metadata.refresh.fast.interval.ms": 100,
        "socket.connection.setup.timeout.ms": 2000, "log_level": 3,
    }


def keys(topics):
    """NAME:PARTITIONS.. as a list of (topic, partition), whose places are the keys of a history."""
    named = (topic.split(":") for topic in topics)
    return [(name, p) for name, partitions in named for p in range(int(partitions))]
