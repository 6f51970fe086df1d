#!/bin/bash
# The laptop's ssh. The first time that it sees a step, it takes the laptop offline at the moment
# that CUT names: before, during, or after it but without its reply. ~/cuts lists those steps.
if [[ ${!#} =~ \'muster-machine\'\ \'([a-z_]+)\' ]]; then
  step=${BASH_REMATCH[1]}
  case $step in
    # Hosts take these in turn, so each is in another situation.
    join | grant | switch | commit) step=$step@${*: -2:1} ;;
    # These change nothing that lasts, so one moment is enough.
    inspect | listen | probe | unlisten | missing) [ "$CUT" = during ] || step= ;;
  esac
elif [[ $CUT = before && $COMMAND = remove && " $* " = *" -W "* ]]; then
  # A removal consists mostly of requests to the cluster.
  echo >> ~/requests
  step=request-$(wc -l < ~/requests)
fi
if [[ -z $CUT || -z $step || -e ~/offline ]] || ! mkdir ~/cuts/"$step" 2> /dev/null; then
  exec /usr/bin/ssh "$@"
fi

cut() {
  mkdir ~/offline || return
  sudo sh -c 'ss --kill --tcp dport = 22; ip rule add dport 22 unreachable'
  # If the command keeps trying, the user gives up.
  (sleep 1 && kill -KILL $PPID) &
} &> /dev/null

case $CUT in
  before) cut ;;
  during) /usr/bin/ssh "$@" | { grep -q began; cut; } ;;
  after) /usr/bin/ssh "$@" > /dev/null; cut ;;
esac
echo "Connection reset by peer" >&2
exit 255
