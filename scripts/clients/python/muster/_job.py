"""Jobs: as they are enqueued, and as a handler holds them."""

from __future__ import annotations

import inspect
import json
import math
import threading
import time
import traceback
from collections import Counter
from contextlib import contextmanager, suppress
from datetime import datetime
from typing import Any, Callable, Iterable, Iterator, NamedTuple

from ._codec import Message, without_none
from ._deadline import Cancellation
from ._errors import ERROR_CHARACTERS, ClusterError, error_from, error_text
from ._kv import Compare

DRAIN_S = 10  # For running jobs at shutdown, and for the running steps of a failed attempt.
NUMBERED_STEP = "muster.step:"  # Begins the key of a step that cannot be stored under its name.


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
        self._unstorable: tuple[BaseException, str] | None = None  # The last error, and of what.
        self._steps_changed = threading.Condition()  # Guards the fields below.
        self._step_counts: Counter[str] = Counter()
        self._failed_steps: dict[str, list[str]] = {}  # Keys that the next steps of a name reuse.
        self._running_steps = 0

    def step(self, name: str, action: Callable[[], Any]) -> Any:
        """Runs `action` unless an earlier attempt did, and saves its JSON value.

        Steps with one name are matched in the order of their calls; one that raises does not count.
        """
        with self._stepping(name) as key:
            if self._needs_step(key):
                self._save_step(key, action())
            return self._step_value(key)

    def save(self, checkpoint: Any) -> None:
        """Replaces the checkpoint, which later attempts receive."""
        with self._mutex:
            with self._storing("checkpoint"):
                self._save(checkpoint=checkpoint)
            self.checkpoint = json.loads(json.dumps(checkpoint))

    def progress(self, progress: Any) -> None:
        """Reports progress, for `Queue.job` to show."""
        with self._storing("progress"):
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
        with self._storing("result"):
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

    def _run(
        self, handler: Callable[[Job], Any], on_failure: Callable[[BaseException, Job], object]
    ) -> None:
        try:
            result = handler(self)
            if inspect.iscoroutine(result):
                result.close()
                raise TypeError("The handler returned a coroutine: declare it with async def")
            # A handler that returns after an abort may have left its work unfinished.
            if not self.cancelled.is_set() and not self._is_settled:
                self.done(result)
            failure: BaseException = ClusterError("CANCELLED", "The job was told to stop")
        except BaseException as error:
            failure = error
            # The next attempt must not repeat concurrent steps that are about to finish.
            with self._steps_changed:
                self._steps_changed.wait_for(lambda: not self._running_steps, DRAIN_S)
        if self._is_settled:
            return
        if self._is_timed_out:
            failure = ClusterError("TIMEOUT", "The job ran longer than its run timeout")
        elif self.cancelled.is_set():
            return self.release()
        on_failure(failure, self)
        if self._unstorable and self._unstorable[0] is failure:
            self.dead(f"The {self._unstorable[1]} cannot be stored: {error_text(failure)}")
        elif _is_rejection(failure):
            self.dead(failure)
        else:
            self.fail(failure)

    @contextmanager
    def _storing(self, what: str) -> Iterator[None]:
        """Notes an error that every attempt would meet: if the handler raises it, the job dies."""
        try:
            yield
        except (TypeError, ValueError, RecursionError, ClusterError) as error:
            if not isinstance(error, ClusterError) or error.code in ("TOO_LARGE", "BAD_REQUEST"):
                self._unstorable = (error, what)
            raise

    @contextmanager
    def _stepping(self, name: str) -> Iterator[str]:
        """Yields the step's key in the checkpoint; see docs/reference/queue-protocol.md."""
        if not isinstance(name, str):
            raise TypeError("A step needs a string as its name")
        with self._steps_changed:
            if self._failed_steps.get(name):
                key = self._failed_steps[name].pop(0)
            else:
                count = self._step_counts[name] = self._step_counts[name] + 1
                is_plain = count == 1 and name != "__proto__" and not name.startswith(NUMBERED_STEP)
                key = name if is_plain else f"{NUMBERED_STEP}{name}#{count}"
            self._running_steps += 1
        try:
            yield key
        except BaseException:
            with self._steps_changed:
                self._failed_steps.setdefault(name, []).append(key)
            raise
        finally:
            with self._steps_changed:
                self._running_steps -= 1
                self._steps_changed.notify()

    def _needs_step(self, key: str) -> bool:
        steps = {} if self.checkpoint is None else self.checkpoint
        if not isinstance(steps, dict):
            raise TypeError("Steps need a checkpoint that is a dict")
        if key not in steps and self.cancelled.is_set():
            raise ClusterError("CANCELLED", "The job was told to stop")
        return key not in steps

    def _save_step(self, key: str, value: Any) -> None:
        with self._mutex:
            self.save({**(self.checkpoint or {}), key: value})

    def _step_value(self, key: str) -> Any:
        return json.loads(json.dumps(self.checkpoint[key]))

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


def _is_rejection(error: BaseException) -> bool:
    with suppress(BaseException):  # `code` may be a property that raises.
        return bool(getattr(error, "code", None) == "REJECT")
    return False


def _error_text(error: object) -> str:
    text = error_text(error)
    if isinstance(error, BaseException) and not isinstance(error, ClusterError):
        # The message comes first, since lists of jobs show only the beginning.
        text += "".join(traceback.format_tb(error.__traceback__))
    return text[:ERROR_CHARACTERS]
