"""Gives applications their roles and databases."""
