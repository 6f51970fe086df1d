"""The workflow and service of tests/testing/fake_program.ts, on a fake cluster.

Takes "threads" or "asyncio" and a JSON array of cases, and prints their reports.
"""

import asyncio
import contextlib
import itertools
import json
import sys
from unittest import mock

import muster
from muster.testing import AsyncFakeCluster, FakeCluster, FakeSignal


def book(what):
    if what == "Ritz":
        raise muster.ClusterError("BAD_REQUEST", "No rooms")
    return f"booked {what}"


def ticket(seat):
    if seat == 2:
        raise ValueError("Sold out")
    return seat * 10


def seats(job):
    queue, key = job.body.get("queue", "tickets"), job.body.get("key")
    return [muster.NewJob(seat, queue=queue, key=key) for seat in (1, 2)]


def effects_of(hotel):
    return {"keys": [muster.Op.put("trip", hotel)], "jobs": [muster.NewJob(hotel, queue="mail")]}


def trip(job, client):
    hotel, fault = job.body["hotel"], job.body.get("fault")
    if fault == "endless":
        return job.release()
    if fault == "hang":
        job.cancelled.wait()
    if fault == "kv":
        with contextlib.suppress(muster.ClusterError):
            client.kv.get("key")
    job.log(f"attempt {job.attempt}")
    service = "boko" if fault == "unknown" else "book"
    flight = job.step("flight", lambda: client.call(service, "flight"))
    for at in (1, 2):
        job.step("note", lambda at=at: at)
    if fault == "broken" or (fault == "flaky" and job.attempt == 1):
        raise ValueError("Broken")
    try:
        job.step("hotel", lambda: client.call("book", hotel), attempts=3, backoff=0.002)
        job.sleep("rest", 0.005)
        if fault == "step":
            job.step("large", lambda: "x" * 600_000)
        if fault == "result":
            return "x" * 70_000
        approval = job.wait_for("approval", timeout=0.01) or job.wait_for("approval")
        tickets = job.children("tickets", seats(job))
        job.done([approval.value, *(t.result or t.state for t in tickets)], **effects_of(hotel))
    except Exception as error:
        if fault == "refund":
            job.step("undo", lambda: client.call("book", hotel), attempts=2)
        job.step("refund", lambda: client.call("refund", flight))
        job.log("refunded")
        job.dead(error)


async def async_trip(job, client):
    hotel, fault = job.body["hotel"], job.body.get("fault")
    if fault == "endless":
        return await job.release()
    if fault == "hang":
        await asyncio.Event().wait()
    if fault == "kv":
        with contextlib.suppress(muster.ClusterError):
            await client.kv.get("key")
    await job.log(f"attempt {job.attempt}")
    service = "boko" if fault == "unknown" else "book"
    flight = await job.step("flight", lambda: client.call(service, "flight"))
    for at in (1, 2):
        await job.step("note", lambda at=at: at)
    if fault == "broken" or (fault == "flaky" and job.attempt == 1):
        raise ValueError("Broken")
    try:
        await job.step("hotel", lambda: client.call("book", hotel), attempts=3, backoff=0.002)
        await job.sleep("rest", 0.005)
        if fault == "step":
            await job.step("large", lambda: "x" * 600_000)
        if fault == "result":
            return "x" * 70_000
        approval = await job.wait_for("approval", timeout=0.01) or await job.wait_for("approval")
        tickets = await job.children("tickets", seats(job))
        result = [approval.value, *(t.result or t.state for t in tickets)]
        await job.done(result, **effects_of(hotel))
    except Exception as error:
        if fault == "refund":
            await job.step("undo", lambda: client.call("book", hotel), attempts=2)
        await job.step("refund", lambda: client.call("refund", flight))
        await job.log("refunded")
        await job.dead(error)


def desk(what, call, client):
    if what == "forward":
        return call.forward("book", "elsewhere")
    if what == "hang":
        call.cancelled.wait()
        return None
    if what == "unknown":
        with contextlib.suppress(muster.ClusterError):
            call.call("boko")
        return "ignored"
    booking = call.call("book", what)
    call.publish("booked.*" if what == "wildcard" else "booked", what)
    client.queue("mail").put(what)
    return booking


async def async_desk(what, call, client):
    if what == "forward":
        return call.forward("book", "elsewhere")
    if what == "hang":
        await asyncio.Event().wait()
    if what == "unknown":
        with contextlib.suppress(muster.ClusterError):
            await call.acall("boko")
        return "ignored"
    booking = await call.acall("book", what)
    await call.apublish("booked.*" if what == "wildcard" else "booked", what)
    await client.queue("mail").put(what)
    return booking


def start(fake, case, run_trip, run_desk):
    timeout = case.get("timeoutMs", 60_000) / 1_000
    if "call" in case:
        services = muster.Services()
        services.service("desk")(lambda what, call: run_desk(what, call, fake.client))
        return fake.run_handler(services["desk"], case["call"], timeout=timeout)
    return fake.run_job(
        lambda job: run_trip(job, fake.client),
        case["trip"],
        signals=[
            FakeSignal(each["name"], each["value"], each.get("afterMs", 0) / 1_000)
            for each in case.get("signals", ())
        ],
        children={"tickets": ticket},
        cancel_at=case.get("cancelAt"),
        attempts=case.get("attempts", 5),
        key=case.get("key"),
        timeout=timeout,
    )


def report(fake, run):
    jobs = [(job["queue"], job["body"]) for job in fake.jobs]
    both = {"result": run.result, "calls": fake.calls, "events": fake.events, "jobs": jobs}
    if hasattr(run, "error"):
        return {**both, "code": run.error.code if run.error else ""}
    return {
        **both,
        **{name: getattr(run, name) for name in ("state", "runs", "timeouts", "log")},
        "errors": len(run.errors),
        "steps": [(step.name, step.error or step.value, step.attempts) for step in run.steps],
        "sleeps": [(name, round(seconds * 1_000)) for name, seconds in run.sleeps],
        "children": [(job["queue"], job["body"]) for job in run.children],
        "keys": [(write["key"], write["value"]) for write in run.keys],
        "elapsedMs": round(run.elapsed * 1_000),
    }


def with_threads(case):
    with FakeCluster({"book": book, "refund": "refunded"}) as fake:
        return report(fake, start(fake, case, trip, desk))


async def with_asyncio(case):
    loop = asyncio.get_running_loop()

    async def async_book(what):
        assert asyncio.get_running_loop() is loop
        return book(what)

    async with AsyncFakeCluster({"book": async_book, "refund": "refunded"}) as fake:
        return report(fake, await start(fake, case, async_trip, async_desk))


def run_case(case):
    try:
        return asyncio.run(with_asyncio(case)) if sys.argv[1] == "asyncio" else with_threads(case)
    except AssertionError as error:
        return {"failure": str(error)}


async def current_loop(_):
    return id(asyncio.get_running_loop())


# Async handlers share one event loop, so that a fake leaves no thread of its own.
with FakeCluster() as first, FakeCluster() as second:
    assert first.run_job(current_loop).result == second.run_handler(current_loop).result

# Under freezegun, `time.monotonic` jumps between the real time and the frozen one.
with mock.patch("time.monotonic", itertools.count(0, 10**9).__next__), FakeCluster() as frozen:
    assert frozen.run_job(lambda job: job.sleep("day", 86_400)).state == "done"

print(json.dumps([run_case(case) for case in json.loads(sys.argv[2])]))
