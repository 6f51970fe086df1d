"""Steps and waits, by the rules of "What a library does" in scripts/spec/workflows.md."""

from __future__ import annotations

from contextlib import asynccontextmanager, suppress
from contextvars import ContextVar
from typing import (
    Any,
    AsyncIterator,
    Awaitable,
    Callable,
    Coroutine,
    NamedTuple,
    NoReturn,
    Protocol,
)

from ._codec import Message, json_copy, milliseconds
from ._deadline import Expiry, steady_time
from ._errors import ClusterError, error_text
from ._job_run import DRAIN_S, JobRun, Suspended
from ._job_writer import JobHolder, JobWriter
from ._operations import T, complete
from ._step_calls import StepCalls
from ._step_errors import error_of_record, recorded_error
from ._step_notes import StepNote
from ._step_records import (
    NUMBERED_STEP,
    STEPS_MARK,
    FloatNames,
    StepRecords,
    clip,
    code_of,
    is_note,
    record_name,
    step_error_fields,
)
from ._step_scope import StepCall, StepScope

STEP_BACKOFF_S = 1.0  # The pause after a step's first failure. It doubles each time.
MAX_STEP_BACKOFF_MS = 3_600_000
MAX_WAIT_S = 366 * 86_400  # The cluster's limit.
BACKOFF_ERROR_CHARACTERS = 256  # Many steps may fail at once, and park in one request.
STEP_NAME_CHARACTERS = 1_024  # The cluster's limit for a record.
LOG_LINE_CHARACTERS = 2_048  # The cluster's limit.
WRITE_RECORDS = 1_000  # The most in one write.
WRITE_NOTES = 16  # The most in one write: each may hold a long message.
NO_ROOM_DELAY_MS = 5_000  # For a job whose children found their queue full.

# Set while a step's action runs, also in the tasks and branches that it starts.
_stepping: ContextVar[StepScope | None] = ContextVar("muster_step", default=None)


class SteppedJob(Protocol):
    """What steps need of their job."""

    id: str
    queue: str
    message: Message
    traceparent: str | None
    _checkpoint: Any
    cancelled: Expiry

    async def _save_checkpoint(self, checkpoint: Any) -> None: ...


class Signal(NamedTuple):
    """What `Job.wait_for` received."""

    value: Any


class ChildOutcome(NamedTuple):
    """How a child ended: its `state` is "done", "dead" or "cancelled"."""

    id: str
    state: str
    result: Any = None
    error: str | None = None


class StepDriver:
    """How steps call and wait in a thread. These coroutines never yield; asyncio's do."""

    def __init__(self, run: JobRun) -> None:
        self._run = run
        self._stop_iteration: StopIteration | None = None

    async def call(self, action: Callable[[], Any]) -> Any:
        try:
            return action()
        except StopIteration as error:  # A coroutine turns it into a RuntimeError.
            self._stop_iteration = error
            raise

    async def send(self, request: Coroutine[Any, Any, T]) -> T:
        return complete(request)

    async def meet_branches(self, have_arrived: Callable[[], bool]) -> None:
        # Another branch may never arrive, as when this one holds a semaphore that it needs.
        self._run.wait_until(have_arrived, DRAIN_S)

    def complete(self, operation: Coroutine[Any, Any, T]) -> T:
        try:
            operation.send(None)
        except StopIteration as returned:
            result: T = returned.value
            return result
        except Suspended:
            self._run.suspend_thread()
        except RuntimeError:
            if self._stop_iteration is None:
                raise
            raise self._stop_iteration from None
        raise AssertionError("A blocking step yielded")


