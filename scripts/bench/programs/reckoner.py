"""Computes for a few milliseconds per call or, given a number of seconds, standalone."""
import json
import sys
import time


def reckon():
    return sum(number * number for number in range(50_000))


if len(sys.argv) > 1:
    reckon()
    print("ready", flush=True)
    sys.stdin.readline()
    done, end = 0, time.monotonic() + float(sys.argv[1])
    while time.monotonic() < end:
        reckon()
        done += 1
    print(done)
    sys.exit()

print('{"type":"ready"}', flush=True)
for line in sys.stdin:
    message = json.loads(line)
    if message["type"] == "call":
        print(json.dumps({"type": "reply", "id": message["id"], "body": reckon()}), flush=True)
