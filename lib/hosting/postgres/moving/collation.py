"""Chooses a moved database's locale, and reports how its order differs from the source's."""

from __future__ import annotations

import string
from difflib import SequenceMatcher
from typing import Any

from loading.control import column
from loading.staging import PROVIDERS
from service import locales

SAMPLES = ["ab", *(f"a{each}b" for each in string.printable.strip() + " ")]
UNICODE_SAMPLES = [f"a{each}b" for each in "áàâäåæçčéèêëíñóöøšßúüýžÄÉÖÜαΩаЯ中文あア한"]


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


def misplaced_characters(source: Any, target: Any, encoding: str) -> list[str]:
    """The sampled characters that sort differently in two databases."""
    samples = SAMPLES + UNICODE_SAMPLES if encoding == "UTF8" else SAMPLES
    statement = "SELECT sample FROM unnest(%s) sample ORDER BY 1"
    before = column(source, statement, samples)
    after = column(target, statement, samples)
    blocks = SequenceMatcher(None, before, after, autojunk=False).get_matching_blocks()
    kept = {each for start, _, size in blocks for each in before[start : start + size]}
    return [each[1:-1] for each in samples if each not in kept and each[1:-1]]
