#!/bin/sh
# Starts Patroni on a host of the lab, where every connection is trusted.
set -eu
host=$(ip -4 -o address show eth0 | grep -o '10[.0-9]*' | head -n 1)
for bin in /usr/lib/postgresql/*/bin; do PATH=$bin:$PATH; done
cat > /tmp/patroni.yml <<CONFIGURATION
scope: db
name: "$host"
restapi: {listen: "$host:8008", connect_address: "$host:8008"}
bootstrap:
  initdb: [data-checksums, no-sync]
  dcs:
    ttl: 20
    loop_wait: 2
    retry_timeout: 9
    synchronous_mode: true
    synchronous_mode_strict: true
    failsafe_mode: true
    postgresql: {use_pg_rewind: true}
postgresql:
  listen: "$host:5432"
  connect_address: "$host:5432"
  data_dir: "$(realpath data)/postgres"
  pgpass: /tmp/pgpass
  authentication: {superuser: {username: postgres}, replication: {username: replicator}}
  basebackup: {checkpoint: fast}
  parameters: {unix_socket_directories: /tmp}
  pg_hba: [host all all all trust, host replication all all trust]
CONFIGURATION
export PATRONI_ETCD3_HOST="$MUSTER_ETCD"
export PATRONI_ETCD3_USERNAME="$MUSTER_APP"
export PATRONI_ETCD3_PASSWORD="$MUSTER_ETCD_PASSWORD"
exec patroni /tmp/patroni.yml
