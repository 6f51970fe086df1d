# shellcheck shell=bash
# A backup with mariadb-backup, prepared so that the server can start on it.
tool=$(command -v mariadb-backup || command -v mariabackup) || fail "the image lacks mariadb-backup"
export MYSQL_PWD=$password

# The tool prints two lines for each file, so only the end of a failure is logged.
run() {
  "$tool" "$@" --target-dir="$target" 2>"$work/log" || fail "$(tail -n 20 "$work/log")"
}

run --backup --protocol=tcp --host="$host" --port="$port" --user="$user" --datadir="$data"
run --prepare
# Left in a restored volume, the tool's own files would get in the way of the next backup.
rm -f "$target"/{xtrabackup_*,mariadb_backup_*,backup-my.cnf}
# The tool leaves out the passwords of healthcheck.sh and of backups, and the version that last
# upgraded the tables.
for file in "$data"/{.my*.cnf,.muster-*.sql,*_upgrade_info,*.pem}; do cp -p "$file" "$target"; done
