# shellcheck shell=sh
# Runs on the host, in place of one command in a worker: it has that command's streams and exit
# status. `exec_shell.ts` has the protocol. `kind` is `check`, `command` or `terminal`.
directory=$1 script_bytes=$2 kind=$3

# Fails unless the exec shell has `requests` open within 5 s. Even a busy host starts it sooner.
await_exec_shell() {
  attempts=0
  # Opening a FIFO to write, without blocking, fails if it has no reader.
  until dd if=/dev/null of=requests oflag=nonblock conv=nocreat 2>/dev/null; do
    attempts=$((attempts + 1))
    if [ $attempts = 50 ]; then
      echo 'muster: the shell muster-exec does not run in this worker.' \
        'If the program has killed it, reload the program' >&2
      exit 126
    fi
    sleep 0.1
  done
}

# A client's FIFOs are named after its process id, and it leaves them for the next client to remove.
create_fifos() {
  stale=
  for fifo in *.in; do
    pid=${fifo%.in}
    if [ -p "$fifo" ] && ! kill -0 "$pid" 2>/dev/null; then stale="$stale $pid.*"; fi
  done
  # shellcheck disable=SC2086 # These are patterns.
  rm -f -- $stale $$.*
  # The mode lets any user reopen /dev/stdout. The directory is closed to all but root.
  mkfifo -m 666 $$.in $$.out $$.err $$.status $$.alive || exit 126
}

until [ -p "$directory/requests" ]; do sleep 0.1; done
cd "$directory" || exit
# A check has its own timeout.
[ "$kind" = check ] || await_exec_shell
create_fifos

# Send the request. Nothing is written to `alive`: it closes when this process ends.
exec 3<>$$.alive 4<>requests 5<>$$.in 9<&0
echo $$ "$script_bytes" "$kind" >&4
# This waits for the exec shell, which opens `status` after all the others.
exec 4<$$.status 6<$$.out 7<$$.err

# A command gets SIGTERM itself, and has time to end. For a terminal, our end is its hang-up.
[ "$kind" != command ] || trap '' TERM

# Copy the streams. A background job's input would be /dev/null, so ours was saved as descriptor 9.
cat <&9 >&5 2>/dev/null &
input_copier=$!
exec 5>&-
cat <&6 &
output_copier=$!
cat <&7 >&2 &
error_copier=$!
exec 6<&- 7<&-

# Wait for the exit status. `read` would accept an endless line from the worker.
status=$(dd bs=4 count=1 <&4 2>/dev/null)
kill -KILL $input_copier 2>/dev/null
# A daemon that a check leaves behind may keep the output open, which only a failure needs.
if [ "$kind" = check ] && [ "$status" = 0 ]; then kill $output_copier $error_copier 2>/dev/null; fi
wait $output_copier $error_copier 2>/dev/null

case $status in [0-9] | [0-9][0-9] | [12][0-9][0-9]) exit "$status" ;; esac
echo 'muster: the worker has ended' >&2
exit 137
