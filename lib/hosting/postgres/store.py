"""A client for the key-value store in which Patroni keeps its leader, members and settings.

The Muster node serves that store through etcd's v3 JSON API, at $MUSTER_ETCD.
"""

from __future__ import annotations

import base64
import json
import os
from collections.abc import Callable
from typing import Any

from layout import Failure, request

SCOPE = "postgres"
PATRONI = f"/service/{SCOPE}/"
SETTINGS_KEY = f"{PATRONI}config"


def get(key: str) -> str | None:
    found = _call("kv/range", {"key": _encode(key)}).get("kvs")
    return base64.b64decode(found[0].get("value", "")).decode() if found else None


def swap(key: str, before: str | None, after: str) -> bool:
    """Compare-and-swap: sets a key to `after` if its value is `before`, and returns whether it did.

    If `before` is `None`, the key must not exist yet.
    """
    condition: dict[str, object] = {"target": "CREATE", "create_revision": 0}
    if before is not None:
        condition = {"target": "VALUE", "value": _encode(before)}
    condition["key"] = _encode(key)
    put = {"request_put": {"key": _encode(key), "value": _encode(after)}}
    body = {"compare": [condition], "success": [put]}
    return bool(_call("kv/txn", body).get("succeeded"))


def members() -> dict[str, Any]:
    """What each running Patroni says about itself, by the id of its copy."""
    # "0" follows "/" in ASCII, so this range is every key under "members/".
    bounds = {"key": _encode(f"{PATRONI}members/"), "range_end": _encode(f"{PATRONI}members0")}
    found = {}
    for each in _call("kv/range", bounds).get("kvs", []):
        name = base64.b64decode(each["key"]).decode().split("/")[-1]
        found[name] = json.loads(base64.b64decode(each["value"]))
    return found


def leader() -> tuple[str, Any]:
    """The primary's id, and its entry in `members`."""
    name = get(f"{PATRONI}leader")
    member = members().get(name or "", {})
    if name is None or (member.get("role"), member.get("state")) != ("primary", "running"):
        raise Failure("there is no primary")
    return name, member


def settings() -> Any:
    """The settings that all copies share."""
    return json.loads(_settings_text())


def edit_settings(edit: Callable[[Any], object]) -> Any:
    """Applies `edit` to the shared settings by compare-and-swap, and returns the previous ones.

    This needs no running server, so it can undo a setting that keeps the primary from starting.
    """
    while True:
        text = _settings_text()
        previous = json.loads(text)
        edited = json.loads(text)
        edit(edited)
        if edited == previous or swap(SETTINGS_KEY, text, json.dumps(edited)):
            return previous


def _settings_text() -> str:
    text = get(SETTINGS_KEY)
    if text is None:
        raise Failure("the database has not started yet")
    return text


def _call(path: str, body: object) -> Any:
    user = {"name": os.environ["MUSTER_APP"], "password": os.environ["MUSTER_ETCD_PASSWORD"]}
    return _post(path, body, _post("auth/authenticate", user, "")["token"])


def _post(path: str, body: object, token: str) -> Any:
    url = f"http://{os.environ['MUSTER_ETCD']}/v3/{path}"
    status, answer = request("POST", url, body, token, 15)
    if status != 200:
        raise Failure(f"the cluster's store is unavailable: {answer['error']}")
    return answer


def _encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()
