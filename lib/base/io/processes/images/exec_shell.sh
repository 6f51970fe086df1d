# shellcheck shell=sh disable=SC2086,SC2094,SC2154
# Runs inside a worker's sandbox, and starts a command for each line of the FIFO `requests`.
# `exec_shell.ts` has the protocol, and sets these variables:
#
#   directory           the FIFOs' directory
#   dd, env, setsid, sh the command lines of the host's tools, since an image may have none
#   read_and_run        shell code that runs the first $1 bytes of its input as a script
#
# Each run has these descriptors, and each of its processes closes those that it does not need:
#
#   3  alive     ends when the client does      6  out       the command's output
#   4  status    takes its exit status          7  err       its errors
#   5  in        its script, then its input     9  requests  open while the run lasts

# Runs one command, and reports its status. It reaps all that it starts, because PostgreSQL as
# process 1 takes a killed orphan for a crash.
supervise() {
  exec 5<&0 </dev/null
  # A shell's background jobs ignore SIGINT and SIGQUIT. Checks do without the reset, which an old
  # `env` lacks.
  reset_signals=
  [ "$kind" = check ] || reset_signals="$env --default-signal=INT,QUIT"
  $setsid $reset_signals $sh -c "$read_and_run" sh "$script_bytes" \
    <&5 >&6 2>&7 3<&- 4>&- 5<&- 6>&- 7>&- 9>&- &
  command=$!
  exec 5<&- 6>&- 7>&-

  # If the client ends first, kill the command and its process group.
  { read -r _ <&3; kill -KILL "$command" "-$command"; } 4>&- &
  client_watcher=$!

  wait "$command"
  echo $? >&4
  kill -KILL "$client_watcher" "-$command"
  wait
}

# Opens a client's FIFOs. Descriptor 8 holds each in both directions meanwhile, so that no open
# waits for a client that has died. `command` keeps a failure from ending this shell. It must be
# `exec`: after any other redirection bash keeps copies, and the input would never end.
open_fifos() {
  command exec 9<>requests \
    8<>"$client.alive" 3<"$client.alive" \
    8<>"$client.in" 5<"$client.in" \
    8<>"$client.out" 6>"$client.out" \
    8<>"$client.err" 7>"$client.err" \
    8>&- 4<>"$client.status"
}

# `requests` ends when no client or run has it open, so `wait` then reaps the runs without blocking.
# The second read opens it in both directions: waiting for a writer would miss one that just left.
read_request() {
  read -r client script_bytes kind && return
  wait
  read -r client script_bytes kind <>requests
}

trap 'exit 0' TERM
cd "$directory" || exit
# Descriptor 7 arrives with `requests`, and has kept those that came early.
exec <&7
while read_request; do
  [ "$client" != stop ] || exit 0
  # This makes the shell forget the runs that have ended.
  jobs
  if open_fifos; then
    # The input passes through a pipe, since opening /dev/stdin blocks on a FIFO without a writer.
    $dd bs=65536 <&5 3<&- 4>&- 6>&- 7>&- | supervise &
  fi
  # Back to the descriptors of the start.
  exec 3<&- 4>&- 5<&- 6>&- 7<&0 8>&- 9>&-
done
