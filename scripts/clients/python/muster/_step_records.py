"""The names, records and errors of steps; see docs/reference/queue-protocol.md."""

from __future__ import annotations

import re
import traceback
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Collection

from ._codec import Message
from ._errors import ERROR_CHARACTERS, ClusterError, error_text

NUMBERED_STEP = "muster.step:"  # Begins the key of a step that cannot be stored under its name.
STEPS_MARK = "muster.step:muster.steps#0"  # Tells the cluster that a checkpoint has steps.
ERROR_NAME_CHARACTERS = 256  # What a record keeps of an error's class and code.


class StepError(Exception):
    """The last error of a step with `attempts`. Every run gets the same one, in any language.

    It also has the original's `__cause__`, and its attributes that are numbers or strings.
    """

    def __init__(
        self,
        message: str,
        name: str | None = None,
        code: Any = None,
        stack: str | None = None,
    ) -> None:
        super().__init__(message)
        self.message = message
        self.name = name  # The class of the original error.
        self.code = code
        self.stack = stack

    if TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any: ...


def clip(text: str, characters: int) -> str:
    """Shortens a string to a limit of the cluster, which counts UTF-16 code units."""
    return text.encode("utf-16-le", "replace")[: 2 * characters].decode("utf-16-le", "ignore")


def code_of(error: BaseException) -> str | None:
    with suppress(BaseException):  # `code` may be a property that raises.
        code = getattr(error, "code", None)
        return code if isinstance(code, str) else None
    return None


def job_error_text(error: object) -> str:
    text = error_text(error)
    if isinstance(error, BaseException) and not isinstance(error, ClusterError):
        # The message comes first, since lists of jobs show only the beginning.
        text += "".join(traceback.format_tb(error.__traceback__))
        if isinstance(error, StepError) and error.stack:
            text += f"Caused by: {error.stack}"
        elif error.__cause__ is not None:
            text += f"Caused by: {error_text(error.__cause__)}"
    return text[:ERROR_CHARACTERS]


def step_error_fields(error: Exception, characters: int) -> Message:
    message = name = type(error).__name__
    with suppress(Exception):
        message = error.message if isinstance(error, ClusterError) else str(error)
    fields = {"message": clip(message, characters), "name": clip(name, ERROR_NAME_CHARACTERS)}
    if code := code_of(error):
        fields["code"] = clip(code, ERROR_NAME_CHARACTERS)
    return fields


def record_name(key: str) -> str:
    """Returns the name in a record of the step that has this key in a checkpoint."""
    if key.startswith(NUMBERED_STEP):
        return key[len(NUMBERED_STEP) :]
    return f"{key}#1" if re.search(r"#[0-9]+\Z", key) else key


def is_note(name: str) -> bool:
    """No step's name in a record ends like this."""
    return name.endswith("#0")


class FloatNames:
    """Saved names that show a step's value as 20.0, although every replay gets it as 20."""

    def __init__(self, saved: Collection[str]) -> None:
        whole = {_without_zero_fractions(name): name for name in saved if ".0" in name}
        self._saved_as = {name: old for name, old in whole.items() if name not in saved}

    def saved_as(self, name: str) -> str:
        """Returns the name under which a call's outcome was saved, so that it is not repeated."""
        if self._saved_as and self._saved_as.get(whole := _without_zero_fractions(name)) == name:
            del self._saved_as[whole]  # The handler still uses that name: the other is a new step.
        return self._saved_as.get(name, name)


def _without_zero_fractions(name: str) -> str:
    return re.sub(r"(?<![A-Za-z0-9.])([0-9]+)\.0(?!\.?[0-9])", r"\1", name)


class StepRecords:
    """What earlier runs recorded, by name."""

    def __init__(self) -> None:
        self.main: dict[str, Message] = {}  # A step's outcome, or a wait.
        self.backoffs: dict[str, list[Message]] = {}
        self.cancelled: set[str] = set()
        self.last_name: str | None = None
        self.has_waits = False
        self.last_wait_index = -1  # Of the latest wait or backoff.
        self.notes: list[Message] = []
        # By the index of a failure's note: the next record that is no sleep nor inside that step.
        self.next_work: dict[int, str] = {}
        self._unfollowed: dict[int, str] = {}  # The other notes of failures, each with its step.
        self._outers: dict[str, list[str]] = {}  # For each inner step, those that it ran inside.
        self._outcomes: dict[int, Message] = {}

    def add(self, records: list[Message]) -> None:
        for record in records:
            if "name" not in record:
                self._outcomes[record["index"]] = record
            elif is_note(record["name"]):
                self._add_note(record)
            elif not record.get("cleared"):
                if record["type"] not in ("step", "cancelled"):
                    self.last_wait_index = record["index"]
                name = self.last_name = record["name"]
                if record["type"] not in ("sleep", "cancelled"):
                    self._add_work(name)
                self.has_waits |= record["type"] != "step"
                if record["type"] == "backoff":
                    self.backoffs.setdefault(name, []).append(record)
                elif record["type"] == "cancelled":
                    self.cancelled.add(name)
                else:
                    self.main[name] = record

    def _add_note(self, note: Message) -> None:
        self.notes.append(note)
        if failed := re.fullmatch(r"muster\.caught:[0-9]+:(.*)#0", note["name"], re.S):
            self._unfollowed[note["index"]] = failed[1]
        outer = re.match(r"muster\.inner:[0-9]+:(.*?)#0/", note["name"], re.S)
        if outer and isinstance(key := note.get("value"), str):
            self._outers[record_name(key)] = [outer[1], *self._outers.get(outer[1], [])]

    def _add_work(self, name: str) -> None:
        for index, failed in list(self._unfollowed.items()):
            if failed not in self._outers.get(name, []):
                self.next_work[index] = name
                del self._unfollowed[index]

    def outcomes_of(self, wait: Message) -> list[Message]:
        """Returns all outcomes of a wait, or none while one is missing."""
        count = len(wait["jobs"]) if wait["type"] == "children" else 1
        found = [self._outcomes.get(wait["index"] + 1 + offset) for offset in range(count)]
        outcomes = [outcome for outcome in found if outcome is not None]
        return outcomes if len(outcomes) == count else []
