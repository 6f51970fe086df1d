# shellcheck shell=bash
# Gives backups their own login, where they cannot log in as root. It runs before the image's
# entrypoint, with `data` set, and has the server create the login at every start. The password is
# only in the data directory, whose readers have all the data anyway.
set -e
unset BASH_ENV
# MySQL initializes only an empty directory, but ignores names that start with a dot.
file=$data/.muster-backup.sql
if [ -e "$MYSQL_HOME/my.cnf" ] && [ -s "$file" ]; then exit; fi
if server=$(command -v mariadbd); then
  grants=("RELOAD, PROCESS, LOCK TABLES, REPLICATION CLIENT ON *.*")
else
  server=mysqld
  # The first backup installs the clone plugin.
  grants=("BACKUP_ADMIN, SELECT ON *.*" "INSERT ON mysql.plugin")
fi
if [[ $(env -u MYSQL_HOME "$server" --print-defaults) == *--init[-_]file=* ]]; then
  echo "muster: backups get no login, because the server has its own init-file" >&2
  exit
fi

if [ ! -s "$file" ]; then
  mkdir -p "$data"
  # The prefix satisfies any password policy.
  password=Aa1-$(od -An -N14 -tx1 /dev/urandom | tr -d ' \n')
  draft=$(mktemp "$file.XXXXXX")
  printf '%s\n' "SET sql_log_bin = 0, sql_log_off = 1;" \
    "CREATE USER IF NOT EXISTS muster_backup IDENTIFIED BY '$password';" \
    "ALTER USER muster_backup IDENTIFIED BY '$password';" >"$draft"
  printf 'GRANT %s TO muster_backup;\n' "${grants[@]}" >>"$draft"
  # The entrypoint switches from root to this user, and a server stops at an unreadable init-file.
  if [ "$UID" = 0 ]; then chown mysql "$draft"; fi
  mv "$draft" "$file"
fi
umask 022
mkdir -p "$MYSQL_HOME"
if [ -r "$file" ]; then printf '[mysqld]\ninit-file="%s"\n' "$file" >"$MYSQL_HOME/my.cnf"; fi
