"""Taking jobs under a lease, running them, and settling them with the next take."""

from __future__ import annotations

import json
import math
import threading
from collections import deque
from contextlib import suppress
from contextvars import Context
from functools import partial
from typing import Any, Callable, NamedTuple

from ._async_job import AsyncJobHandler
from ._codec import EncodedBody, Message
from ._deadline import Cancellation, Deadline, Inbox, steady_time
from ._errors import ClusterError, log_error
from ._job import Job
from ._operations import blocking, complete, operation_of
from ._pool import spawn
from ._session import QUEUE_SERVICE, STATE_TIMEOUT_S, Session
from ._threads import Outcome, is_main_thread, outcome_of, threaded

BATCH_JOBS = 1_000  # The most in one request, and that one consumer holds.
HEARTBEAT_S = 1.0  # Also the time until a running job hears of its cancellation.
TAKE_WAIT_MS = 5_000  # Also how long a lost reply can go unnoticed.
CONSUMER_MARGIN_S = 0.2  # The most that a stall of the master takes from a lease.
ABORT_GRACE_S = 1.0  # For aborted handlers at shutdown. Then their jobs are released anyway.
GATHER_S = 0.002  # The longest that a take waits for the other jobs of the last take to end.
SETTLEMENT_BYTES = 262_144  # In one request, unless the first alone is larger.


def _call_back(name: str, callback: Callable[..., object], *arguments: object) -> None:
    """Nothing that a callback raises may end the heartbeats or leave a job unsettled."""
    try:
        callback(*arguments)
    except BaseException as error:
        if isinstance(error, (KeyboardInterrupt, SystemExit)) and is_main_thread():
            raise  # It may come from a signal handler, and ends `work` with a drain.
        log_error(f"{name} failed", error)


class Settlement(NamedTuple):
    """A settlement that shares a request."""

    data: bytes
    answers: Inbox | None  # Gets whether it was confirmed, if a thread waits for that.


class JobWorker:
    """Runs a queue's jobs under one lease after another."""

    def __init__(
        self,
        session: Session,
        queue: str,
        handler: Callable[[Job], Any] | AsyncJobHandler,
        concurrency: int,
        on_error: Callable[[ClusterError], object],
        on_failure: Callable[[BaseException, Job], object],
    ) -> None:
        self.session, self.queue, self.handler = session, queue, handler
        self.consumers: set[Consumer] = set()  # Includes lost ones whose handlers still run.
        self.slot_freed = Cancellation()
        self.report = partial(_call_back, "on_error", on_error)
        self.report_failure = partial(_call_back, "on_failure", on_failure)
        self._concurrency = concurrency

    def run(self, deadline: Deadline, drain: float) -> None:
        try:
            while not deadline.cancelled:
                try:
                    Consumer(self, deadline).take_jobs(deadline)
                except ClusterError as error:
                    if error.code == "LEASE_NOT_FOUND":
                        self.report(error)
                    elif not deadline.cancelled:
                        raise
        finally:
            self._stop(Deadline(drain))

    @property
    def free_slots(self) -> int:
        return self._concurrency - sum(each.running for each in self.consumers.copy())

    def wait_for_slots(self, deadline: Deadline) -> None:
        while True:
            self.slot_freed.clear()
            deadline.check()
            if self.free_slots:
                return
            deadline.narrow(math.inf, self.slot_freed).sleep(math.inf)

    @blocking
    async def send(
        self, deadline: Deadline, request: Message, traceparent: str | None = None
    ) -> Message:
        """Retries a request until the deadline, and reports an outage now and then."""
        body = request if "queue" in request else {**request, "queue": self.queue}
        while True:
            try:
                attempts = deadline.narrow(STATE_TIMEOUT_S)
                return await self.session.request(body, attempts, QUEUE_SERVICE, traceparent)
            except ClusterError as error:
                if not error.retryable or not deadline.remaining:
                    raise
                await threaded(partial(self.report, error))

    def _stop(self, drained: Deadline) -> None:
        consumers = self.consumers.copy()
        try:
            for consumer in consumers:
                drained.narrow(math.inf, consumer.ended).sleep(math.inf)
            for consumer in consumers:
                consumer.abort(ClusterError("SHUTTING_DOWN", "The worker is closing"))
                consumer.ended.wait(ABORT_GRACE_S)
        finally:
            for consumer in consumers:
                consumer.close(Deadline(HEARTBEAT_S))