class JobSteps:
    """The steps and waits of one run.

    Steps go to the checkpoint until the job needs records. Once the handler has used a wait or
    `attempts`, a step returns, raises the application's error or CANCELLED, or raises `Suspended`.
    History alone must not do that: a handler with only plain steps expects an error.
    """

    def __init__(self, job: SteppedJob, holder: JobHolder, writer: JobWriter, run: JobRun) -> None:
        self._job, self._holder, self._writer, self._run = job, holder, writer, run
        self._calls = StepCalls(self._pass_note)
        self._records = StepRecords()
        self._is_recording = "workflow" in job.message
        self._is_workflow = False  # Whether an interrupted step raises `Suspended`.
        self._passed: list[str] = []  # Keys in the checkpoint that this run has passed, in order.
        self._replays_until: str | None = None  # The latest record's name, until the run is there.
        self._has_run_step = False
        self._owes_cancellation = False
        self._cancelling: list[str] = []  # The steps and waits that get the owed cancellation.
        self.is_cancelled = bool(job.message.get("workflow", {}).get("cancelled"))
        # While the latest call raised CANCELLED after a failure: its name, and the failed step's.
        self._interrupted: tuple[str, str] | None = None
        self._read_saved_names()
        self._read_checkpoint_notes()

    @property
    def is_compensating(self) -> bool:
        return bool(self._records.cancelled)

    @property
    def has_failed_to_compensate(self) -> bool:
        return self.is_cancelled and self._calls.root.has_just_failed

    @property
    def has_unmoved_steps(self) -> bool:
        """Whether `finish` has anything to store."""
        return self._is_recording and bool(self._passed)

    async def load(self) -> None:
        """Reads all records of a delivery with `workflow`, before the handler starts."""
        page = workflow = self._job.message["workflow"]
        self._records.add(workflow["records"])
        while page["next"] is not None:
            async with self._storing("steps"):
                page = await self._writer.send(
                    {"op": "steps", "id": self._job.id, "from": page["next"]}
                )
            self._records.add(page["records"])
        self._read_saved_names()
        self._read_checkpoint_notes()
        for note in self._records.notes:
            next_work = self._records.next_work.get(note["index"])
            precedes_wait = note["index"] < self._records.last_wait_index
            self._calls.notes.add(
                note["name"], StepNote(note.get("value"), precedes_wait, next_work)
            )
        self._is_workflow, self._replays_until = self._records.has_waits, self._records.last_name
        self._owes_cancellation = self.is_cancelled and not self.is_compensating

    async def step(
        self,
        driver: StepDriver,
        name: str,
        action: Callable[[], Any],
        attempts: int | None,
        backoff: float,
    ) -> Any:
        backoff_ms = _wait_ms("backoff", backoff)
        if attempts is not None:
            if not isinstance(attempts, int) or attempts < 1:
                raise ValueError(f"Invalid attempts {attempts}: expected a positive integer")
            self._prepare_wait(name)
        call, main = self._recall(name, "step")
        key, recorded, is_inner = call.slot.key, call.recorded, call.scope.outer is not None
        if main is not None or key in self._saved():
            outcome = main or {"value": self._pass(key)}
            if not outcome.get("error"):  # The value may belong to a later call of the name.
                await self._warn_if_replaced(driver, call)
            if (
                is_inner and self._calls.notes.unsaved
            ):  # An earlier version saved it without a note.
                await driver.send(self._store(call, self.save_notes()))
            return self._value_of(call, outcome)
        backoffs = self._records.backoffs.get(recorded, [])
        is_pausing = bool(backoffs) and not self._records.outcomes_of(backoffs[-1])
        handles_failure = call.follows_failure or bool(backoffs and call.scope.failures)
        # Before the end of the replay, this step has raised in an earlier run and was caught.
        is_due = is_pausing or self._replays_until is None
        if self._owes_cancellation and is_due and not handles_failure and not is_inner:
            await self._cancel(driver, call, "step")
        if is_pausing:
            self._run.block({"type": "recorded", "index": backoffs[-1]["index"]})
        with self._run.busy():
            if self._calls.notes.unsaved:
                await driver.send(self._store(call, self.save_notes()))
            started_at, attempt = steady_time(), len(backoffs) + 1
            record: Message = {"type": "step", "name": recorded}
            scope = StepScope(self._calls, call)
            try:
                value = record["value"] = await self._call(driver, scope, action)
                if self._owes_cancellation:  # This run may never reach the latest record now.
                    self._replays_until = None
                if not self._is_recording and await driver.send(self._save_step(key, value)):
                    return self._value_of(call, {"value": self._pass(key)})
            except BaseException as error:
                if self._is_workflow and isinstance(error, Exception):
                    self._holder.check_lease()
                    self._run.check_live()
                with self._run.changed:
                    self._calls.failures.retract(scope, error, False)
                    if attempts is None or not isinstance(error, Exception):
                        self._calls.failures.save(call, error)
                        raise
                if attempt < attempts and code_of(error) != "REJECT":
                    longest = max(backoff_ms, MAX_STEP_BACKOFF_MS)
                    ms = min(backoff_ms << min(attempt - 1, 40), longest)
                    brief = step_error_fields(error, BACKOFF_ERROR_CHARACTERS)
                    self._run.block({"type": "backoff", "name": recorded, "ms": ms, "error": brief})
                record["error"] = recorded_error(error)
            record["durationMs"] = round((steady_time() - started_at) * 1_000)
            if attempt > 1:
                record["attempts"] = attempt
            await driver.send(self._store(call, self._append([record])))
            if "error" not in record:
                await self._warn_if_replaced(driver, call)
            return self._value_of(call, json_copy(record))

    async def sleep(self, driver: StepDriver, name: str, seconds: float) -> None:
        await self._wait(driver, name, {"type": "sleep", "ms": _wait_ms("duration", seconds)})

    async def wait_for(
        self, driver: StepDriver, name: str, signal: str | None, timeout: float | None
    ) -> Signal | None:
        wait: Message = {"type": "wait", "signal": name if signal is None else signal}
        if timeout is not None:
            wait["timeoutMs"] = _wait_ms("timeout", timeout)
        (outcome,) = await self._wait(driver, name, wait)
        return Signal(outcome["value"]) if outcome["type"] == "signal" else None

    async def children(
        self, driver: StepDriver, name: str, jobs: list[Message]
    ) -> list[ChildOutcome]:
        ended = await self._wait(driver, name, {"type": "children", "jobs": jobs}) if jobs else []
        return [
            ChildOutcome(child["id"], child["state"], child.get("result"), child.get("error"))
            for child in ended
        ]

    async def log(self, message: object) -> None:
        if (self._replays_until is None or self._has_run_step) and not self._run.is_over:
            try:
                await self._writer.record(log=[clip(str(message), LOG_LINE_CHARACTERS)])
            except ClusterError as error:
                await self._holder.report(error)

    async def finish(self) -> None:
        """Stores what remains to be stored once the handler has ended."""
        with suppress(Suspended):
            async with self._storing("step"):
                await self._append([])

    def unfinished_compensation(self) -> ClusterError | None:
        """Returns the error of a handler that ends with CANCELLED, unless it ends as cancelled."""
        if self._interrupted is None:
            return None
        name, failed = self._interrupted
        return ClusterError(
            "CANCELLED",
            f'Cancelled at "{name}" after step "{failed}" had failed, so compensation may be '
            "unfinished; to continue it: "
            f"muster queue retry {self._job.queue} {self._job.id} --from {name}",
        )

    async def retract_failures(self, error: object) -> None:
        """The handler gives up this attempt, so the next retries the steps that it failed on."""
        if self._run.ending is not None or self._writer.is_settled:
            return
        with self._run.changed:
            if not self.is_cancelled:
                self._calls.failures.retract(
                    self._calls.root, error, self._replays_until is not None
                )
            elif self._interrupted is None:
                self._calls.failures.retract_latest(self._calls.root)
        try:
            await self.save_notes()
        except ClusterError as refusal:  # The next attempt fails in the same way, and tries again.
            await self._holder.report(refusal)
        except TypeError:  # The handler has replaced the checkpoint, and so the notes.
            pass

    async def save_notes(self) -> None:
        """Stores the new notes. After an abort there are none: it may have caused a failure."""
        async with self._writer.turn:
            with self._run.changed:
                notes, self._calls.notes.unsaved = self._calls.notes.unsaved, {}
            if not notes or self._job.cancelled.is_set() or self._run.refusal is not None:
                return
            keyed = {NUMBERED_STEP + name: value for name, value in notes.items()}
            merged = {**self._saved(), **keyed}
            kept = {k: v for k, v in merged.items() if v is not None or k not in keyed}
            is_added = len(kept) == len(merged)
            if not self._is_recording and (
                (is_added and await self._extend(keyed)) or await self._save(kept)
            ):
                return self._passed.extend(keyed)
            records = [{"type": "step", "name": k, "value": v} for k, v in notes.items()]
            for start in range(0, len(records), WRITE_NOTES):
                await self._append(records[start : start + WRITE_NOTES])

    def failure_of(self, what: str, error: Exception) -> BaseException:
        """Returns what fails the attempt after a write or a park was refused."""
        code = error.code if isinstance(error, ClusterError) else "TOO_LARGE"
        if code == "TOO_LARGE":
            return ClusterError("REJECT", f"The {what} cannot be stored: {error_text(error)}")
        return error

    async def _call(self, driver: StepDriver, scope: StepScope, action: Callable[[], Any]) -> Any:
        self._holder.check_lease()  # After a stall, the timer that enforces it may be late.
        if self._is_workflow:
            self._run.check_live()
        elif self._job.cancelled.is_set():
            raise ClusterError("CANCELLED", "The job was told to stop")
        elif self._run.refusal is not None:  # A handler must not compensate for it.
            raise self._run.refusal
        self._has_run_step = True
        outer = _stepping.set(scope)
        try:
            return await driver.call(action)
        finally:
            _stepping.reset(outer)

    async def _warn_if_replaced(self, driver: StepDriver, call: StepCall) -> None:
        with self._run.changed:
            if not self._calls.divergence.claim_warning(call):
                return
        text = (
            f'Step "{call.name}" of job {self._job.id} in queue {self._job.queue} has succeeded, '
            "but an earlier run caught its error and did other work. Check whether work was done "
            "twice. The handler did not recognize the saved error: use only the error's class and "
            "its numbers and strings"
        )
        await driver.send(self._holder.report(ClusterError("BAD_REQUEST", text)))

    async def _wait(self, driver: StepDriver, name: str, wait: Message) -> list[Message]:
        self._prepare_wait(name)
        call, main = self._recall(name, wait["type"])
        recorded = call.recorded
        outcomes = self._records.outcomes_of(main) if main else []
        if outcomes and not (self._owes_cancellation and any("late" in each for each in outcomes)):
            if wait["type"] != "sleep":
                with self._run.changed:
                    call.scope.waited(call)
            return outcomes
        if self._owes_cancellation:
            await self._cancel(driver, call, wait["type"])
        with self._run.busy():
            self._run.check_live()
            if main is None and wait["type"] == "children":
                main = await driver.send(self._spawn(recorded, wait["jobs"]))
            if main is None:
                self._run.block({**wait, "name": recorded})
            self._run.block({"type": "recorded", "index": main["index"]})

    def _prepare_wait(self, name: str) -> None:
        if outer := self._scope().outer:
            raise TypeError(f'A step cannot wait: move "{name}" out of "{outer.name}"')
        self._is_recording = self._is_workflow = True

    def _recall(self, name: str, kind: str) -> tuple[StepCall, Message | None]:
        """Numbers the next step or wait with that name, and returns its record too."""
        with self._run.changed:
            if self._is_workflow and self._run.is_over:
                raise Suspended
            call = self._calls.begin(self._float_names.saved_as(name), self._scope())
            recorded = call.recorded
            if kind == "step":
                self._interrupted = None
                self._calls.failures.replay(call)
            if recorded == self._replays_until:
                self._replays_until = None
        if recorded in self._records.cancelled:
            raise self._cancellation(call, kind)
        main = self._records.main.get(recorded)
        if main is not None and main["type"] != kind:
            text = f'"{recorded}" is recorded as {main["type"]}, not as {kind}: rename it'
            self._run.stop(TypeError(text))
            raise Suspended
        return call, main

    async def _cancel(self, driver: StepDriver, call: StepCall, kind: str) -> NoReturn:
        """Raises the owed cancellation, in all branches together."""
        with self._run.busy():
            with self._run.changed:
                self._cancelling.append(call.recorded)
                self._run.notify()
            await driver.meet_branches(
                lambda: len(self._cancelling) >= self._run.branches or not self._owes_cancellation
            )
            await driver.send(self._store_cancellation())
        raise self._cancellation(call, kind)

    def _cancellation(self, call: StepCall, kind: str) -> ClusterError:
        # A wait after the failure of a step without `attempts` usually follows an optional step.
        failed = [f.call for f in self._calls.root.failures if kind == "step" or f.note is None]
        self._interrupted = (call.recorded, failed[-1].recorded) if failed else None
        return ClusterError("CANCELLED", "The job was cancelled")

    def _scope(self) -> StepScope:
        scope = _stepping.get()
        return scope if scope and scope.owner is self._calls else self._calls.root

    def _value_of(self, call: StepCall, record: Message) -> Any:
        with self._run.changed:
            if not record.get("error"):
                call.scope.returned(call)
                return record.get("value")
            error = error_of_record(record["error"])
            call.scope.failed(call, error)
        raise error

    def _read_saved_names(self) -> None:
        keys = self._job._checkpoint if isinstance(self._job._checkpoint, dict) else {}
        self._float_names = FloatNames({*keys, *self._records.main, *self._records.backoffs})

    def _read_checkpoint_notes(self) -> None:
        if isinstance(self._job._checkpoint, dict):
            for key, value in self._job._checkpoint.items():
                if key.startswith(NUMBERED_STEP) and is_note(key):
                    note = StepNote(value, self._records.last_wait_index >= 0)
                    self._calls.notes.add(record_name(key), note)

    def _pass_note(self, name: str) -> None:
        if NUMBERED_STEP + name in self._saved():
            self._passed.append(NUMBERED_STEP + name)

    async def _store_cancellation(self) -> None:
        async with self._writer.turn, self._storing("step"):
            self._run.check_live()
            names = [name for name in self._cancelling if name not in self._records.cancelled]
            await self._append([{"type": "cancelled", "name": name} for name in names])
            self._records.cancelled.update(names)
            self._owes_cancellation, self._has_run_step = False, True
            self._run.notify()

    def _saved(self) -> Message:
        steps = self._job._checkpoint
        if isinstance(steps, dict):
            return steps
        if steps is None or self._is_recording:
            return {}
        raise TypeError("Steps need a checkpoint that is a dict")

    async def _save_step(self, key: str, value: Any) -> bool:
        async with self._writer.turn:
            if self._saved().get(STEPS_MARK) is True and await self._extend({key: value}):
                return True
            return await self._save({**self._saved(), key: value, STEPS_MARK: True})

    async def _extend(self, added: Message) -> bool:
        """Sends only new keys, if it can. After an error, a whole save finds out what it means."""
        saved, writer = self._saved(), self._writer
        is_possible = self._holder.appends and writer.is_checkpoint_stored
        if not is_possible or self._run.ending is not None or any(key in saved for key in added):
            return False
        try:
            await writer.record(append=added)
        except BaseException as error:
            writer.is_checkpoint_stored = False
            if isinstance(error, Exception):
                return False
            raise
        merged = {**saved, **json_copy(added)}
        if any(key.isdigit() for key in added):  # A node puts such keys first.
            merged = {key: merged[key] for key in json_copy(dict.fromkeys(merged))}
        self._job._checkpoint = merged
        return True

    async def _save(self, checkpoint: Message) -> bool:
        """Replaces the checkpoint, unless that is too large."""
        try:
            await self._job._save_checkpoint(checkpoint)
        except ClusterError as error:
            if error.code not in ("TOO_LARGE", "BAD_REQUEST"):
                self._run.refusal = error
            if error.code != "TOO_LARGE":
                raise
            self._is_recording = True
            return False
        return True

    def _pass(self, key: str) -> Any:
        value = json_copy(self._saved()[key])
        self._passed.append(key)
        return value

    async def _store(self, call: StepCall, write: Awaitable[None]) -> None:
        """If that is refused, a workflow's run ends. In another run, no later step runs."""
        if self._is_workflow:
            async with self._storing("step"):
                return await write
        try:
            await write
        except Exception as error:
            with self._run.changed:
                self._calls.failures.save(call, error)
            if not isinstance(error, ClusterError):  # The value is not JSON.
                self._writer.unstorable = (error, "step")
                raise
            self._run.refusal = self.failure_of("step", error)
            raise self._run.refusal from None

    async def _append(self, records: list[Message]) -> None:
        """Stores records, after moving the steps that this run has passed out of the checkpoint."""
        async with self._writer.turn:
            while self._passed:
                keys, rest = self._passed[:WRITE_RECORDS], dict(self._saved())
                del self._passed[: len(keys)]
                moved = [
                    {"type": "step", "name": name, "value": rest.pop(key)}
                    for key, name in zip(keys, map(record_name, keys))
                    if key in rest and clip(name, STEP_NAME_CHARACTERS) == name
                ]
                if moved:
                    rest.pop(STEPS_MARK, None)
                    self._writer.is_checkpoint_stored = False
                    await self._writer.record(steps=moved, checkpoint=rest)
                    self._job._checkpoint = rest
            if records:
                await self._writer.record(steps=records)

    async def _spawn(self, name: str, jobs: list[Message]) -> Message:
        async with self._writer.turn:
            async with self._storing("step"):
                await self.save_notes()
                await self._append([])
            async with self._storing("children"):
                request = {"op": "spawn", **self._writer.next_write(), "name": name, "jobs": jobs}
                return await self._writer.send(request, self._job.traceparent)

    @asynccontextmanager
    async def _storing(self, what: str) -> AsyncIterator[None]:
        """An error of storage ends the run, and never reaches the handler."""
        try:
            yield
        except Exception as error:
            code = code_of(error)
            if isinstance(error, ClusterError) and code == "QUEUE_FULL":
                await self._holder.report(error)
                self._run.stop({"action": "release", "delayMs": NO_ROOM_DELAY_MS})
            elif code in ("CANCELLED", "NOT_HELD"):
                self._run.stop({"action": "release"})
            else:
                self._run.stop(self.failure_of(what, error))
            raise Suspended from None


def _wait_ms(what: str, seconds: float) -> int:
    """A time that has passed counts as 0, so that `deadline - time.time()` is valid."""
    if not seconds <= MAX_WAIT_S:
        raise ValueError(f"Invalid {what} {seconds}: expected at most {MAX_WAIT_S} s (366 days)")
    return milliseconds(max(0, seconds)) or 0
