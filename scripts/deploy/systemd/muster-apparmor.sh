#!/bin/sh
# Runs a command under the AppArmor profile muster, which attaches to this file's installed path.
exec "$@"
