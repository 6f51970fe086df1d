"""The Python driver of library_cases.ts."""

import json
import os
import sys
import threading
from itertools import islice

from queue_driver import is_set_after_freeze, queue_operations

import muster

if "ASYNCIO" in os.environ:
    from async_driver import AwaitedClient as Client
else:
    from muster import Client

client = Client(*sys.argv[1:])
kv = client.kv
leases, locks = {}, {}
printing = threading.Lock()


def get(key):
    entry = kv.get(key)
    return entry and {"value": entry.value, "modRevision": entry.mod_revision}


def transaction(key, expected, value):
    condition = muster.Compare(key, "value", "=", expected)
    return kv.transaction([condition], [muster.Op.put(key, value)], [muster.Op.get(key)]).succeeded


def changes(prefix, revision, count):
    with kv.watch(prefix=prefix, from_revision=revision) as watch:
        return [[change.type, change.key, change.value] for change in islice(watch, count)]


def lease(ttl_ms):
    granted = client.lease(ttl_ms / 1000)
    leases[granted.id] = granted
    return granted.id


def lock(name, ttl_ms, wait_ms=None):
    timeout = wait_ms / 1000 if wait_ms else None
    held = locks[name] = client.lock(name, ttl=ttl_ms / 1000, wait=wait_ms != 0, timeout=timeout)
    return {"token": held.token, "lease": held.lease.id}


def publish_and_exit(topic, count):
    for number in range(count):
        client.publish(topic, number)
    os._exit(0)


def publish_queued(events, then):
    for topic, body in events[:-1] if then == "publish" else events:
        client.publish_nowait(topic, body)
    if then == "close":
        client.close()
        os._exit(0)
    return client.publish(*events[-1]) if then == "publish" else client.flush()


OPERATIONS = {
    **queue_operations(client),
    "call": client.call,
    "call-with": lambda service, options: client.call(service, **options),
    "get": get,
    "put": lambda key, value, lease=None: kv.put(key, value, lease=lease),
    "delete": kv.delete,
    "delete-prefix": lambda prefix: kv.delete(prefix=prefix),
    "list": lambda prefix: [entry.key for entry in kv.list(prefix)],
    "cas": lambda key, revision, value: kv.compare_and_set(key, value, revision=revision),
    "transaction": transaction,
    "changes": changes,
    "lease": lease,
    "revoke": lambda lease: leases[lease].revoke(),
    "lock": lock,
    "lost": lambda name: locks[name].lost.wait(),
    "freeze": lambda name: is_set_after_freeze(locks[name].lost),
    "unlock": lambda name: locks[name].release(),
    "unsendable": lambda kind: kv.put("unsendable", {"nan": float("nan"), "huge": 2**53 + 1}[kind]),
    "publish": client.publish,
    "publish-and-exit": publish_and_exit,
    "publish-queued": publish_queued,
    "close": client.close,
}


def answer(request):
    try:
        outcome = {"result": OPERATIONS[request["do"]](*request["arguments"])}
    except Exception as error:
        outcome = {"error": {"code": "NATIVE", "message": repr(error), **vars(error)}}
    with printing:
        print(json.dumps({"id": request["id"], **outcome}), flush=True)


for line in sys.stdin:
    threading.Thread(target=answer, args=(json.loads(line),), daemon=True).start()
printing.acquire()
