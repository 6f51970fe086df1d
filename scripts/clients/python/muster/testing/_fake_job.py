"""A queue engine with one job, whose time jumps to whatever ends the next wait."""

from __future__ import annotations

import math
import threading
from dataclasses import dataclass, field
from typing import Any, Callable, NamedTuple, Sequence

from .._codec import Message, milliseconds
from .._deadline import Cancellation
from .._errors import ClusterError, error_text
from .._pool import spawn
from .._step_records import clip, is_note
from ._fake_member import Supplied, check_jobs, copied, size_of

MAX_RUNS = 1_000  # Each replays all earlier ones, so an endless workflow must be stopped early.
DAY_MS = 86_400_000  # The longest lease and run timeout.
TAKE_WAIT_S = 1  # For children that are still running. Then the consumer asks again.
BACKOFF_MS, MAX_BACKOFF_MS = 1_000, 3_600_000  # The defaults of a queue.

# The cluster's limits.
MAX_STEPS = 10_000
RECORD_BYTES = 33_554_432
RECORD_OVERHEAD_BYTES = 64
MAX_CHILDREN = 1_000
FIELD_BYTES = {"value": 524_288, "result": 65_536, "checkpoint": 65_536, "progress": 1_024}
FIELD_CHARACTERS = {"name": 1_024, "signal": 64}


class FakeSignal(NamedTuple):
    """A signal that arrives `after` that many simulated seconds."""

    name: str
    value: Any = None
    after: float = 0


class StepRun(NamedTuple):
    """A step that has saved a value or an error. `attempts` counts its own retries."""

    name: str
    value: Any = None
    error: str | None = None
    attempts: int = 1


@dataclass
class JobResult:
    """What a job did. Times are simulated seconds."""

    state: str = "done"  # Or "dead", or "cancelled".
    result: Any = None
    errors: list[str] = field(default_factory=list)  # Of each failed attempt.
    runs: int = 0  # How often its handler was called.
    steps: list[StepRun] = field(default_factory=list)
    sleeps: list[tuple[str, float]] = field(default_factory=list)
    timeouts: list[str] = field(default_factory=list)  # The waits that timed out.
    children: list[Message] = field(default_factory=list)
    keys: list[Message] = field(default_factory=list)  # The writes of `Job.done`.
    log: list[str] = field(default_factory=list)
    elapsed: float = 0  # In sleeps, waits and backoffs.


