"""Chooses a moved database's locale, which sorts as the source's does."""

from __future__ import annotations

from typing import Any

from loading.control import column
from loading.staging import PROVIDERS
from service import locales


def options_for(control: Any, source: Any, row: dict[str, Any]) -> str:
    """The options of CREATE DATABASE. `source` is a cursor in the database of this `row`."""
    provider = PROVIDERS[row.get("datlocprovider", "c")]
    has_unicode_types = row["encoding"] == "UTF8" and row["datctype"] not in ("C", "POSIX")
    types = "C.UTF-8" if has_unicode_types else "C"
    if provider == "libc":
        # Alpine's C library sorts by code point, whatever the locale is called.
        is_by_code_point = column(source, "SELECT 'B' < 'a'") == [True]
        locale = types if is_by_code_point else row["datcollate"]
        return locales.options(control, row["encoding"], locale)
    options = (
        f"ENCODING %(encoding)s LC_COLLATE 'C' LC_CTYPE '{types}' LOCALE_PROVIDER {provider}"
        f" {provider}_LOCALE %({'datlocale' if 'datlocale' in row else 'daticulocale'})s"
        f" {'ICU_RULES %(daticurules)s' if row.get('daticurules') else ''}"
    )
    return str(control.mogrify(options, row).decode())
