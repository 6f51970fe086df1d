# Muster from a shell: functions are services. One file, which needs jq: copy it.
#
#     . ./muster.sh
#     greet() { jq '{hello: .}'; }    # the body of a call is its input, that of the reply its output
#     serve greet                     # muster serve greet -- sh greeter.sh
#
# A function that ends with another status than 0 has failed; `fail` says with which code. What it
# writes to standard error goes to the log. A filter needs none of this:
#
#     muster serve upper --plain -- jq -c --unbuffered ascii_upcase
#
# For any POSIX shell, and for small bodies: it takes seconds to read a megabyte. What is sent is
# described in Muster's docs/reference/protocol.md.

# Characters of the longest message.
MUSTER_MESSAGE=1048576
# The status of a function that has told its error.
MUSTER_TOLD=100

# serve NAME | NAME=FUNCTION ...: serves the calls that `muster serve` hands to this program, one
# after another, until that ends its input.
serve() {
  [ -t 0 ] &&
    echo "This program waits for calls, as lines of JSON: run it with muster serve NAME -- CMD" >&2
  # Four lines for each message of the node: its type, number, service, and what it brings.
  jq --unbuffered -r '.type, (.id // ""), (.service // ""), (
    if .type == "hello" then .services
    elif .type == "error" then {code, message, retryable, details}
    else .body end | tojson)' | {
    exec 8<&0 9>&1 </dev/null 1>&2
    while muster_read; do
      case $muster_type in
        hello) muster_ready "$@" ;;
        call) muster_serve "$@" ;;
        ping) echo '{"type":"pong"}' >&9 ;;
      esac
    done
  }
}

# fail CODE MESSAGE [DETAILS] | ERROR: ends a function with an error; details are JSON, and so is the
# ERROR of a service that it called.
fail() {
  if [ $# -eq 1 ]; then
    printf '%s\n' "$1"
  else
    jq -nc --arg code "$1" --arg message "$2" --argjson details "${3:-null}" \
      '{$code, $message, $details}'
  fi
  exit $MUSTER_TOLD
}

# call SERVICE: calls another service with the input, and prints the body of the reply. It prints an
# error in its place, and ends with another status than 0: answer=$(call other) || fail "$answer"
call() {
  jq -c --arg service "$1" --argjson id "$muster_id" \
    '{type: "call", $id, parent: $id, $service, body: ., timeoutMs: 3600000}' >&9
  while muster_read; do
    case $muster_type in
      ping) echo '{"type":"pong"}' >&9 ;;
      reply) printf '%s\n' "$muster_body" && return ;;
      error) fail "$muster_body" ;;
    esac
  done
  fail UNREACHABLE "The node has ended the input"
}

muster_read() {
  read -r muster_type <&8 && read -r muster_id <&8 && read -r muster_service <&8 &&
    read -r muster_body <&8
}

# Says which of the services are ours; when none is, the node refuses them with the reason.
muster_ready() {
  printf '%s' "$muster_body" | jq -c '($ARGS.positional | map(split("=")[0])) as $ours |
    map(select(IN($ours[]))) | if . == [] then $ours else . end |
    {type: "ready", services: ., concurrency: 1}' --args "$@" >&9
}

muster_serve() {
  for muster_function; do
    [ "${muster_function%%=*}" = "$muster_service" ] && break
  done
  muster_output=$(printf '%s\n' "$muster_body" | "${muster_function#*=}")
  muster_status=$?
  muster_answer=$(printf '%s' "$muster_output" | jq -sc --argjson id "$muster_id" \
    --arg status $muster_status --arg service "$muster_service" '
    if $status == "100" then last + {type: "error", $id}
    elif $status != "0" then {code: "HANDLER_FAILED", message: "\($service) ended with \($status)"}
    elif length > 1 then {code: "HANDLER_FAILED", message: "\($service) wrote \(length) values"}
    else {type: "reply", $id, body: .[0]} end | {type: "error", $id} + .')
  if [ -z "$muster_answer" ]; then
    set -- HANDLER_FAILED "$muster_service wrote no JSON: $(printf '%.200s' "$muster_output")"
  elif [ ${#muster_answer} -gt $MUSTER_MESSAGE ]; then
    set -- TOO_LARGE "${#muster_answer} characters; a message has $MUSTER_MESSAGE"
  else
    printf '%s\n' "$muster_answer" >&9
    return
  fi
  (fail "$@") | jq -c --argjson id "$muster_id" '. + {type: "error", $id}' >&9
}