class FakeJob:
    """Follows docs/reference/queue-protocol.md, for a queue that keeps history."""

    def __init__(
        self,
        payload: Message,
        signals: Sequence[FakeSignal],
        children: Supplied,
        cancel_at: str | None,
        attempts: int,
        enqueued: list[Message],
    ) -> None:
        self.run = JobResult()
        self.ended = Cancellation()
        self.stuck: str | None = None  # Why it cannot go on.
        self._payload = {"id": "job", **payload}
        self._mailbox = sorted(
            (FakeSignal(name, copied(value), milliseconds(at) or 0) for name, value, at in signals),
            key=lambda signal: signal.after,
        )
        self._signal_names = [signal.name for signal in signals]
        self._supplied, self._cancel_at, self._attempts = children, cancel_at, attempts
        self._enqueued = enqueued
        self._records: dict[int, Message] = {}
        self._children: dict[int, Message] = {}  # Those without an outcome, by its index.
        self._parked: list[Message] = []  # The waits that it is parked on.
        self._next_index = self._steps = self._bytes = 0
        self._now: float = 0  # In milliseconds, as are the times in the mailbox.
        self._is_running = self._is_cancelled = False
        self._mutex = threading.Lock()

    def answer(self, message: Message) -> Message | None:
        """Answers a consumer's request. A take after the end of the job gets no answer."""
        request = message["body"]
        is_poll = request["op"] == "take" and "settle" not in request
        if is_poll and self.ended.is_set():
            return None
        if request["op"] in ("heartbeat", "close"):  # These must not wait for a slow child.
            return {"type": "reply", "body": {"cancelled": []}}
        if not self._mutex.acquire(timeout=TAKE_WAIT_S if is_poll else -1):
            return {"type": "reply", "body": {"jobs": [], "cursor": self.run.runs}}
        try:
            return {"type": "reply", "body": self._execute(request["op"], request)}
        finally:
            self._mutex.release()

    def _execute(self, op: str, request: Message) -> Message:
        if op == "open":
            return {"consumer": "consumer", "leaseMs": DAY_MS}
        for settlement in request.get("settle", ()):
            self._apply(settlement, self._settle)
        if op == "take":
            return {"jobs": self._deliver(), "cursor": self.run.runs, "runTimeoutMs": DAY_MS}
        if op == "record":
            self._apply(request["writes"][0], self._record)
        elif op == "complete":
            self._apply(request, self._complete)
        elif op == "save":
            self._apply(request, self._save)
        elif op == "spawn":
            return {"index": self._apply(request, self._spawn)}
        return {}

    def _apply(self, fields: Message, change: Callable[[Message], Any]) -> Any:
        if not self._is_running or fields["token"] != str(self.run.runs):
            raise ClusterError("NOT_HELD", "The job is no longer held")
        for each in (fields, *fields.get("steps", ()), *fields.get("waits", ())):
            _check_fields(each)
        return change(fields)

    def _deliver(self) -> list[Message]:
        if self._is_running or self._parked or self.ended.is_set():
            return []
        if self.run.runs == MAX_RUNS:
            self._give_up(f"The job has not ended after {MAX_RUNS} runs")
            return []
        self._is_running = True
        self.run.runs += 1
        records = [self._records[index] for index in sorted(self._records)]
        workflow = {"records": records, "next": None, "cancelled": self._is_cancelled}
        counters = {"token": str(self.run.runs), "attempt": len(self.run.errors) + 1}
        return [{**self._payload, **counters, "workflow": workflow}]

    def _save(self, request: Message) -> None:
        if "checkpoint" in request:
            self._payload["checkpoint"] = request["checkpoint"]

    def _record(self, write: Message) -> None:
        for step in write.get("steps", ()):
            self._append(step, 0)
            if step["type"] == "step" and not is_note(step["name"]):
                outcome = step.get("value"), step.get("error", {}).get("message")
                self.run.steps.append(StepRun(step["name"], *outcome, step.get("attempts", 1)))
        self.run.log += write.get("log", ())

    def _complete(self, request: Message) -> None:
        check_jobs(request["then"]["jobs"])
        self.run.keys += request["then"]["keys"]
        self._enqueued += request["then"]["jobs"]
        self._settle({**request, "action": "done"})

    def _settle(self, settlement: Message) -> None:
        action, errors = settlement["action"], self.run.errors
        if action == "done" and any(r["type"] == "cancelled" for r in self._records.values()):
            self._finish("cancelled")
        elif action == "done":
            self.run.result = settlement.get("result")
            self._finish("done")
        elif action == "park":
            self._park(settlement["waits"])
        elif action == "release":
            self._now += settlement.get("delayMs", 0)
        else:
            errors.append(settlement["error"])
            if action == "dead":
                self._finish("cancelled" if self._is_cancelled else "dead")
            elif len(errors) >= self._attempts:
                self._finish("dead")
            else:
                self._now += min(BACKOFF_MS << (len(errors) - 1), MAX_BACKOFF_MS)
        self._is_running = False

    def _finish(self, state: str) -> None:
        self.run.state, self.run.elapsed = state, self._now / 1_000
        self.stuck = self._misspelling()
        self.ended.set()

    def _misspelling(self) -> str | None:
        """A name in the scenario that had no effect, so that the test checks less than it says."""
        awaited = [r["signal"] for r in self._records.values() if r["type"] == "wait"]
        stray = [name for name in self._signal_names if name not in awaited]
        unmet = [name for name in awaited if name not in self._signal_names]
        if stray and unmet:
            return f'The test supplied the signal "{stray[0]}", but the job waited for "{unmet[0]}"'
        if self._cancel_at is None or self._is_cancelled:
            return None
        ended = f'The job ended as "{self.run.state}"'
        return f'{ended} without parking on "{self._cancel_at}" to be cancelled'

    def _give_up(self, reason: str) -> None:
        self.stuck = reason
        self.ended.set()

    def _append(self, content: Message, outcomes: int) -> int:
        """Appends a step or wait, leaves room for its outcomes, and returns its index."""
        total = self._bytes + size_of(content) + RECORD_OVERHEAD_BYTES
        if self._steps == MAX_STEPS:
            raise _over_limit(f"{MAX_STEPS} steps and waits")
        if total > RECORD_BYTES:
            raise _over_limit(f"{RECORD_BYTES} bytes of records")
        index = self._next_index
        self._steps, self._bytes, self._next_index = self._steps + 1, total, index + 1 + outcomes
        self._store(index, content)
        return index

    def _store(self, index: int, content: Message) -> None:
        self._records[index] = {**content, "index": index, "at": self._now}

    def _spawn(self, request: Message) -> int:
        check_jobs(request["jobs"])
        own = request["queue"], self._payload.get("key")
        if own[1] and any((job["queue"], job.get("key")) == own for job in request["jobs"]):
            text = "A child with its parent's queue and key would never run"
            raise ClusterError("BAD_REQUEST", text)
        children = dict(enumerate(request["jobs"], self._next_index + 1))
        if len(children) > MAX_CHILDREN:
            raise ClusterError("BAD_REQUEST", f'"jobs" must have at most {MAX_CHILDREN} items')
        if sum(size_of(child["body"]) for child in children.values()) > FIELD_BYTES["value"]:
            raise _over_limit(f"{FIELD_BYTES['value']} bytes of children's bodies in one step")
        jobs = [{"queue": job["queue"], "id": f"child-{at}"} for at, job in children.items()]
        index = self._append({"type": "children", "name": request["name"], "jobs": jobs}, len(jobs))
        self._children.update(children)
        self.run.children += children.values()
        return index

    def _park(self, waits: list[Message]) -> None:
        parked = [self._records[self._begin(wait)] for wait in waits]
        if not self._is_cancelled and any(wait["name"] == self._cancel_at for wait in parked):
            return self._cancel()
        self._parked = parked
        spawn(self._wake)  # Children may take longer than a consumer waits for a reply.

    def _wake(self) -> None:
        with self._mutex:
            self._run_children()
            now = min(map(self._end_of, self._parked))
            if now == math.inf:
                needs = " and ".join(map(self._need_of, self._parked))
                return self._give_up(f"The job waits for {needs}, which the test did not supply")
            self._now = max(now, self._now)
            for wait in self._parked:
                self._resolve(wait)
            self._parked = []

    def _begin(self, wait: Message) -> int:
        """Returns the index of a wait's record."""
        if wait["type"] == "recorded":
            return int(wait["index"])
        ms = wait.get("ms", wait.get("timeoutMs"))
        index = self._append(wait if ms is None else {**wait, "until": self._now + ms}, 1)
        if wait["type"] == "sleep":
            self.run.sleeps.append((wait["name"], wait["ms"] / 1_000))
        return index

    def _cancel(self) -> None:
        self._is_cancelled = True
        for index in list(self._children):
            self._end_child(index, state="cancelled", late=True)

    def _run_children(self) -> None:
        for index, child in list(self._children.items()):
            if child["queue"] in self._supplied.outcomes:
                try:
                    result = self._supplied.outcome(child["queue"], child["body"])
                except BaseException as error:
                    self._end_child(index, state="dead", error=error_text(error).strip())
                else:
                    self._end_child(index, state="done", result=result)

    def _end_child(self, index: int, **outcome: Any) -> None:
        self._store(index, {"type": "child", "id": f"child-{index}", **outcome})
        del self._children[index]

    def _signal_for(self, wait: Message) -> FakeSignal | None:
        for signal in self._mailbox:
            is_in_time = signal.after < wait.get("until", math.inf) or signal.after <= wait["at"]
            if signal.name == wait.get("signal") and is_in_time:
                return signal
        return None

    def _child_of(self, wait: Message) -> Message | None:
        """Returns a child of a wait that has no outcome."""
        indexes = range(wait["index"] + 1, wait["index"] + 1 + len(wait["jobs"]))
        return next(filter(None, map(self._children.get, indexes)), None)

    def _end_of(self, wait: Message) -> float:
        """Returns when a wait is over, if nothing else happens."""
        if wait["type"] == "children":
            return math.inf if self._child_of(wait) else 0
        if wait["index"] + 1 in self._records:
            return 0
        signal = self._signal_for(wait)
        return signal.after if signal else float(wait.get("until", math.inf))

    def _resolve(self, wait: Message) -> None:
        index = wait["index"] + 1
        if index in self._records or wait["type"] == "children" or self._end_of(wait) > self._now:
            return
        if signal := self._signal_for(wait):
            self._mailbox.remove(signal)
            return self._store(index, {"type": "signal", "value": signal.value})
        self._store(index, {"type": "elapsed"})
        if wait["type"] == "wait":
            self.run.timeouts.append(wait["name"])

    def _need_of(self, wait: Message) -> str:
        child = wait["type"] == "children" and self._child_of(wait)
        return (
            f'children in the queue "{child["queue"]}"'
            if child
            else f'the signal "{wait["signal"]}"'
        )


def _over_limit(limit: str) -> ClusterError:
    return ClusterError("TOO_LARGE", f"A job may have at most {limit}")


def _check_fields(fields: Message) -> None:
    for name, limit in FIELD_BYTES.items():
        if (size := size_of(fields.get(name))) > limit:
            raise ClusterError("TOO_LARGE", f'"{name}" has {size} bytes; the limit is {limit}')
    for name, limit in FIELD_CHARACTERS.items():
        if name in fields and len(clip(fields[name], limit)) < len(fields[name]):
            raise ClusterError("BAD_REQUEST", f'"{name}" must have at most {limit} characters')
