#!/usr/bin/env python3
"""Stands in for gracchus-sql: the "query" is Python, which speaks through these functions."""
import json, os, sys, time


def say(said):
    print(json.dumps(said), flush=True)


def ask(question):
    say(question)
    return json.loads(input())["records"]


def begin(topic, scan=0, contents=True, **part):
    say({"open": {"scan": scan, "topic": topic, "part": part, "contents": contents}})


def batches(scan=0):
    return iter(lambda: ask({"next": scan}), [])


def read(topic, **more):
    begin(topic, **more)
    return sorted(record for batch in batches() for record in batch)


def rows(rows):
    say({"rows": rows})


exec(json.loads(input())["sql"])
say("done")
