"""Loads a dump into a new database, and exchanges that with the current one."""
