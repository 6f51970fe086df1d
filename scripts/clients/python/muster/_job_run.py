"""One run of a handler: its branches, and when it ends without them."""

from __future__ import annotations

import threading
from contextlib import contextmanager
from contextvars import copy_context
from functools import partial
from typing import Any, Callable, Iterator, NoReturn, Sequence

from ._codec import Message
from ._deadline import Cancellation
from ._pool import spawn

DRAIN_S = 10  # For running jobs at shutdown, and for the running steps of a run that has ended.


class Suspended(BaseException):
    """Unwinds a handler whose run has ended, as when its job waits. Catching it changes nothing."""


class JobRun:
    """Parks the job once every branch is blocked and no step runs.

    A blocked branch unwinds only after that. So whatever catches `Suspended` finds the run over,
    and can neither begin a step nor settle the job.
    """

    def __init__(self, aborted: Cancellation) -> None:
        self.changed = threading.Condition()  # Guards all fields. Never held during a request.
        self.ending: Message | BaseException | None = None  # A settlement, or the failure.
        self.refusal: BaseException | None = None  # Why a plain step was not stored.
        self.waits: list[Message] = []
        self.running = 0  # Steps, and writes for waits.
        self.begun = 0  # All of those so far.
        self.branches = 1  # The handler and the functions of `parallel`, unless they are blocked.
        self.on_idle: set[Callable[[], object]] = set()
        self._aborted = aborted
        self._failed_groups = 0  # Calls of `parallel` that have an error to raise.
        self.has_handler_ended = False  # From then on the run no longer parks.
        self._is_closed = False

    @property
    def is_over(self) -> bool:
        return self.ending is not None or self._is_closed

    def notify(self) -> None:
        with self.changed:
            self.changed.notify_all()
            while self.on_idle and not self.running:
                self.on_idle.pop()()

    def stop(self, ending: Message | BaseException) -> None:
        with self.changed:
            if not self.is_over:
                self.ending = ending
                self.notify()

    def check_live(self) -> None:
        if self._aborted.is_set():
            self.stop({"action": "release"})
        elif self.refusal is not None:
            self.stop(self.refusal)
        if self.is_over:
            raise Suspended

    @contextmanager
    def busy(self) -> Iterator[None]:
        with self.changed:
            self.running += 1
            self.begun += 1
        try:
            yield
        finally:
            with self.changed:
                self.running -= 1
                self.notify()

    def block(self, wait: Message) -> NoReturn:
        """Leaves a step or wait. Its caller must then wait until the run parks."""
        with self.changed:
            self.waits.append(wait)
        raise Suspended(wait)

    def park(self) -> None:
        with self.changed:
            if not self.has_handler_ended:
                self.stop({"action": "park", "waits": self.waits[:]})

    def wait_until(self, condition: Callable[[], object], timeout: float | None = None) -> None:
        """Also returns when the run is over or must stop."""
        with self.changed:
            self.changed.wait_for(
                lambda: self.is_over or self._aborted.is_set() or condition(), timeout
            )

    def suspend_thread(self) -> NoReturn:
        with self.changed:
            self.branches -= 1
            self.notify()
            self.wait_until(lambda: self._is_idle() and not self._failed_groups)
            self.park()
        raise Suspended from None

    def parallel(self, actions: Sequence[Callable[[], Any]]) -> list[Any]:
        """See `Job.parallel`."""
        results: dict[int, Any] = {}
        errors: dict[int, BaseException] = {}

        def have_all_ended() -> bool:
            return len(results) + len(errors) == len(actions)

        def run_branch(index: int) -> None:
            outcomes: dict[int, Any] = results
            try:
                outcome = actions[index]()
            except BaseException as error:
                outcomes, outcome = errors, error
            with self.changed:
                if outcomes is errors and not errors:
                    self._failed_groups += 1
                outcomes[index] = outcome
                if not have_all_ended():  # The caller takes the place of the last branch.
                    self.branches -= 1
                self.notify()

        if not actions:
            return []
        with self.changed:
            self.branches += len(actions) - 1
        for index in range(len(actions)):
            spawn(partial(copy_context().run, run_branch, index))
        with self.changed:
            self.changed.wait_for(lambda: have_all_ended() or (errors and self._is_idle()))
            if errors:
                self._failed_groups -= 1
            if not have_all_ended():
                self.branches += 1
            if self.is_over:
                raise Suspended
            if errors:
                raise errors[min(errors)]
        return [results[index] for index in range(len(actions))]

    def finish(self, has_failed: bool) -> None:
        """The handler has ended. The next run must not repeat steps that are about to finish."""
        with self.changed:
            self.has_handler_ended = True
            if has_failed or self.ending is not None:
                self.changed.wait_for(lambda: not self.running, DRAIN_S)

    def close(self) -> None:
        with self.changed:
            self._is_closed = True
            self.notify()

    def _is_idle(self) -> bool:
        return self.branches <= 0 and not self.running
