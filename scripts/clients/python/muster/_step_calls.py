"""The parts that keep the "Replay invariants" in scripts/spec/workflows.md."""

from __future__ import annotations

from typing import Callable

from ._step_divergence import StepDivergence
from ._step_failures import StepFailures
from ._step_keys import StepKeys
from ._step_notes import StepNotes
from ._step_records import record_name
from ._step_scope import StepCall, StepScope


class StepCalls:
    """The replay state of one run, which its lock guards. TypeScript and Go have the same parts."""

    def __init__(self, on_read: Callable[[str], object]) -> None:
        self.root = StepScope(self)  # The handler's own calls.
        self.notes = StepNotes(on_read)  # Write-ahead notes.
        self.keys = StepKeys(self.notes)  # Stable keys, key reuse, reserved inner keys.
        self.divergence = StepDivergence(self.notes)  # Rerun fallback, single warning.
        # Failure replay, failure retraction.
        self.failures = StepFailures(self.notes, self.keys, self.divergence)

    def begin(self, name: str, scope: StepScope) -> StepCall:
        """Numbers the next step or wait with that name."""
        if not isinstance(name, str):
            raise TypeError("A step needs a string as its name")
        slot = self.keys.take(name, scope)
        follows_failure = scope.has_new_failure
        at = scope.called(name)
        return StepCall(scope, name, slot, record_name(slot.key), at, follows_failure)
