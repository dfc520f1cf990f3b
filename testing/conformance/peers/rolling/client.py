"""What the Python programs of this folder share: the lines they print, their pace, and their end."""
import os, sys, threading, time, traceback

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "suites", "lib"))
from suite import clean, in_venv

MEMBERS = 2


class Run:
    def __init__(self):
        self.bootstrap, self.topic, partitions, pace_ms = sys.argv[1:]
        self.partitions, self.pace = int(partitions), int(pace_ms) / 1000
        self.stopping, self.drained = threading.Event(), threading.Event()
        self.lock, self.last = threading.Lock(), time.monotonic()
        self.sent = {}

    def say(self, what, *fields):
        with self.lock:
            print(what, time.time_ns() // 1_000_000, *fields, sep="\t", flush=True)

    def acked(self, partition, offset, value):
        self.say("acked", partition, offset, value, (time.monotonic_ns() - self.sent.pop((partition, value))) // 1000)

    def failed(self, partition, value, error):
        self.say("failed", partition, value, clean(repr(error)))

    def assigned(self, member, partition):
        self.say("assigned", member, partition)

    def polled(self, member, partition, offset, value):
        self.last = time.monotonic()
        self.say("polled", member, partition, offset, value)

    def error(self, error):
        self.say("error", clean(repr(error)))

    def records(self, wait=time.sleep):
        """Partition and value of one record after the other, when it is time for it. `wait` passes up to so many seconds."""
        number, next_at = 0, time.monotonic()
        while not self.stopping.is_set():
            for partition in range(self.partitions):
                value = f"{os.getpid()}.{number}"
                self.sent[partition, value] = time.monotonic_ns()
                yield partition, value
            number += 1
            next_at += self.pace
            while (left := next_at - time.monotonic()) > 0:
                wait(max(left, 0.001))

    def reads(self):
        return not self.drained.is_set()

    def go(self, produce, consume):
        def guarded(work, *arguments):
            try:
                work(*arguments)
            except Exception as error:
                traceback.print_exc()
                self.error(error)

        producer = threading.Thread(target=guarded, args=(produce,), daemon=True)
        members = [threading.Thread(target=guarded, args=(consume, member), daemon=True) for member in range(MEMBERS)]
        for thread in [producer, *members]:
            thread.start()
        sys.stdin.read()
        self.stopping.set()
        producer.join()
        self.last = time.monotonic()
        while time.monotonic() < self.last + 3:
            time.sleep(0.1)
        self.drained.set()
        for thread in members:
            thread.join()
