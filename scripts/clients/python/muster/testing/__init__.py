"""Helpers for testing programs that use Muster. The manual is docs/testing.md."""
