"""Saves and restores the errors of steps; see scripts/spec/workflows.md."""

from __future__ import annotations

import json
from contextlib import suppress
from types import SimpleNamespace
from typing import Any

from ._codec import Message, json_copy
from ._errors import ERROR_CHARACTERS
from ._step_records import StepError, clip, job_error_text, step_error_fields

ERROR_FIELD_CHARACTERS = 256  # Also of the message of a cause.
ERROR_DETAILS_CHARACTERS = ERROR_CHARACTERS // 2  # Of fields and causes, as JSON.
ERROR_CAUSES = 4  # A chain may be circular.
ERROR_DETAILS = "\nmuster.details: "  # Begins the last line of a record's `stack`.
# These are often properties, and are kept when the others do not fit.
MAIN_ERROR_FIELDS = ("code", "status", "status_code", "errno")


def is_caused_by(error: object, cause: BaseException, depth: int = ERROR_CAUSES) -> bool:
    if error is cause:
        return True
    if depth == 0 or not isinstance(error, BaseException):
        return False
    is_group = type(error).__name__ == "ExceptionGroup"
    causes = [
        error.__cause__,
        error.__context__,
        *(getattr(error, "exceptions", ()) if is_group else ()),
    ]
    return any(is_caused_by(each, cause, depth - 1) for each in causes)


def recorded_error(error: Exception) -> Message:
    """Returns an error as a step's record holds it."""
    saved = save_error(error, False)
    details = {name: saved.pop(name) for name in ("fields", "cause") if name in saved}
    line = ERROR_DETAILS + json.dumps(details) if details else ""
    return {**saved, "stack": clip(job_error_text(error), ERROR_CHARACTERS - len(line)) + line}


def error_of_record(error: Message) -> BaseException:
    stack, line, details = error.get("stack", "").rpartition(ERROR_DETAILS)
    if line:
        with suppress(Exception):  # The line may be part of the error's own text.
            return restore_error({**json.loads(details), **error, "stack": stack})
    return restore_error(error)


def save_error(error: Exception, is_exact: bool) -> Message:
    """Saves as many fields and causes as fit. `is_exact` adds the error's class."""
    saved = step_error_fields(error, ERROR_CHARACTERS)
    for has_all_fields in (True, False):
        for causes in range(ERROR_CAUSES, 0 if has_all_fields else -1, -1):
            details = _error_details(error, causes, has_all_fields, is_exact)
            if len(json.dumps(details)) <= ERROR_DETAILS_CHARACTERS:
                return {**saved, **details}
    return saved


def restore_error(saved: Message) -> BaseException:
    """Returns an instance of the saved class if there is one, or else a `StepError`."""
    saved = {**saved, **json.loads(saved.get("exact", "{}"))}
    fields = {"message": saved["message"], **saved.get("fields", {})}
    if "code" in saved:
        fields["code"] = saved["code"]
    if isinstance(fields.get("response"), dict):
        fields["response"] = SimpleNamespace(**fields["response"])
    error = _new_error(saved["python"]) if "python" in saved else None
    if error is None:
        error = StepError(saved["message"], saved.get("name"), None, saved.get("stack"))
        fields = {k: v for k, v in fields.items() if k == "code" or not hasattr(error, k)}
    for name, value in fields.items():
        with suppress(Exception):  # It may be a property.
            setattr(error, name, value)
    if "cause" in saved:
        error.__cause__ = restore_error(saved["cause"])
    return error


def _new_error(saved: Message) -> BaseException | None:
    """Looks only among loaded exception classes, and calls no constructor of theirs."""
    classes, seen = [Exception], set()
    while classes:
        each = classes.pop()  # The newest first: a handler may define its own in each run.
        if f"{each.__module__}.{each.__qualname__}" == saved["class"]:
            with suppress(Exception):
                error = each.__new__(each)
                error.args = tuple(saved["args"])
                return error
        elif each not in seen:
            seen.add(each)
            classes += type.__subclasses__(each)
    return None


def _error_details(error: BaseException, causes: int, has_all: bool, is_exact: bool) -> Message:
    details: Message = {}
    with suppress(Exception):
        # Objects such as a request may hold credentials, so only two are looked into.
        fields = _scalar_attributes(error, [*vars(error)] if has_all else [])
        if isinstance(fields.get("code"), str):
            del fields["code"]
        if response := _scalar_attributes(vars(error).get("response"), []):
            fields["response"] = response
        if has_all and isinstance(more := vars(error).get("details"), dict):
            fields["details"] = _scalars(more)
        if not is_exact:
            fields = {k: v for k, v in fields.items() if k not in ("message", "name", "stack")}
        if fields:
            details["fields"] = fields
    if is_exact:
        args = [*_scalars({str(at): arg for at, arg in enumerate(error.args)}).values()]
        name = f"{type(error).__module__}.{type(error).__qualname__}"
        details["python"] = {"class": name, "args": args if has_all else args[:1]}
        # The first run gets the original: the copy must keep 20.0, all digits, and the keys' order.
        if (text := json.dumps(details)) != json.dumps(stored := json_copy(details)):
            details = {**stored, "exact": text}
    if causes > 0 and isinstance(cause := error.__cause__, Exception):
        brief = step_error_fields(cause, ERROR_FIELD_CHARACTERS)
        details["cause"] = {**brief, **_error_details(cause, causes - 1, has_all, True)}
    return details


def _scalar_attributes(source: object, names: list[str]) -> Message:
    found = {}
    for name in (*MAIN_ERROR_FIELDS, *names):
        with suppress(Exception):
            found[name] = getattr(source, name)
    return _scalars(found)


def _scalars(values: dict[Any, Any]) -> Message:
    return {
        name: clip(value, ERROR_FIELD_CHARACTERS) if isinstance(value, str) else value
        for name, value in values.items()
        if isinstance(name, str) and not name.startswith("__")
        if value is None
        or isinstance(value, str)
        or (isinstance(value, (int, float)) and abs(value) < 2**128)
    }
