"""Taking jobs under a lease, and running each in a thread."""

from __future__ import annotations

import math
import threading
from contextlib import suppress
from functools import partial
from typing import Any, Callable

from ._codec import Message
from ._deadline import Cancellation, Deadline, steady_time
from ._errors import ClusterError, log_error
from ._job import Job
from ._session import STATE_TIMEOUT_S, Session
from ._threads import is_main_thread, spawn

QUEUE_SERVICE = "muster.queue"
HEARTBEAT_S = 1.0  # Also the time until a running job hears of its cancellation.
TAKE_WAIT_MS = 5_000  # Also how long a lost reply can go unnoticed.
CONSUMER_MARGIN_S = 0.2  # The most that a stall of the master takes from a lease.
ABORT_GRACE_S = 1.0  # For aborted handlers at shutdown. Then their jobs are released anyway.


def _call_back(name: str, callback: Callable[..., object], *arguments: object) -> None:
    """Nothing that a callback raises may end the heartbeats or leave a job unsettled."""
    try:
        callback(*arguments)
    except BaseException as error:
        if isinstance(error, (KeyboardInterrupt, SystemExit)) and is_main_thread():
            raise  # It may come from a signal handler, and ends `work` with a drain.
        log_error(f"{name} failed", error)


class JobWorker:
    """Runs a queue's jobs under one lease after another."""

    def __init__(
        self,
        session: Session,
        queue: str,
        handler: Callable[[Job], Any],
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

    def wait_for_slots(self, deadline: Deadline) -> int:
        while True:
            self.slot_freed.clear()
            deadline.check()
            if free := self._concurrency - sum(len(each.jobs) for each in self.consumers.copy()):
                return free
            deadline.narrow(math.inf, self.slot_freed).sleep(math.inf)

    def send(self, deadline: Deadline, request: Message, traceparent: str | None = None) -> Message:
        """Retries a request until the deadline, and reports an outage now and then."""
        body = {**request, "queue": self.queue}
        while True:
            try:
                attempts = deadline.narrow(STATE_TIMEOUT_S)
                return self.session.request(body, attempts, QUEUE_SERVICE, traceparent=traceparent)
            except ClusterError as error:
                if not error.retryable or not deadline.remaining:
                    raise
                self.report(error)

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
        self.jobs: dict[str, Job] = {}
        self.ended = Cancellation()
        self._worker = worker
        self._id: str = opened["consumer"]
        self._lease_s: float = opened["leaseMs"] / 1_000 - CONSUMER_MARGIN_S
        self._held_until = sent_at + self._lease_s
        self._retired = Cancellation()
        self._reason: ClusterError | None = None
        self._changed = threading.Condition()  # Guards `jobs`, `_reason` and aborts.
        self._closing = threading.Lock()
        worker.consumers.add(self)
        worker.session.on_close.add(self.close)
        spawn(self._send_heartbeats)
        spawn(self._supervise)

    def send(self, request: Message, traceparent: str | None = None) -> Message:
        return self._worker.send(Deadline(None, self.ended), request, traceparent)

    def report(self, error: ClusterError) -> None:
        self._worker.report(error)

    def take_jobs(self, deadline: Deadline) -> None:
        """Starts jobs until it raises the reason to stop."""
        deadline = deadline.narrow(math.inf, self._retired)
        take = {"op": "take", "consumer": self._id, "cursor": 0, "waitMs": TAKE_WAIT_MS}
        take["workflows"] = True  # This library reads the records of jobs.
        try:
            while True:
                take["max"] = self._worker.wait_for_slots(deadline)
                reply = self._worker.send(deadline, take)
                take["cursor"] = reply["cursor"]
                self._start(reply)
        except ClusterError as error:
            if not deadline.cancelled:
                self.abort(error)
            raise self._reason or error from None
        finally:
            with self._changed:
                self._retired.set()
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
            with suppress(ClusterError):
                self._worker.send(deadline, {"op": "close", "consumer": self._id})
            self.ended.set()
        self._worker.session.on_close.discard(self.close)
        self._worker.consumers.discard(self)

    def _start(self, reply: Message) -> None:
        with self._changed:
            self.check_lease()  # After a pause, these jobs may belong to another consumer.
            for delivery in [] if self._reason else reply["jobs"]:
                job = Job(self._worker.queue, delivery, reply["runTimeoutMs"] / 1_000, self)
                job.cancelled.is_due = self._has_expired
                spawn(partial(self._run, job))
                self.jobs[job.token] = job
            self._changed.notify()

    def _run(self, job: Job) -> None:
        try:
            job._run(self._worker.handler, self._worker.report_failure)
        except ClusterError as error:
            if not self._reason:
                self._worker.report(error)
        finally:
            with self._changed:
                self.jobs.pop(job.token, None)
                self._changed.notify()
            self._worker.slot_freed.set()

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
                self._changed.wait(None if self._reason else wake_at - now)
                self.check_lease()
        self.close(Deadline(HEARTBEAT_S))

    def _send_heartbeats(self) -> None:
        """Goes on after a loss: if the cluster was merely down, jobs stay held until they stop."""
        try:
            while not self.ended.wait(min(HEARTBEAT_S, self._lease_s / 3)):
                sent_at = steady_time()
                reply = self.send({"op": "heartbeat", "consumer": self._id})
                with self._changed:
                    self.check_lease()  # A handler may have seen it expire.
                    self._held_until = sent_at + self._lease_s
                    for token in self.jobs.keys() & reply["cancelled"]:
                        self.jobs[token]._abort()
        except ClusterError as error:
            self.abort(error)
