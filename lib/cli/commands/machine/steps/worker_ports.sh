# Closes the ports of workers to other machines.

PORTS_UNIT=muster-worker-ports.service

# The ports of that range on which something listens beyond loopback. If the installed build has the
# unit, the node's own processes there are workers.
served_ports() {
  own=no-such-unit
  [ ! -f "$(dirname "$(readlink "$LINK")")/../systemd/$PORTS_UNIT" ] || own=/muster.service
  ss -Hltn --cgroup 'sport >= :62000 and sport <= :62999' 2>/dev/null | grep -Fv "$own" |
    while read -r _ _ _ address _; do
      case $address in 127.* | '[::1]'* | '[::ffff:127.'*) ;; *) echo "${address##*:}" ;; esac
    done | sort -u | xargs
}

# worker_ports BUILD. The unit is a copy, which outlasts the build, and harms no older one.
step_worker_ports() {
  shipped=$BUILDS/$1/systemd
  # A link means that the operator has masked the unit.
  [ -f "$shipped/$PORTS_UNIT" ] && [ ! -L "$UNITS/$PORTS_UNIT" ] || return 0
  otherwise="or leave workers open with systemctl mask $PORTS_UNIT"
  if [ ! -e "$UNITS/$PORTS_UNIT" ]; then
    served=$(served_ports)
    [ -z "$served" ] || fail "ports 62000 to 62999 are for workers, and will be closed to other \
machines: move what listens on $served (see ss -ltnp), $otherwise"
  fi
  copy_shipped 644 "$PORTS_UNIT" "$UNITS/$PORTS_UNIT"
  if quietly systemctl daemon-reload && quietly systemctl enable "$PORTS_UNIT" &&
    quietly systemctl restart "$PORTS_UNIT"; then return; fi
  journalctl -q -u "$PORTS_UNIT" -o cat -n 8 2>/dev/null | say_lines log
  # Only a unit that does not exist can be masked.
  remove_ports_unit
  fail "cannot close the ports of workers: install nftables, $otherwise"
}

remove_ports_unit() {
  [ -f "$UNITS/$PORTS_UNIT" ] || return 0
  systemctl disable --now "$PORTS_UNIT" >/dev/null 2>&1 || true
  rm "$UNITS/$PORTS_UNIT"
}
