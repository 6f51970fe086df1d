"""Queues and schedules. Descriptions are dicts with the fields of the queue protocol."""

from __future__ import annotations

import inspect
import math
import os
import re
import sys
from datetime import datetime
from typing import Any, Callable, Iterable, NamedTuple

from ._async_job import AsyncJobHandler
from ._codec import Message, milliseconds, without_none
from ._consumer import BATCH_JOBS, JobWorker
from ._deadline import Cancellation
from ._errors import ClusterError, log_error
from ._job import Job, NewJob, job_fields
from ._job_run import DRAIN_S
from ._operations import blocking, operation_of
from ._options import epoch_milliseconds
from ._session import QUEUE_SERVICE, STATE_TIMEOUT_S, Session
from ._sigterm import SIGTERM_DRAIN
from ._threads import CoroutineRunner

MAX_RETRY_S = 30  # Half of the time for which the cluster remembers a request id.
RESULT_WAIT_S = 20  # The protocol's longest poll.
RESULT_MARGIN_S = 1  # For the reply to a poll.

_DURATIONS = {
    "backoff",
    "max_backoff",
    "run_timeout",
    "lease",
    "dedup_window",
    "keep_results",
    "history",
    "every",
}


class EnqueuedJob(NamedTuple):
    """The job's id, and whether it is an earlier job with the same deduplication id."""

    id: str
    duplicate: bool


async def queue_request(
    session: Session,
    op: str,
    timeout: float = STATE_TIMEOUT_S,
    traceparent: str | None = None,
    **fields: Any,
) -> Message:
    if op in ("put", "retry", "move", "purge", "signal", "rerun", "schedule-run"):
        fields["requestId"] = os.urandom(16).hex()
    deadline = session.deadline(min(float(timeout), MAX_RETRY_S))  # Not MUSTER_TIMEOUT.
    return await session.request(
        without_none(op=op, **fields), deadline, QUEUE_SERVICE, traceparent=traceparent
    )


def _option_fields(options: Message) -> Message:
    fields: Message = {}
    for name, value in options.items():
        field = re.sub("_(.)", lambda match: match[1].upper(), name)
        if name in _DURATIONS:
            fields[f"{field}Ms"] = milliseconds(value)
        elif name in ("rate", "group_rate") and isinstance(value, (tuple, list)):
            limit, seconds = value
            fields[field] = {"limit": limit, "perMs": milliseconds(seconds)}
        else:
            fields[field] = value
    return fields


def _is_async(handler: Callable[..., Any]) -> bool:
    return any(map(inspect.iscoroutinefunction, (handler, type(handler).__call__)))


def _print_error(error: ClusterError) -> None:
    print(f"muster: {error}", file=sys.stderr)


def _print_failure(error: BaseException, job: Job) -> None:
    log_error(f'Job {job.id} of queue "{job.queue}" failed on attempt {job.attempt}', error)


