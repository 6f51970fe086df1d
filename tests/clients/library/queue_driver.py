"""The Python operations of queue_cases.ts."""

import ctypes
import os
import signal
import sys

from workflow_driver import async_flow_handler, flow_handler, workflow_operations

import muster


class OddError(muster.ClusterError):
    def __init__(self):
        pass

    def __str__(self):
        raise ValueError


def repeat_steps(job):
    is_resumed, values = job.checkpoint is not None, []
    for position, name in enumerate(job.body):
        try:
            values.append(job.step(name, lambda: 1 / 0))
        except ZeroDivisionError:
            values.append(job.step(name, [position, is_resumed].copy))
    return {"values": values, "checkpoint": job.checkpoint} if is_resumed else job.release()


def is_set_after_freeze(event):
    # PyDLL keeps the interpreter lock, so no thread of the library runs first.
    ctypes.PyDLL(None)["raise"](signal.SIGSTOP)
    return event.is_set()


def queue_operations(client):
    stop = {}

    def handle(job):
        if job.body == "fail":
            raise KeyError("boom" * 500_000)
        if job.body == "reject":
            raise muster.ClusterError("REJECT", "boom")
        if job.body == "steps":
            first = job.step("first", lambda: job.attempt)
            return (
                job.fail() if job.attempt == 1 else [first, job.step("second", lambda: job.attempt)]
            )
        if job.body == "freeze":
            return client.call(job.queue, is_set_after_freeze(job.cancelled))
        if job.body == "odd":
            raise OddError
        if job.body == "quit":
            raise SystemExit
        if job.body == "huge step":
            job.step("huge", lambda: "x" * 600_000)
        if job.body == "opaque":  # Python's json module empties nothing: it raises.
            return {"files": [{}]}
        if job.body == "unencodable":
            return {"files": [b"a"]}
        if isinstance(job.body, list):
            return repeat_steps(job)
        if job.body == "release":
            return job.release(3600)
        if job.body == "then":
            return job.done(
                "committed",
                compare=[muster.Compare(job.queue, "version", "=", 0)],
                keys=[muster.Op.put(job.queue, job.id)],
                jobs=[muster.NewJob("next", delay=3600)],
            )
        if job.body == "hang":
            job.progress("hanging")
            job.cancelled.wait()
        if job.body in ("hang", "gate"):
            return client.call(job.queue, job.id, 60)
        return {"huge": "x" * 70_000, "nan": float("nan")}.get(job.body, job.body)

    errors = []

    def work(name, concurrency, drain_ms, runs_flows=False):
        flows = async_flow_handler if "ASYNCIO" in os.environ else flow_handler
        handler = flows(client) if runs_flows else handle
        stop[name] = muster.Cancellation()
        quiet = {
            "on_error": lambda error: errors.append(str(error)),
            "on_failure": lambda _, job: job.body == "quit" and sys.exit(),
        }
        client.queue(name).work(handler, concurrency, stop[name], drain=drain_ms / 1000, **quiet)

    def administer(name, other):
        queue, schedule = client.queue(name), client.schedule(name)
        created = queue.create(backoff=1.5, rate=(2, 1), max_jobs=5000)["options"]
        queue.put_many(muster.NewJob(n, delay=3600) for n in range(1000))
        last = queue.put(None, delay=3600).id
        seen = [created["backoffMs"], created["rate"], queue.alter(rate=None)["options"]["rate"]]
        seen += [queue.pause()["paused"], queue.resume()["paused"], queue.retry("delayed")]
        seen += [queue.peek(limit=1, after=queue.peek(limit=2)["next"])["jobs"][0]["body"]]
        seen += [queue.move(other, ids=[last]), queue.purge(ids=[]), queue.purge("ready")]
        seen += [schedule.set(name, every=3600)["everyMs"]]
        schedule.set(name, 7, cron="0 3 29 2 *", time_zone="Europe/Riga")
        run = schedule.run().id
        seen += [schedule.show()["timeZone"], queue.job(run)["body"], queue.cancel(run)]
        seen += [schedule.pause()["paused"], schedule.resume()["paused"], len(client.schedules())]
        schedule.remove()
        return [*seen, queue.show()["totals"]["put"], queue.delete(), client.queues()[-1]["name"]]

    return {
        **workflow_operations(client),
        "errors": lambda _: [errors.pop(0) for _ in list(errors)],
        "enqueue": lambda name, body: client.queue(name).put(body)._asdict(),
        "enqueue-with": lambda name, text, at, traceparent: (
            client.queue(name)
            .put(None, id=text, key=text, priority=3, at=at / 1000, ttl=60, traceparent=traceparent)
            ._asdict()
        ),
        "result": lambda name, job, ms: client.queue(name).result(job, timeout=ms / 1000),
        "work": work,
        "stop": lambda name: stop[name].set(),
        "administer": administer,
    }
