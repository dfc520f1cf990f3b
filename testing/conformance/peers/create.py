#!/usr/bin/env python3
"""Asks one node, and no other, for a topic: create.py HOST:PORT TOPIC"""
import sys

sys.dont_write_bytecode = True
import raw

TOPIC_ALREADY_EXISTS = 36
host, port = sys.argv[1].split(":")
topic = {"name": sys.argv[2], "num_partitions": 1, "replication_factor": -1}
answer = raw.Connection(host, int(port)).call("CreateTopics", 7, {"topics": [topic]})["topics"][0]
if answer["error_code"] not in (0, TOPIC_ALREADY_EXISTS):
    sys.exit(str(answer))
