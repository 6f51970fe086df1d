"""Jobs: as they are enqueued, and as a handler holds them."""

from __future__ import annotations

import inspect
import threading
import weakref
from contextlib import contextmanager
from datetime import datetime
from typing import Any, Callable, Iterable, Iterator, NamedTuple

from ._codec import Message, encode_part, json_copy, milliseconds, without_none
from ._deadline import Expiry, steady_time
from ._errors import ClusterError, error_from, error_text
from ._job_run import JobRun, Suspended
from ._job_writer import JobHolder, JobWriter
from ._kv import Compare
from ._operations import blocking, complete
from ._options import epoch_milliseconds
from ._step_records import code_of, job_error_text
from ._steps import STEP_BACKOFF_S, ChildOutcome, JobSteps, Signal, StepDriver

SETTLEMENT_DEPTH = 4  # Its level in a message.


class NewJob(NamedTuple):
    """A job to enqueue. Times are in seconds; `queue` is for `Job.done` and `Job.children`."""

    body: Any
    id: str | None = None
    key: str | None = None
    priority: int | None = None
    delay: float | None = None
    at: datetime | float | None = None
    ttl: float | None = None
    queue: str | None = None
    group: str | None = None
    reuse_id: bool = False


def job_fields(job: NewJob) -> Message:
    if not isinstance(job, NewJob):
        raise TypeError(f"Expected a muster.NewJob, not {type(job).__name__}")
    at = epoch_milliseconds("at", job.at)
    return {
        "body": job.body,
        **without_none(id=job.id, key=job.key, priority=job.priority, queue=job.queue),
        **without_none(group=job.group, reuseId=job.reuse_id or None),
        **without_none(delayMs=milliseconds(job.delay), at=at, ttlMs=milliseconds(job.ttl)),
    }


