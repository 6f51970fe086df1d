# shellcheck shell=bash
# The start of a backup of MySQL or MariaDB. It sets `user` and `password`.
finish_if_stopped ibtmp1
copy_rest "$volume"

if [ -s "$data/.muster-backup.sql" ]; then
  user=muster_backup
  password=$(sed -n "s/^ALTER USER .* BY '\(.*\)';$/\1/p" "$data/.muster-backup.sql")
else
  user=root
  password=$(setting MARIADB_ROOT_PASSWORD)
  [ -n "$password" ] || password=$(setting MYSQL_ROOT_PASSWORD)
fi
