"""Reads the links that were made before a server kept records of them."""

from __future__ import annotations

from typing import Any

from links import catalog, logins


def linked_owner(cursor: Any, app: str) -> str | None:
    """The owner of the databases that an application was linked to, if it ever was.

    A link without a record is known by its derived password, even if its database was dropped.
    """
    owner = catalog.recorded_owner(cursor, app)
    if owner is None and logins.may_log_in(cursor, app):
        return app
    return owner
