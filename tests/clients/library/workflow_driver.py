"""The Python handlers and operations of workflow_cases.ts."""

import asyncio
import time
from functools import partial

import muster


def seconds(ms):
    return None if ms is None else ms / 1000


class DeclinedError(Exception):
    def __init__(self, status, code):
        super().__init__("Declined")
        self.status, self.code = status, code


def charge(client, job, body):
    try:
        return client.call(job.queue, body)
    except muster.ClusterError:
        raise DeclinedError(["caught"], 51) from None


AWKWARD = {"z": (20.0, -0.0, 2.0**60, 1e21, 10**21, 0.1), "907": 95, 15: 30, "01": True, None: 1}


def refuse():
    error = DeclinedError(20.0, 51)
    error.args, error.details = (20.0,), {"907": 95, "15": 2**62 + 1}
    raise error


def flow_handler(client):
    def run(job, flow):
        return [follow(job, *instruction) for instruction in flow]

    def follow(job, what, first=None, second=None, *rest):
        if what == "step":
            action = partial(client.call, job.queue, first)
            return job.step(first, action, attempts=second, backoff=0.001)
        if what == "outer":

            def outer():
                client.call(job.queue, first)
                return run(job, second)

            return job.step(first, outer, attempts=next(iter(rest), None), backoff=0.001)
        if what == "send":
            return job.step(first, partial(client.call, job.queue, second))
        if what == "declined":

            def decline():
                client.call(job.queue, first)
                raise DeclinedError(402, 51) from ValueError("Over the limit")

            expected = muster.StepError if second else DeclinedError
            try:
                job.step(first, decline, attempts=second)
            except expected as error:
                return [error.status, error.code, str(error.__cause__)]
        if what == "original":

            def card():
                value = charge(client, job, first)
                return job.step("receipt", lambda: value)

            try:
                return job.step("card", card)
            except DeclinedError as error:
                status = error.status[0]
            run(job, second)
            return status
        if what == "awkward":
            value = job.step(first, lambda: AWKWARD)
            try:
                job.step("declined", refuse)
            except DeclinedError as error:
                client.call(job.queue, repr([value, error, error.status, error.details]))
            return value.clear()
        if what == "hang":

            def hang():
                client.call(job.queue, first)
                job.cancelled.wait()
                raise InterruptedError

            return job.step(first, hang)
        if what == "throw":
            raise ValueError("Given up")
        if what == "big":
            return len(job.step(first, lambda: "x" * second))
        if what == "forget":
            job.checkpoint.pop(first, None)
            return None
        if what == "clear":
            return job.save({})
        if what == "sleep":
            return job.sleep(first, seconds(second))
        if what == "wait":
            signal = job.wait_for(first, signal=second, timeout=seconds(*rest or [None]))
            return signal and signal._asdict()
        if what == "children":
            ended = job.children(first, map(muster.NewJob, filter(None, [second, *rest])))
            return [[child.state, child.result] for child in ended]
        if what == "log":
            return job.log(first)
        if what == "call":
            return client.call(job.queue, first)
        if what == "signalled":
            return job.cancelled.wait()
        if what == "all":
            return job.parallel(*(partial(run, job, branch) for branch in [first, second, *rest]))
        if what == "try":
            try:
                return run(job, first)
            except Exception as error:
                run(job, second)
                if error.code == "CANCELLED":
                    raise
                return error.code
        if what == "finally":
            try:
                return run(job, first)
            finally:
                run(job, second)
        return job.step("outer", lambda: job.sleep("inner", 0))

    return lambda job: run(job, job.body)


def async_flow_handler(client):
    def call(job, name):
        return asyncio.get_running_loop().run_in_executor(None, client.call, job.queue, name)

    async def run(job, flow):
        return [await follow(job, *instruction) for instruction in flow]

    async def follow(job, what, first=None, second=None, *rest):
        if what == "step":
            return await job.step(first, partial(call, job, first), attempts=second, backoff=0.001)
        if what == "outer":

            async def outer():
                await call(job, first)
                return await run(job, second)

            return await job.step(first, outer, attempts=next(iter(rest), None), backoff=0.001)
        if what == "send":
            return await job.step(first, partial(call, job, second))
        if what == "declined":

            async def decline():
                await call(job, first)
                raise DeclinedError(402, 51) from ValueError("Over the limit")

            expected = muster.StepError if second else DeclinedError
            try:
                await job.step(first, decline, attempts=second)
            except expected as error:
                return [error.status, error.code, str(error.__cause__)]
        if what == "original":

            async def card():
                loop = asyncio.get_running_loop()
                value = await loop.run_in_executor(None, charge, client, job, first)
                return await job.step("receipt", lambda: value)

            try:
                return await job.step("card", card)
            except DeclinedError as error:
                status = error.status[0]
            await run(job, second)
            return status
        if what == "awkward":
            value = await job.step(first, lambda: AWKWARD)
            try:
                await job.step("declined", refuse)
            except DeclinedError as error:
                await call(job, repr([value, error, error.status, error.details]))
            return value.clear()
        if what == "hang":
            return await job.step(first, lambda: asyncio.gather(call(job, first), asyncio.Future()))
        if what == "throw":
            raise ValueError("Given up")
        if what == "big":
            return len(await job.step(first, lambda: "x" * second))
        if what == "forget":
            job.checkpoint.pop(first, None)
            return None
        if what == "clear":
            return await job.save({})
        if what == "sleep":
            return await job.sleep(first, seconds(second))
        if what == "wait":
            signal = await job.wait_for(first, signal=second, timeout=seconds(*rest or [None]))
            return signal and signal._asdict()
        if what == "children":
            ended = await job.children(first, map(muster.NewJob, filter(None, [second, *rest])))
            return [[child.state, child.result] for child in ended]
        if what == "log":
            return await job.log(first)
        if what == "all":
            return await asyncio.gather(*(run(job, branch) for branch in [first, second, *rest]))
        if what == "try":
            try:
                return await run(job, first)
            except Exception as error:
                await run(job, second)
                if error.code == "CANCELLED":
                    raise
                return error.code
        if what == "finally":
            try:
                return await run(job, first)
            finally:
                await run(job, second)
        return await job.step("outer", lambda: job.sleep("inner", 0))

    async def handle(job):
        return await run(job, job.body)

    return handle


def workflow_operations(client):
    def administer(name):
        queue = client.queue(name)
        options = queue.create(
            history=60, history_bytes=1_000_000, group_concurrency=2, group_rate=(3, 1)
        )["options"]
        put = partial(queue.put, None, id="order", group="tenant")
        signal = partial(queue.signal, "order", "go", signal_id="s")
        first = put().id
        return [
            [
                options[key]
                for key in ("historyMs", "historyBytes", "groupConcurrency", "groupRate")
            ],
            [queue.job("order")["group"], signal().duplicate, signal().duplicate],
            queue.timeline("order")["obstacle"]["reason"],
            [queue.cancel("order"), put().duplicate, put(reuse_id=True).duplicate],
            queue.cancel("order"),
            queue.peek("cancelled", reverse=True)["jobs"][1]["id"] == first,
            len(queue.peek("cancelled", since=time.time() + 3600)["jobs"]),
        ]

    return {
        "administer-flows": administer,
        "signal": lambda name, *given: client.queue(name).signal(*given),
        "rerun": lambda name, job, step: client.queue(name).rerun(job, from_step=step),
        "kill": lambda name, job: client.queue(name).cancel(job, kill=True),
        "steps": lambda name, job: [record["type"] for record in client.queue(name).steps(job)],
    }
