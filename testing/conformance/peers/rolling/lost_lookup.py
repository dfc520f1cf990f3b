#!/usr/bin/env python3
"""Shows that kafka-python's poll() raises if a broker dies during a coordinator lookup: lost_lookup.py BOOTSTRAP PID

PID is the process of one broker, which is killed. The consumers have the default settings, and choose brokers at random.
"""
import os
import signal
import sys
import threading
import time
import traceback

import client

client.in_venv("kafka-python-client", "kafka-python==3.0.12")
from kafka import KafkaConsumer  # noqa: E402 (only the virtual environment has it)

bootstrap, pid = sys.argv[1], int(sys.argv[2])


def consume(consumer: KafkaConsumer) -> None:
    try:
        while True:
            consumer.poll(1000)
    except Exception as error:
        frames = [frame.name for frame in traceback.extract_tb(error.__traceback__)]
        print(repr(error), "from", [name for name in frames if "coordinator" in name], flush=True)


consumers = [KafkaConsumer(bootstrap_servers=bootstrap, group_id=f"group-{n}") for n in range(60)]
for consumer in consumers:
    consumer.subscribe(["orders"])
    consumer.topics()
    # The first call may use the bootstrap connection. This one leaves an idle connection for the lookup.
    consumer.topics()
# The pause keeps each lookup in flight until the kill.
os.kill(pid, signal.SIGSTOP)
for consumer in consumers:
    threading.Thread(target=consume, args=(consumer,), daemon=True).start()
time.sleep(2.3)
os.kill(pid, signal.SIGKILL)
time.sleep(5)
