"""Dumps a database as it was at an earlier time."""