class Queue:
    """`client.queue(name)`. Requests are retried across failovers, and take effect once.

    A job is named by its own id, or by the `id` that its producer gave it.
    """

    def __init__(self, session: Callable[[], Session], name: str) -> None:
        self.name = name
        self._session = session

    @blocking
    async def create(self, **options: Any) -> Message:
        """Creates it unless it exists with these options, such as `attempts=3, backoff=0.5`."""
        return await self._ask("create", options=_option_fields(options))

    @blocking
    async def alter(self, **options: Any) -> Message:
        """Changes options. None removes a limit such as `rate`, `history` or `to`."""
        return await self._ask("alter", options=_option_fields(options))

    @blocking
    async def show(self) -> Message:
        """Returns its settings and statistics."""
        return await self._ask("show")

    @blocking
    async def pause(self) -> Message:
        """Stops deliveries. Puts still succeed."""
        return await self._ask("pause")

    @blocking
    async def resume(self) -> Message:
        """Resumes deliveries."""
        return await self._ask("resume")

    @blocking
    async def delete(self, *, force: bool = False) -> int:
        """Deletes it, with its jobs only if forced, and returns their number."""
        return int((await self._ask("delete", force=force))["count"])

    @blocking
    async def put(
        self,
        body: Any,
        *,
        timeout: float = STATE_TIMEOUT_S,
        traceparent: str | None = None,
        **options: Any,
    ) -> EnqueuedJob:
        """Enqueues a job. The options are the fields of `NewJob`."""
        job = NewJob(body, **options)
        # A request has one trace. In PostgreSQL, an id may wait for an application's transaction.
        if traceparent is not None or job.id is not None or job.queue is not None:
            put_many = operation_of(self.put_many)
            return (await put_many([job], timeout=timeout, traceparent=traceparent))[0]
        session, timeout = self._session(), min(float(timeout), MAX_RETRY_S)
        deadline = session.deadline(timeout)
        enqueued = await session.puts.put(self.name, job_fields(job), timeout, deadline)
        return EnqueuedJob(enqueued["id"], enqueued["duplicate"])

    @blocking
    async def put_many(
        self,
        jobs: Iterable[NewJob],
        *,
        timeout: float = STATE_TIMEOUT_S,
        traceparent: str | None = None,
    ) -> list[EnqueuedJob]:
        """Enqueues up to 1,000 jobs: all of them or none."""
        batch = [job_fields(job) for job in jobs]
        for fields in batch:
            if fields.get("queue") == self.name:
                del fields["queue"]
        reply = await self._ask("put", jobs=batch, timeout=timeout, traceparent=traceparent)
        return [EnqueuedJob(job["id"], job["duplicate"]) for job in reply["jobs"]]

    @blocking
    async def result(
        self, id: str, *, timeout: float | None = None, cancelled: Cancellation | None = None
    ) -> Any:
        """Waits for a job's result. Raises JOB_FAILED if it is dead or cancelled."""
        session = self._session()
        deadline = session.deadline(timeout)
        while True:
            wait_ms = milliseconds(min(deadline.remaining, RESULT_WAIT_S))
            poll = {"op": "result", "queue": self.name, "id": id, "waitMs": wait_ms}
            answered = session.deadline(deadline.remaining + RESULT_MARGIN_S, cancelled)
            job = await session.request(poll, answered, QUEUE_SERVICE)
            if job["state"] == "done":
                return job["result"]
            if job["state"] in ("dead", "cancelled"):
                details = without_none(id=id, state=job["state"], reason=job.get("reason"))
                fate = ": ".join(job[name] for name in ("state", "reason", "error") if name in job)
                raise ClusterError("JOB_FAILED", f"Job {id} is {fate}", details=details)
            if not deadline.remaining:
                raise ClusterError("TIMEOUT", f"Job {id} did not finish within {timeout} s", True)

    @blocking
    async def job(self, id: str) -> Message:
        """Describes a job."""
        return await self._ask("job", id=id)

    @blocking
    async def steps(self, id: str) -> list[Message]:
        """Returns all records of a job's steps and waits, in order."""
        records: list[Message] = []
        page: Message = {"next": 0}
        while page["next"] is not None:
            page = await self._ask("steps", id=id, **{"from": page["next"]})
            records += page["records"]
        return records

    @blocking
    async def timeline(self, id: str) -> Message:
        """Returns a job's attempts, log and mailbox, and why it is not running."""
        return await self._ask("timeline", id=id)

    @blocking
    async def signal(
        self,
        id: str,
        name: str,
        value: Any = None,
        *,
        signal_id: str | None = None,
        timeout: float = STATE_TIMEOUT_S,
    ) -> EnqueuedJob:
        """Sends a signal for `Job.wait_for`. A repeated `signal_id` makes it a duplicate."""
        job = await self._ask(
            "signal", id=id, name=name, value=value, signalId=signal_id, timeout=timeout
        )
        return EnqueuedJob(job["id"], job["duplicate"])

    @blocking
    async def rerun(self, id: str, *, from_step: str | None = None) -> str:
        """Runs a job again from a step, by default from its start, and returns its id."""
        return str((await self._ask("rerun", id=id, **{"from": from_step}))["id"])

    @blocking
    async def peek(
        self,
        state: str = "ready",
        *,
        limit: int = 20,
        after: str | None = None,
        since: datetime | float | None = None,
        reverse: bool = False,
    ) -> Message:
        """Returns `jobs` without taking them, and `next`: the `after` of the following page."""
        since_ms = epoch_milliseconds("since", since)
        return await self._ask(
            "peek", state=state, limit=limit, after=after, since=since_ms, reverse=reverse or None
        )

    @blocking
    async def cancel(self, id: str, *, kill: bool = False) -> str:
        """Cancels a job and returns its state. A running job is signalled, and never retried.

        One with a step or wait runs again and gets one CANCELLED error, unless it is killed.
        """
        return str((await self._ask("cancel", id=id, kill=kill or None))["state"])

    @blocking
    async def retry(self, state: str | None = None, *, ids: list[str] | None = None) -> int:
        """Makes dead (default) or delayed jobs ready now, and returns their number."""
        return await self._in_batches(
            "retry", state="dead" if state is None and ids is None else state, ids=ids
        )

    @blocking
    async def move(self, to: str, state: str | None = None, *, ids: list[str] | None = None) -> int:
        """Moves jobs to another queue, and returns their number."""
        return await self._in_batches("move", to=to, state=state, ids=ids)

    @blocking
    async def purge(self, state: str | None = None, *, ids: list[str] | None = None) -> int:
        """Deletes jobs, and returns their number."""
        return await self._in_batches("purge", state=state, ids=ids)

    def work(
        self,
        handler: Callable[[Any], Any] | AsyncJobHandler,
        concurrency: int = 1,
        cancelled: Cancellation | None = None,
        *,
        drain: float = DRAIN_S,
        on_error: Callable[[ClusterError], object] = _print_error,
        on_failure: Callable[[BaseException, Job], object] = _print_failure,
    ) -> None:
        """Calls `handler` with each `Job` (or `AsyncJob`) until cancelled or interrupted.

        Running jobs then get `drain` seconds, after which they are signalled and released. Outages
        go to `on_error`; an error that will not pass, such as QUEUE_NOT_FOUND, is raised. Failed
        attempts go to `on_failure`. In the main thread, SIGTERM drains and raises SystemExit(0),
        unless the application handles that signal.
        """
        if not callable(handler) and not isinstance(handler, AsyncJobHandler):
            raise TypeError("The handler must be a function")
        if not 1 <= concurrency <= BATCH_JOBS:
            raise ValueError(f"Invalid concurrency {concurrency}: expected 1 to {BATCH_JOBS}")
        runner = CoroutineRunner()
        if callable(handler) and _is_async(handler):
            handler = AsyncJobHandler(handler, runner)
        session = self._session()
        callbacks = runner.blocking(on_error), runner.blocking(on_failure)
        worker = JobWorker(session, self.name, handler, concurrency, *callbacks)
        with SIGTERM_DRAIN.handling():
            deadline = session.deadline(None, cancelled).narrow(math.inf, SIGTERM_DRAIN.received)
            worker.run(deadline, drain)

    async def _ask(self, op: str, **fields: Any) -> Message:
        return await queue_request(self._session(), op, queue=self.name, **fields)

    async def _in_batches(self, op: str, **fields: Any) -> int:
        """Stops at the number of jobs that it found at first, so it ends while producers go on."""
        count, total = 0, math.inf
        while count < total:
            batch = await self._ask(op, limit=min(BATCH_JOBS, total - count), **fields)
            count += batch["count"]
            total = min(total, count + batch["remaining"])
        return count


