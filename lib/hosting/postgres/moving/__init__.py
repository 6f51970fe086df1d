"""Moves all databases and roles of a Compose service to this server."""
