"""Jobs: as they are enqueued, and as a handler holds them."""

from __future__ import annotations

import json
import math
import threading
import time
import traceback
from datetime import datetime
from typing import Any, Callable, Iterable, NamedTuple

from ._codec import Message, without_none
from ._deadline import Cancellation
from ._errors import ClusterError, error_from
from ._kv import Compare

JOB_ERROR_CHARACTERS = 4_096  # What the cluster keeps of an error.


def milliseconds(seconds: float | None) -> int | None:
    return None if seconds is None else math.ceil(round(seconds * 1_000, 3))


class NewJob(NamedTuple):
    """A job to enqueue. Times are in seconds; `queue` is only for `Job.done`."""

    body: Any
    id: str | None = None
    key: str | None = None
    priority: int | None = None
    delay: float | None = None
    at: datetime | float | None = None
    ttl: float | None = None
    queue: str | None = None


def job_fields(job: NewJob) -> Message:
    if not isinstance(job, NewJob):
        raise TypeError(f"Expected a muster.NewJob, not {type(job).__name__}")
    at = job.at.timestamp() if isinstance(job.at, datetime) else job.at
    return {
        "body": job.body,
        **without_none(id=job.id, key=job.key, priority=job.priority, queue=job.queue),
        **without_none(
            delayMs=milliseconds(job.delay), at=milliseconds(at), ttlMs=milliseconds(job.ttl)
        ),
    }


class Job:
    """A job that this process holds.

    Its methods retry until they are confirmed or the worker stops. They raise NOT_HELD once the job
    is settled or lost.
    """

    def __init__(
        self,
        queue: str,
        delivery: Message,
        timeout: float,
        send: Callable[[Message, str | None], Message],
    ) -> None:
        self.queue = queue
        self.message = delivery  # As received, with `dedupId`, `principal` and `schedule`.
        self.id: str = delivery["id"]
        self.token: str = delivery["token"]
        self.attempt: int = delivery["attempt"]
        self.body: Any = delivery["body"]
        self.key: str | None = delivery.get("key")
        self.traceparent: str | None = delivery.get("traceparent")
        self.checkpoint: Any = delivery.get("checkpoint")
        self.deadline = time.monotonic() + timeout
        self.cancelled = Cancellation()  # Set when the handler must stop.
        self._on_abort: Callable[[], object] = lambda: None
        self._send = send
        self._mutex = threading.RLock()  # Saves and settlements go one at a time.
        self._saves = 0
        self._is_settled = False
        self._is_timed_out = False

    def step(self, name: str, action: Callable[[], Any]) -> Any:
        """Runs `action` unless an earlier attempt did, and saves its JSON value."""
        if self._needs_step(name):
            self._save_step(name, action())
        return self._step_value(name)

    def save(self, checkpoint: Any) -> None:
        """Replaces the checkpoint, which later attempts receive."""
        with self._mutex:
            self._save(checkpoint=checkpoint)
            self.checkpoint = json.loads(json.dumps(checkpoint))

    def progress(self, progress: Any) -> None:
        """Reports progress, for `Queue.job` to show."""
        self._save(progress=progress)

    def done(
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
            "jobs": [{"queue": self.queue, **job_fields(job)} for job in jobs],
        }
        if any(then.values()):
            self._end({"op": "complete", "token": self.token, "result": result, "then": then})
        else:
            self._settle(action="done", result=result)

    def fail(self, error: object = "The handler failed") -> None:
        """Fails this attempt."""
        self._settle(action="fail", error=_error_text(error))

    def dead(self, error: object = "The handler rejected the job") -> None:
        """Gives up without further attempts."""
        self._settle(action="dead", error=_error_text(error))

    def release(self, delay: float = 0) -> None:
        """Returns it to the queue without counting an attempt."""
        self._settle(action="release", delayMs=milliseconds(delay))

    def _abort(self, is_timeout: bool = False) -> None:
        if not self.cancelled.is_set():
            self._is_timed_out = is_timeout
            self.cancelled.set()
            self._on_abort()

    def _run(self, handler: Callable[[Job], Any]) -> None:
        failure: BaseException | None = None
        try:
            result = handler(self)
            # A handler that returns after an abort may have left its work unfinished.
            if not self.cancelled.is_set() and not self._is_settled:
                self.done(result)
        except BaseException as error:
            failure = error
        if self._is_settled:
            return
        if self._is_timed_out:
            self.fail("The job ran longer than its run timeout")
        elif self.cancelled.is_set():
            self.release()
        elif getattr(failure, "code", None) == "REJECT":
            self.dead(failure)
        else:
            self.fail(failure)

    def _needs_step(self, name: str) -> bool:
        steps = {} if self.checkpoint is None else self.checkpoint
        if not isinstance(steps, dict) or not isinstance(name, str):
            raise TypeError("A step needs a string as its name, and a checkpoint that is a dict")
        if name not in steps and self.cancelled.is_set():
            raise ClusterError("CANCELLED", "The job was told to stop")
        return name not in steps

    def _save_step(self, name: str, value: Any) -> None:
        with self._mutex:
            self.save({**(self.checkpoint or {}), name: value})

    def _step_value(self, name: str) -> Any:
        return json.loads(json.dumps(self.checkpoint[name]))

    def _save(self, **fields: Any) -> None:
        with self._mutex:
            self._saves += 1
            self._send({"op": "save", "token": self.token, "version": self._saves, **fields}, None)

    def _settle(self, **fields: Any) -> None:
        self._end({"op": "settle", "settle": [{"token": self.token, **fields}]})

    def _end(self, request: Message) -> None:
        with self._mutex:
            if self._is_settled:
                raise ClusterError("NOT_HELD", f"Job {self.id} was already settled")
            try:
                if refused := self._send(request, self.traceparent).get("refused"):
                    raise error_from(refused[self.token])
            except ClusterError as error:
                # `settled` means that an attempt whose reply was lost took effect.
                if error.code != "NOT_HELD" or not (error.details or {}).get("settled"):
                    raise
            self._is_settled = True


def _error_text(error: object) -> str:
    if not isinstance(error, BaseException) or isinstance(error, ClusterError):
        return str(error)[:JOB_ERROR_CHARACTERS]
    # The message comes first, since lists of jobs show only the beginning.
    lines = traceback.format_exception_only(type(error), error)
    return "".join(lines + traceback.format_tb(error.__traceback__))[:JOB_ERROR_CHARACTERS]
