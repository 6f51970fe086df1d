# shellcheck shell=sh
# Backs up Redis or Valkey into $MUSTER_BACKUP_DIR, by fetching a snapshot as a replica does. It runs
# with -e, in the server's image and with the server's variables. Alpine images have no Bash.
#
# The arguments are the server's host (empty for a private port), its port, the path of the volume,
# and what `redis_password.ts` has found in the server's command. Each of those may be empty.
host=${1:-$MUSTER_TCP_HOST} port=$2
flag=$4 conf=$5 script_variable=$6 flag_pattern=$7
volume=$(cd "$3" && pwd -P)

fail() {
  echo "$*" >&2
  exit 1
}

client=$(command -v valkey-cli || command -v redis-cli) || fail "there is no redis-cli"

ask() {
  "$client" -h "$host" -p "$port" "$@" </dev/null
}

# CONFIG GET prints a setting's name, and then its value.
setting() {
  ask config get "$1" | sed -n 2p
}

# Prints the server's settings, one a line, in the order in which it reads them.
configuration() {
  cat "$conf" 2>/dev/null || :
  printf '\n%s\n' "${MUSTER_BACKUP_FLAGS-}"
  # Some images take further flags from these variables.
  printf '%s\n' "${REDIS_ARGS-} ${VALKEY_EXTRA_FLAGS-}" | sed 's/ --/\n--/g'
}

# Prints the server's password. Only here can its files be read and its variables expanded.
password() {
  # A deploy cannot search a script that is a secret.
  if [ -n "$script_variable" ]; then
    eval "script=\$$script_variable"
    flag=$(printf '%s\n' "$script" | grep -oE -e "$flag_pattern" | tail -n 1)
  fi
  conf=$(printf '%s\n' "$conf ${script-} ${REDIS_ARGS-} ${VALKEY_EXTRA_FLAGS-}" |
    tr ' ' '\n' | grep '\.conf$' | tail -n 1)
  # The value of the last requirepass, without its quotes.
  configured=$(configuration |
    sed -nE "s/^ *(--)?requirepass +[\"']?(.*[^\"'[:space:]]).*/\\2/p" | tail -n 1)
  if [ -n "$flag" ]; then
    # Expand its value, such as "$(cat /run/secrets/redis)", as the server's shell did.
    (eval "printf %s ${flag#--requirepass}") 2>/dev/null
  elif [ -n "$configured" ]; then
    printf %s "$configured"
  elif [ -n "${REDIS_PASSWORD_FILE-}" ]; then
    cat "$REDIS_PASSWORD_FILE"
  else
    printf %s "${REDIS_PASSWORD-}"
  fi
}

# Prints a value that changes with any file of the volume.
fingerprint() {
  find "$volume/" -exec stat -c '%n %s %y' {} + | sha256sum
}

# Copies what a directory of the volume has besides the server's data, such as users.acl.
copy_rest() {
  mkdir -p "$MUSTER_BACKUP_DIR${1#"$volume"}"
  for entry in "$1"/* "$1"/.[!.]*; do
    case ${entry#"$data"/} in "$snapshot" | "$log" | "$logs" | temp-*) continue ;; esac
    case $data/ in
      "$entry"/*) copy_rest "$entry" ;;
      *) if [ -e "$entry" ]; then cp -a "$entry" "$MUSTER_BACKUP_DIR${1#"$volume"}"; fi ;;
    esac
  done
}

# Step 1: log in, or copy the files of a stopped server.
# A server without a password refuses a client that sends one, so the first attempt has none.
given=${REDISCLI_AUTH:-${VALKEYCLI_AUTH-}}
unset REDISCLI_AUTH VALKEYCLI_AUTH
reply=$(ask ping) || reply=
case $reply in
  '')
    echo "muster: warning: Redis did not answer on port $port, so its files were copied as they are"
    before=$(fingerprint)
    cp -a "$volume/." "$MUSTER_BACKUP_DIR"
    [ "$(fingerprint)" = "$before" ] || fail "files changed, but no server answers on port $port"
    exit 0
    ;;
  NOAUTH*)
    REDISCLI_AUTH=${given:-$(password)}
    export REDISCLI_AUTH
    reply=$(ask ping)
    ;;
esac
case $reply in
  PONG) ;;
  NOAUTH*) fail "it cannot log in: give the program its password in the secret REDISCLI_AUTH" ;;
  *) fail "the server answers $reply" ;;
esac

# Step 2: ask where its files are. `log` and `logs` are its append-only file and their directory.
data=$(setting dir)
snapshot=$(setting dbfilename)
logs=$(setting appenddirname)
log=$(setting appendfilename)
# Versions before 7 do not tell the name of the log.
log=${log:-appendonly.aof}
case $data/ in
  /) fail "the server refuses CONFIG GET" ;;
  "$volume"/*) target=$MUSTER_BACKUP_DIR${data#"$volume"} ;;
  *) fail "the data directory $data is not in the volume at $volume" ;;
esac

# Step 3: write a data directory on which the server can start.
copy_rest "$volume"
ask --rdb "$target/$snapshot"
# With appendonly, the server ignores its snapshot, but loads one that has the name of its log.
case $(setting appendonly) in
  yes) cp "$target/$snapshot" "$target/$log" ;;
  no) ;;
  *) fail "the server has stopped answering" ;;
esac
# The server's user must own the new files.
if [ "$(id -u)" = 0 ]; then
  find "$target" -maxdepth 1 -user 0 -exec chown "$(stat -c %u:%g "$data")" {} +
fi
