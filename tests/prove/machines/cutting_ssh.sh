#!/bin/bash
# The laptop's ssh. The first time that it sees a step, it takes the laptop offline: while the step
# runs, or with CUT=between, once it has ended but before its reply. ~/cuts lists those steps.

is_new() { [[ ! -e ~/offline ]] && mkdir ~/cuts/"$1" 2> /dev/null; }

cut() {
  if mkdir ~/offline 2> /dev/null; then
    sudo sh -c 'ss --kill --tcp dport = 22; ip rule add dport 22 unreachable' &> /dev/null
    # If the command keeps trying, the user gives up.
    sh -c "sleep 1; kill -KILL $PPID" &> /dev/null &
  else
    # Another host's step came first, so this one is cut in a later attempt.
    rmdir ~/cuts/"$1"
  fi
  echo "Connection reset by peer" >&2
  exit 255
}

if [[ $CUT && ${!#} =~ \'muster-machine\'\ \'([a-z_]+)\' ]]; then
  step=${BASH_REMATCH[1]}
  # Hosts take these in turn, so each is in another situation.
  case $step in join | switch) step=$step@${*: -2:1} ;; esac
  case $CUT-$step in
    # These change nothing that lasts.
    between-inspect | between-*listen | between-probe | between-missing) exec /usr/bin/ssh "$@" ;;
    # These follow requests to the cluster.
    between-join* | between-grant | between-record | between-disable)
      is_new "before-$step" && cut "before-$step"
      ;;
  esac
  if is_new "$step"; then
    if [[ $CUT = during ]]; then
      /usr/bin/ssh "$@" | { grep -q began; cut "$step"; }
      exit
    fi
    /usr/bin/ssh "$@" > /dev/null
    cut "$step"
  fi
elif [[ $CUT = during && $COMMAND = remove && " $* " = *" -W "* ]]; then
  # A removal consists mostly of requests to the cluster.
  echo >> ~/requests
  step=request-$(wc -l < ~/requests)
  is_new "$step" && cut "$step"
fi
exec /usr/bin/ssh "$@"