class Job:
    """A job that this process holds.

    Its methods retry until they are confirmed or the worker stops. They raise NOT_HELD once the job
    is settled or lost.

    `sleep`, `wait_for` and `children` park the job: they raise `Suspended`, and the handler later
    runs again from the top, where they and finished steps return at once.
    """

    def __init__(self, queue: str, delivery: Message, timeout: float, holder: JobHolder) -> None:
        self.queue = queue
        self.message = delivery  # As received, with `dedupId`, `principal` and `schedule`.
        self.id: str = delivery["id"]
        self.token: str = delivery["token"]
        self.attempt: int = delivery["attempt"]
        self.body: Any = delivery["body"]
        self.key: str | None = delivery.get("key")
        self.group: str | None = delivery.get("group")
        self.traceparent: str | None = delivery.get("traceparent")
        self._checkpoint: Any = delivery.get("checkpoint")
        self.deadline = steady_time() + timeout
        self.cancelled = Expiry()  # Set when the handler must stop.
        self._is_aborted = False
        self._on_abort: Callable[[], object] = lambda: None
        self._holder = holder
        self._writer = JobWriter(self.token, holder, self.cancelled)
        self._is_timed_out = False
        self._settler: threading.Thread | None = None  # Set while `_conclude` runs.
        self._failure: BaseException | None = None
        self._has_succeeded = False
        self._state = JobRun(self.cancelled)
        self._built_steps: JobSteps | None = None
        if "workflow" in delivery or self._checkpoint is not None:
            self._build_steps()

    @property
    def _steps(self) -> JobSteps:
        return self._built_steps or self._build_steps()

    def _build_steps(self) -> JobSteps:
        """Steps read the checkpoint as it was delivered. A job without one may never need them."""
        with self._state.changed:
            if self._built_steps is None:
                # They have cycles, which must not keep the body until the garbage collector runs.
                job = weakref.proxy(self)
                self._built_steps = JobSteps(job, self._holder, self._writer, self._state)
            return self._built_steps

    @property
    def checkpoint(self) -> Any:
        """The last one saved, or None."""
        checkpoint = self._checkpoint
        self._writer.is_checkpoint_stored = False  # Only now: another thread may be saving.
        return checkpoint

    @checkpoint.setter
    def checkpoint(self, checkpoint: Any) -> None:
        self._checkpoint = checkpoint
        self._writer.is_checkpoint_stored = False

    def step(
        self,
        name: str,
        action: Callable[[], Any],
        *,
        attempts: int | None = None,
        backoff: float = STEP_BACKOFF_S,
    ) -> Any:
        """Runs `action` unless an earlier attempt did, and stores its JSON value.

        Steps with one name are matched in the order of their calls; one that raises does not count.
        With `attempts` it is retried after `backoff` seconds, doubling each time, and its last
        error is recorded and raised as a `StepError`.
        """
        driver = StepDriver(self._state)
        return driver.complete(self._steps.step(driver, name, action, attempts, backoff))

    def sleep(self, name: str, seconds: float) -> None:
        """Waits for up to 366 days."""
        driver = StepDriver(self._state)
        driver.complete(self._steps.sleep(driver, name, seconds))

    def wait_for(
        self, name: str, *, signal: str | None = None, timeout: float | None = None
    ) -> Signal | None:
        """Waits for a signal, by default `name`, which may have come already. None on timeout."""
        driver = StepDriver(self._state)
        return driver.complete(self._steps.wait_for(driver, name, signal, timeout))

    def children(self, name: str, jobs: Iterable[NewJob]) -> list[ChildOutcome]:
        """Enqueues up to 1,000 jobs once, waits until all end, and returns their outcomes."""
        driver = StepDriver(self._state)
        return driver.complete(self._steps.children(driver, name, self._job_fields(jobs)))

    def parallel(self, *branches: Callable[[], Any]) -> list[Any]:
        """Calls each function in a thread, and returns their results.

        The job parks only when all have ended or wait. If one has raised by then, so does this.
        """
        return self._state.parallel(branches)

    @blocking
    async def log(self, message: object) -> None:
        """Adds a line to its log, which keeps the last 16 KiB. Does nothing during replay."""
        await self._steps.log(message)

    @blocking
    async def save(self, checkpoint: Any) -> None:
        """Replaces the checkpoint, which later attempts receive."""
        await self._save_checkpoint(checkpoint)

    @blocking
    async def progress(self, progress: Any) -> None:
        """Reports progress, for `Queue.job` to show."""
        with self._storing("progress"):
            await self._save(progress=progress)

    @blocking
    async def done(
        self,
        result: Any = None,
        *,
        compare: Iterable[Compare] = (),
        keys: Iterable[Message] = (),
        jobs: Iterable[NewJob] = (),
    ) -> None:
        """Finishes it, atomically with key writes and new jobs. After an error it is still held."""
        then = {
            "if": [condition._asdict() for condition in compare],
            "keys": [*keys],
            "jobs": self._job_fields(jobs),
        }
        with self._storing("result"):
            if any(then.values()):
                await self._end(
                    {"op": "complete", "token": self.token, "result": result, "then": then}
                )
            else:
                await self._settle(action="done", result=result)

    @blocking
    async def fail(self, error: object = "The handler failed") -> None:
        """Fails this attempt."""
        await self._steps.retract_failures(error)
        await self._settle(action="fail", error=job_error_text(error))

    @blocking
    async def dead(self, error: object = "The handler rejected the job") -> None:
        """Gives up without further attempts."""
        await self._steps.retract_failures(error)
        action = "fail" if self._steps.has_failed_to_compensate else "dead"
        await self._settle(action=action, error=job_error_text(error))

    @blocking
    async def release(self, delay: float = 0) -> None:
        """Returns it to the queue without counting an attempt."""
        await self._steps.retract_failures(None)
        await self._settle(action="release", delayMs=milliseconds(delay))

    def _abort(self, is_timeout: bool = False) -> None:
        if not self._is_aborted:
            self._is_aborted, self._is_timed_out = True, is_timeout
            self.cancelled.set()
            self._on_abort()
            self._state.notify()

    def _call(self, handler: Callable[[Job], Any]) -> Any:
        if "workflow" in self.message:
            complete(self._steps.load())
        result = handler(self)
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError("The handler returned a coroutine: declare it with async def")
        return result

    @property
    def _has_unmoved_steps(self) -> bool:
        return self._built_steps is not None and self._built_steps.has_unmoved_steps

    @property
    def _ends_at_once(self) -> bool:
        """Whether `_end_run` will not block."""
        return not self._state.running and not self._has_unmoved_steps

    def _end_run(self, failure: BaseException | None) -> None:
        """Follows the handler, and decides whether the run has failed."""
        self._state.finish(has_failed=failure is not None)
        if self._has_unmoved_steps and not self._writer.is_settled:
            complete(self._steps.finish())
        self._state.close()
        ending = self._state.ending
        if isinstance(ending, BaseException):
            failure = ending
        elif ending:
            failure = None
        elif failure is not None and self._steps.is_compensating and _is_cancellation(failure):
            failure = self._steps.unfinished_compensation()
        self._failure = failure
        # A handler that returns after an abort may have left its work unfinished.
        self._has_succeeded = failure is None and not self.cancelled.is_set()

    def _plain_settlement(self, result: Any) -> bytes | None:
        """Returns the settlement of a job that is simply done. Others need `_conclude`."""
        writer = self._writer
        if (
            not self._has_succeeded
            or self._state.ending
            or writer.is_settled
            or not writer.turn.is_free
        ):
            return None
        try:
            done = {"token": self.token, "action": "done", "result": result}
            return encode_part(done, SETTLEMENT_DEPTH)
        except Exception:
            return None

    def _conclude(self, result: Any, on_failure: Callable[[BaseException, Job], object]) -> None:
        """Settles the job after `_end_run`, and blocks until that is confirmed."""
        self._settler = threading.current_thread()
        try:
            self._settle_run(result, on_failure)
        finally:
            self._settler = None  # The thread goes on to other work.

    def _settle_run(self, result: Any, on_failure: Callable[[BaseException, Job], object]) -> None:
        failure, ending = self._failure, self._state.ending
        if self._has_succeeded and not self._writer.is_settled:
            try:
                if isinstance(ending, dict):
                    if ending["action"] == "park":
                        complete(self._steps.save_notes())
                    complete(self._settle(**ending))
                else:
                    self.done(result)
            except Exception as error:
                failure = self._steps.failure_of("waits", error) if ending else error
        if self._writer.is_settled:
            return
        if self._is_timed_out:
            failure = ClusterError("TIMEOUT", "The job ran longer than its run timeout")
        elif self.cancelled.is_set() or failure is None:
            return self.release()
        on_failure(failure, self)
        # The engine would turn `dead` into `cancelled`, which hides that compensation has failed.
        give_up = self.fail if self._steps.is_cancelled else self.dead
        if self._writer.unstorable and self._writer.unstorable[0] is failure:
            give_up(f"The {self._writer.unstorable[1]} cannot be stored: {error_text(failure)}")
        elif code_of(failure) == "REJECT":
            give_up(failure)
        else:
            self.fail(failure)

    @contextmanager
    def _storing(self, what: str) -> Iterator[None]:
        """Notes an error that every attempt would meet: if the handler raises it, the job dies."""
        try:
            yield
        except (TypeError, ValueError, RecursionError, ClusterError) as error:
            if not isinstance(error, ClusterError) or error.code in ("TOO_LARGE", "BAD_REQUEST"):
                self._writer.unstorable = (error, what)
            raise

    def _job_fields(self, jobs: Iterable[NewJob]) -> list[Message]:
        return [{"queue": self.queue, **job_fields(job)} for job in jobs]

    async def _save_checkpoint(self, checkpoint: Any) -> None:
        self._build_steps()
        async with self._writer.turn:
            self._writer.is_checkpoint_stored = False
            with self._storing("checkpoint"):
                await self._save(checkpoint=checkpoint)
            self._writer.is_checkpoint_stored = True
            self._checkpoint = json_copy(checkpoint)

    async def _save(self, **fields: Any) -> None:
        async with self._writer.turn:
            self._check_unsuspended()
            await self._holder.send({"op": "save", **self._writer.next_write(), **fields})

    def _check_unsuspended(self) -> None:
        if self._state.ending is not None and threading.current_thread() is not self._settler:
            raise Suspended

    async def _settle(self, **fields: Any) -> None:
        settlement = {"token": self.token, **fields}
        # A take that carries a failure is not given that job again.
        if threading.current_thread() is self._settler:
            data = encode_part(settlement, SETTLEMENT_DEPTH)
            async with self._writer.turn:
                if not self._writer.is_settled and await self._holder.settle_with_take(
                    self.token, data
                ):
                    return
        await self._end({"op": "settle", "settle": [settlement]})

    async def _end(self, request: Message) -> None:
        async with self._writer.turn:
            self._check_unsuspended()
            if self._writer.is_settled:
                raise ClusterError("NOT_HELD", f"Job {self.id} was already settled")
            try:
                if refused := (await self._holder.send(request, self.traceparent)).get("refused"):
                    raise error_from(refused[self.token])
            except ClusterError as error:
                # `settled` means that an attempt whose reply was lost took effect.
                if error.code != "NOT_HELD" or not (error.details or {}).get("settled"):
                    raise
            self._writer.is_settled = True


def _is_cancellation(error: BaseException) -> bool:
    if type(error).__name__ == "ExceptionGroup":  # From a TaskGroup, since Python 3.11.
        return all(map(_is_cancellation, getattr(error, "exceptions", ())))
    return code_of(error) == "CANCELLED"
