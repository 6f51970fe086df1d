"""Makes the server stand in for the official PostgreSQL image of a Compose service."""
