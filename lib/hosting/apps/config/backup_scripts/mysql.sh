# shellcheck shell=bash
# MySQL's image has no tool for physical backups, and a volume cannot be restored from a dump. So a
# temporary server fetches a copy with the clone plugin.
donor() {
  MYSQL_PWD=$password mysql --no-defaults -NB --protocol=tcp -h "$host" -P "$port" -u "$user" -e "$1"
}
recipient() {
  MYSQL_PWD='' mysql --no-defaults --protocol=socket -h localhost -S "$work/socket" -u root
}

# A clone has the tables of other engines, but not their rows.
table=$(donor "SELECT concat(table_schema, '.', table_name) FROM information_schema.tables
  WHERE engine IN ('MyISAM', 'CSV', 'ARCHIVE') AND table_schema <> 'mysql' LIMIT 1")
[ -z "$table" ] || fail "it copies only InnoDB tables: run ALTER TABLE $table ENGINE=InnoDB"
plugin=$(donor "SELECT 1 FROM information_schema.plugins WHERE plugin_name = 'clone'")
[ -n "$plugin" ] || donor "INSTALL PLUGIN clone SONAME 'mysql_clone.so'"

# These settings must be the same in both servers.
donor "SELECT concat('--', variable_name, '=', variable_value)
  FROM performance_schema.global_variables
  WHERE variable_name IN ('character_set_server', 'character_set_filesystem', 'collation_server',
    'innodb_page_size', 'innodb_data_file_path', 'lower_case_table_names')" >"$work/options"
mapfile -t options <"$work/options"
server=(mysqld --no-defaults "${options[@]}" --datadir="$work/data" --log-error="$work/log.err"
  --user="$UID" --skip-log-bin --secure-file-priv=NULL --loose-mysql-native-password=ON)

"${server[@]}" --initialize-insecure || fail "$(grep ERROR "$work/log.err")"
"${server[@]}" --skip-networking --socket="$work/socket" --loose-mysqlx-socket="$work/x" \
  --pid-file="$work/pid" --plugin-load-add=mysql_clone.so &
trap 'kill -9 $! 2>/dev/null' EXIT
until recipient </dev/null 2>/dev/null; do
  kill -0 $! 2>/dev/null || fail "$(grep ERROR "$work/log.err")"
  sleep 1
done

clone=$target/.clone quote="'"
# Compression keeps the sender slower than the receiver. Old versions of pasta can otherwise hold
# back the end of the transfer for ever.
printf '%s\n' "SET GLOBAL clone_enable_compression = ON;" \
  "SET GLOBAL clone_valid_donor_list = '$host:$port';" \
  "SET sql_mode = 'NO_BACKSLASH_ESCAPES';" \
  "CLONE INSTANCE FROM $user@'$host':$port IDENTIFIED BY '${password//$quote/$quote$quote}'" \
  "DATA DIRECTORY = '${clone//$quote/$quote$quote}';" | recipient
mv "$clone"/* "$target"
rmdir "$clone"
# A clone lacks the server's id, its persisted settings, its certificates and the backups' password.
for file in "$data"/{*auto.cnf,*.pem,.muster-*.sql}; do cp -p "$file" "$target"; done