class Consumer:
    """One lease. It closes itself once it takes no more jobs and all its handlers have stopped."""

    def __init__(self, worker: JobWorker, deadline: Deadline) -> None:
        sent_at = steady_time()
        opened = worker.send(deadline, {"op": "open"})
        self.jobs: dict[str, Job] = {}  # Until they are settled.
        self.running = 0  # Those of them that occupy a slot.
        self.ended = Cancellation()
        self.appends: bool = opened.get("appends", False)
        self._worker = worker
        self._id: str = opened["consumer"]
        self._lease_s: float = opened["leaseMs"] / 1_000 - CONSUMER_MARGIN_S
        self._held_until = sent_at + self._lease_s
        self._retired = Cancellation()
        self._reason: ClusterError | None = None
        self._settling: dict[str, Settlement] = {}  # The others, by token.
        self._unsent: deque[str] = deque()  # Those of them that are in no request yet.
        self._is_take_due = True  # Whether a take will soon carry them.
        self._is_settling = False  # Whether a thread sends them instead.
        self._idle = threading.Event()  # Set while no job runs.
        self._wake_at = math.inf  # Of `_supervise`.
        self._changed = threading.Condition()  # Guards the fields above, and aborts.
        self._closing = threading.Lock()
        worker.consumers.add(self)
        worker.session.on_close.add(self.close)
        spawn(self._send_heartbeats)
        spawn(self._supervise)

    async def send(self, request: Message, traceparent: str | None = None) -> Message:
        send = operation_of(self._worker.send)
        return await send(Deadline(None, self.ended), request, traceparent)

    async def report(self, error: ClusterError) -> None:
        await threaded(partial(self._worker.report, error))

    def take_jobs(self, deadline: Deadline) -> None:
        """Starts jobs until it raises the reason to stop."""
        deadline = deadline.narrow(math.inf, self._retired)
        take = {"op": "take", "consumer": self._id, "cursor": 0, "waitMs": TAKE_WAIT_MS}
        take["workflows"] = True  # This library reads the records of jobs.
        try:
            while True:
                self._worker.wait_for_slots(deadline)
                with self._changed:
                    take["max"] = self._worker.free_slots
                    batch = self._next_batch()
                    self._is_take_due = bool(batch)  # Without settlements, this take waits.
                    has_more = bool(self._unsent)
                if has_more:  # New jobs could fill every slot, and the rest would wait for them.
                    self._send_batch(deadline, {"op": "settle"}, batch)
                    continue
                if batch:
                    reply = self._send_batch(deadline, take, batch)
                else:
                    reply = self._worker.send(deadline, take)
                if reply is not None:
                    take["cursor"] = reply["cursor"]
                    self._start(reply)
        except ClusterError as error:
            if not deadline.cancelled:
                self.abort(error)
            raise self._reason or error from None
        finally:
            with self._changed:
                self._retired.set()
                self._is_take_due = False
                self._settle_without_take()
                self._changed.notify()

    def abort(self, reason: ClusterError) -> None:
        with self._changed:
            self._reason = self._reason or reason
            self._retired.set()
            for job in self.jobs.values():
                job._abort()
            self._changed.notify()

    def close(self, deadline: Deadline) -> None:
        """Releases what it still holds. If that fails, the lease expires."""
        self.abort(ClusterError("SHUTTING_DOWN", "The worker is closed"))
        with self._closing:
            if self.ended.is_set():
                return
            with self._changed:
                self._unsent = deque(self._settling)  # Those in flight too: they may not arrive.
            self._settle_all(deadline)
            with suppress(ClusterError):
                self._worker.send(deadline, {"op": "close", "consumer": self._id})
            self.ended.set()
        self._worker.session.on_close.discard(self.close)
        self._worker.consumers.discard(self)

    def _start(self, reply: Message) -> None:
        queue, handler = self._worker.queue, self._worker.handler
        with self._changed:
            self.check_lease()  # After a pause, these jobs may belong to another consumer.
            self._is_take_due = True
            deliveries = [] if self._reason else reply["jobs"]
            jobs = [Job(queue, each, reply["runTimeoutMs"] / 1_000, self) for each in deliveries]
            self._idle.clear()
            for job in jobs:
                job.cancelled.is_due = self._has_expired
                self.jobs[job.token] = job
                self.running += 1
                try:
                    if not isinstance(handler, AsyncJobHandler):
                        spawn(partial(self._run, job, handler))
                except RuntimeError:  # There are no more threads.
                    self._forget(job)
                    raise
            if jobs and isinstance(handler, AsyncJobHandler):
                Context().run(handler.start, jobs, self._end_task)
            if jobs and jobs[0].deadline < self._wake_at:
                self._changed.notify()
        if jobs:
            self._idle.wait(GATHER_S)

    def _run(self, job: Job, handler: Callable[[Job], Any]) -> None:
        self._end(job, outcome_of(job._call, handler))

    def _end_task(self, job: Job, outcome: Outcome) -> None:
        """Runs on the event loop, which must not block."""
        if outcome.error is not None or not job._ends_at_once:
            spawn(partial(self._end, job, outcome))
        elif not self._share(job, outcome):
            spawn(partial(self._conclude, job, outcome.value))

    def _end(self, job: Job, outcome: Outcome) -> None:
        if not self._share(job, outcome):
            self._conclude(job, outcome.value)

    def _share(self, job: Job, outcome: Outcome) -> bool:
        """Ends the run. Returns whether its settlement now waits for a shared request."""
        job._end_run(outcome.error)
        settlement = job._plain_settlement(outcome.value)
        if settlement is None:
            return False
        self._queue(job.token, Settlement(settlement, None))
        return True

    async def settle_with_take(self, token: str, settlement: bytes) -> bool:
        if token in self._settling:  # A shared request has failed it already.
            return False
        answers = Inbox()
        self._queue(token, Settlement(settlement, answers))
        return bool(await Deadline(None).wait(answers))

    def _queue(self, token: str, settlement: Settlement) -> None:
        with self._changed:
            self._settling[token] = settlement
            self._unsent.append(token)
            self._free_slot()
            self._settle_without_take()

    def _conclude(self, job: Job, result: Any) -> None:
        try:
            job._conclude(result, self._worker.report_failure)
        except ClusterError as error:
            if not self._reason:
                self._worker.report(error)
        finally:
            with self._changed:
                self._forget(job)

    def _forget(self, job: Job) -> None:
        if self.jobs.pop(job.token, None) and self._settling.pop(job.token, None) is None:
            self._free_slot()
        if not self.jobs and self._retired.is_set():
            self._changed.notify()

    def _free_slot(self) -> None:
        self.running -= 1
        if not self.running:
            self._idle.set()
        if not self._worker.slot_freed.is_set():
            self._worker.slot_freed.set()

    def _next_batch(self) -> dict[str, Settlement]:
        batch: dict[str, Settlement] = {}
        size = 0
        while self._unsent and len(batch) < BATCH_JOBS and size < SETTLEMENT_BYTES:
            token = self._unsent.popleft()
            if settlement := self._settling.get(token):
                batch[token] = settlement
                size += len(settlement.data)
        return batch

    def _settle_without_take(self) -> None:
        if self._unsent and not self._is_take_due and not self._is_settling:
            self._is_settling = True
            spawn(partial(self._settle_all, Deadline(None, self.ended)))

    def _settle_all(self, deadline: Deadline) -> None:
        while True:
            with self._changed:
                batch = self._next_batch()
                if not batch:
                    self._is_settling = False
                    return
            self._send_batch(deadline, {"op": "settle"}, batch)

    def _send_batch(
        self, deadline: Deadline, request: Message, batch: dict[str, Settlement]
    ) -> Message | None:
        """Sends settlements with a request. Returns None if that failed.

        A job whose settlement is not confirmed repeats it alone, and so meets only its own error.
        """
        items = [settlement.data for settlement in batch.values()]
        body = EncodedBody({**request, "queue": self._worker.queue}, "settle", items)
        reply = None
        try:
            with suppress(ClusterError):
                reply = self._worker.send(deadline, body)
        finally:
            refused = batch if reply is None else reply.get("refused", ())
            with self._changed:
                for job in filter(None, map(self.jobs.get, batch)):
                    self._answer(job, batch[job.token], job.token not in refused)
        return reply

    def _answer(self, job: Job, settlement: Settlement, is_confirmed: bool) -> None:
        if is_confirmed:
            job._writer.is_settled = True
            self._forget(job)
        if settlement.answers:
            settlement.answers.put(is_confirmed)
        elif not is_confirmed:
            spawn(partial(self._conclude, job, json.loads(settlement.data)["result"]))

    def _has_expired(self) -> bool:
        return steady_time() >= self._held_until

    def check_lease(self) -> None:
        if not self._reason and self._worker.session.closed.is_set():
            # Calls fail from then on, before this consumer is closed.
            self.abort(ClusterError("SHUTTING_DOWN", "The worker is closed"))
        if not self._reason and self._has_expired():
            self.abort(ClusterError("LEASE_NOT_FOUND", "No heartbeat was confirmed in time"))

    def _supervise(self) -> None:
        """Enforces the lease and the run timeouts, in a thread that no network call can delay."""
        with self._changed:
            while self.jobs or not self._retired.is_set():
                now, wake_at = steady_time(), self._held_until
                for job in self.jobs.values():
                    if job.deadline <= now:
                        job._abort(is_timeout=True)
                    else:
                        wake_at = min(wake_at, job.deadline)
                self._wake_at = wake_at
                self._changed.wait(None if self._reason else wake_at - now)
                self.check_lease()
        self.close(Deadline(HEARTBEAT_S))

    def _send_heartbeats(self) -> None:
        """Goes on after a loss: if the cluster was merely down, jobs stay held until they stop."""
        try:
            while not self.ended.wait(min(HEARTBEAT_S, self._lease_s / 3)):
                sent_at = steady_time()
                reply = complete(self.send({"op": "heartbeat", "consumer": self._id}))
                self.appends |= reply.get("appends", False)
                with self._changed:
                    self.check_lease()  # A handler may have seen it expire.
                    self._held_until = sent_at + self._lease_s
                    for token in self.jobs.keys() & reply["cancelled"]:
                        self.jobs[token]._abort()
        except ClusterError as error:
            self.abort(error)
