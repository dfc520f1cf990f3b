#!/usr/bin/env python3
"""Runs the curl examples of Confluent's kafka-rest as they are printed, and compares the shapes of the answers.

Only the address and the id of the cluster are replaced. An answer has the printed shape when every printed field is
there with the same type of JSON; it may have more. The pages are read from a clone, at pinned commits. The topics that
the examples use are deleted before each page: give it a cluster whose data does not matter.
"""
import argparse
import json
import os
import re
import shlex
import subprocess
import sys
import time
import urllib.error
import urllib.request

HOME = os.environ.get("PEERS_HOME") or os.path.expanduser("~/.cache/gracchus-peers")
REPOSITORY = "https://github.com/confluentinc/kafka-rest"
PAGES = [
    ("985d0e056f841a4136b4fb392cf617ae81878732", "README.md"),
    # The last commit that has the quick start of v2.
    ("97b79372e22823fdb8217099b9743dd8af818846", "docs/quickstart.rst"),
]
ADDRESS = "http://localhost:8082"
# Fields whose values are the same on every cluster.
FIXED = {"kind", "error_code", "type", "size", "key", "value", "topic", "id", "instance_id"}


def page(source, commit, path):
    if not os.path.isdir(source):
        subprocess.run(["git", "init", "-q", "--bare", source], check=True)
    git = ["git", "-C", source]
    if subprocess.run(git + ["cat-file", "-e", commit], capture_output=True).returncode:
        subprocess.run(git + ["fetch", "-q", "--depth=1", REPOSITORY, commit], check=True)
    return subprocess.run(git + ["show", f"{commit}:{path}"], check=True, capture_output=True, text=True).stdout


def values(text):
    """The JSON values at the beginning of a text, and what follows them."""
    found, text = [], text.strip()
    while text[:1] in ("{", "["):
        value, end = json.JSONDecoder().raw_decode(text)
        found.append(value)
        text = text[end:].strip()
    return found, text


def examples(text):
    """Each command, with the answers printed under it."""
    for example in re.split(r"^\s*\$ (?=curl )", text.replace("\\\n", " "), flags=re.M)[1:]:
        command, _, rest = example.partition("\n")
        rest = re.sub(r"^\s*(#.*|Response:)$", "", rest.split("```")[0], flags=re.M)
        yield command, values(rest)[0]


def differences(printed, got, at="answer", field=None):
    if type(printed) is not type(got):
        yield f"{at} is {json.dumps(got)[:200]}, not like {json.dumps(printed)[:80]}"
    elif isinstance(printed, dict):
        for name, value in printed.items():
            if name in got:
                yield from differences(value, got[name], f"{at}.{name}", name)
            else:
                yield f"{at} lacks {name}"
    elif isinstance(printed, list):
        if bool(printed) != bool(got):
            yield f"{at} has {len(got)} items, not {len(printed)}"
        for index, (one, other) in enumerate(zip(printed, got)):
            yield from differences(one, other, f"{at}[{index}]")
    elif field in FIXED and printed != got:
        yield f"{at} is {got!r}, not {printed!r}"


def judge(command, printed):
    """What is wrong with the answer. No shell sees a foreign page."""
    words = shlex.split(command) + ["--silent", "--show-error", "--max-time", "60", "--write-out", "\n%{http_code}"]
    ran = subprocess.run(words, capture_output=True, text=True)
    body, _, status = ran.stdout.rpartition("\n")
    if ran.returncode or not status.startswith("2"):
        return [f"status {status}: {body}{ran.stderr}"]
    got, rest = values(body)
    if rest or len(got) != len(printed):
        return [f"{len(printed)} answers are printed, and it said {body[:200]!r}"]
    return [it for one, other in zip(printed, got) for it in differences(one, other)]


def ask(method, url, body=None):
    data = body and json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"Content-Type": "application/json"}, method=method)
    try:
        with urllib.request.urlopen(request, timeout=60) as answer:
            return json.loads(answer.read() or "null")
    except urllib.error.HTTPError as error:
        if error.code != 404:
            raise


def prepare(topics, text):
    """The README expects "some topics already created", and each page that its own are new."""
    own = set(re.findall(r"/topics/(\w+)", text))
    for name in own:
        ask("DELETE", f"{topics}/{name}")
    while own & (names := {it["topic_name"] for it in ask("GET", topics)["data"]}):
        time.sleep(0.1)
    if not names:
        ask("POST", topics, {"topic_name": "some-topic"})


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--url", required=True, help="where the HTTP interface is served")
    parser.add_argument("--source", default=os.path.join(HOME, "kafka-rest"), help="a clone of kafka-rest")
    options = parser.parse_args()
    url = options.url.rstrip("/")
    cluster = ask("GET", f"{url}/v3/clusters")["data"][0]["cluster_id"]
    topics, failed = f"{url}/v3/clusters/{cluster}/topics", 0
    for commit, path in PAGES:
        passed = count = 0
        # Each quick start of a page begins on empty topics.
        for text in re.split(r"^## ", page(options.source, commit, path), flags=re.M):
            text = re.sub(r"(?<=/v3/clusters/)[\w-]+", cluster, text.replace(ADDRESS, url))
            prepare(topics, text)
            if "(v2 API)" in text:
                # It looks at the topic that the one before has made.
                ask("POST", topics, {"topic_name": "jsontest"})
            for command, printed in examples(text):
                wrong = judge(command, printed)
                count, passed = count + 1, passed + (not wrong)
                print("FAIL" if wrong else "ok  ", " ".join(command.split()).replace(url, "")[-110:])
                for line in wrong:
                    print("      ", line)
        print(f"\t{path}: {passed} of {count} examples")
        failed += count - passed if count else 1
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