class Schedule:
    """`client.schedule(name)`: enqueues a job at each occurrence of a cron time or an interval."""

    def __init__(self, session: Callable[[], Session], name: str) -> None:
        self.name = name
        self._session = session

    @blocking
    async def set(self, queue: str, body: Any = None, **options: Any) -> Message:
        """Creates or replaces it. Setting the same timing again keeps its next run.

        Options: `cron` with `time_zone`, or `every` in seconds; `missed`, `overlap`, `priority`.
        """
        return await self._ask(
            "set", options={"queue": queue, "body": body, **_option_fields(options)}
        )

    @blocking
    async def show(self) -> Message:
        """Returns its definition and history."""
        return await self._ask("show")

    @blocking
    async def run(self) -> EnqueuedJob:
        """Enqueues its job now."""
        job = await self._ask("run")
        return EnqueuedJob(job["id"], job["duplicate"])

    @blocking
    async def pause(self) -> Message:
        """Stops it."""
        return await self._ask("pause")

    @blocking
    async def resume(self) -> Message:
        """Restarts it from now."""
        return await self._ask("resume")

    @blocking
    async def remove(self) -> None:
        """Deletes it."""
        await self._ask("remove")

    async def _ask(self, op: str, **fields: Any) -> Message:
        return await queue_request(self._session(), f"schedule-{op}", name=self.name, **fields)
