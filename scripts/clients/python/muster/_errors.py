"""Errors, and their form on the wire."""

from __future__ import annotations

import sys
import traceback
from contextlib import suppress
from typing import Any

UNKNOWN = {"outcome": "unknown"}
FOLLOWS_DOUBT = "followsDoubt"  # Marks a reply to a retry: an earlier attempt may yet take effect.
ERROR_CHARACTERS = 4_096  # What the cluster keeps of an error.


class ClusterError(Exception):
    """A failed operation: match on `code`. A handler raises one to answer with that code."""

    def __init__(
        self,
        code: str,
        message: str,
        retryable: bool = False,
        details: dict[str, Any] | None = None,
        started: bool | None = None,
    ) -> None:
        super().__init__(f"{code}: {message}")
        self.code = code
        self.message = message
        self.retryable = retryable
        self.details = details
        self.started = started  # False: the handler did not run. None: not known.

    @property
    def in_doubt(self) -> bool:
        """Whether the operation may have taken effect despite this error."""
        return isinstance(self.details, dict) and self.details.get("outcome") == "unknown"

    def __reduce__(self) -> tuple[Any, ...]:
        # Process pools pickle exceptions, by default with the wrong arguments for this class.
        return type(self), (self.code, self.message, self.retryable, self.details, self.started)


class NotSentError(ClusterError):
    """The connection ended before the request was written, so another one may carry it."""


def error_from(fields: dict[str, Any]) -> ClusterError:
    return ClusterError(
        fields["code"],
        fields.get("message", ""),
        fields.get("retryable", False),
        fields.get("details"),
        fields.get("started"),
    )


def error_text(error: object) -> str:
    """Describes anything that a handler raised, even if its own methods fail."""
    try:
        if isinstance(error, BaseException) and not isinstance(error, ClusterError):
            return "".join(traceback.format_exception_only(type(error), error))[:ERROR_CHARACTERS]
        return str(error)[:ERROR_CHARACTERS]
    except BaseException:
        return type(error).__name__


def log_error(what: str, error: BaseException) -> None:
    """Prints an error with its traceback, if it can."""
    with suppress(Exception):
        lines = traceback.format_exception(type(error), error, error.__traceback__)
        text = "".join(line[:ERROR_CHARACTERS] for line in lines).rstrip()
        sys.stderr.write(f"muster: {what}:\n{text}\n")


def unwrap(answer: dict[str, Any]) -> Any:
    """Returns the body of a reply or any other answer whole; raises an error answer."""
    if answer["type"] in ("error", "refuse"):
        raise error_from(answer)
    return answer.get("body") if answer["type"] == "reply" else answer
