"""Archives the WAL between base backups."""
