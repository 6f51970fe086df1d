# Unpacks, links and deletes Muster's builds: its installed versions, one directory each in $BUILDS.
# Helpers and paths come from `prelude.sh`. $run identifies this `muster machine` command.

# unpack BUILD SHA256, with the package on standard input. A build's directory is whole or absent.
step_unpack() {
  mkdir -p "$BUILDS"
  rm -rf "$BUILDS"/.upload-*
  upload=$BUILDS/.upload-$run
  trap 'rm -rf "$upload"' EXIT
  mkdir "$upload" "$upload/files"
  # An upload that has gone silent must not hold the host's lock, which is on descriptor 9.
  exec 9>&-
  cat >"$upload/package"
  # Takes the lock again, and fails if another command has taken over the host meanwhile.
  own
  [ "$(sha256sum <"$upload/package")" = "$2  -" ] || fail "the upload is incomplete"
  prune
  tar -xzf "$upload/package" -C "$upload/files" --strip-components=1 --no-same-owner
  chmod -R u=rwX,go=rX,a-s "$upload/files"
  sync -f "$upload"
  [ -d "$BUILDS/$1" ] || mv -T "$upload/files" "$BUILDS/$1"
}

# link_build BUILD resets the build's SELinux labels, and points the `muster` command at it.
link_build() {
  relabel "$BUILDS/$1"
  mkdir -p "${LINK%/*}"
  ln -sfT "$BUILDS/$1/bin/muster" "$LINK.new"
  mv -fT "$LINK.new" "$LINK"
}

# is_used BUILD PID succeeds if a link points to the build, or the process runs it. It uses only
# shell builtins, so that a failing external tool cannot make a build look unused. $UNDO has the
# link that an unfinished upgrade would revert to, and becomes `.previous` when the upgrade ends.
# shellcheck disable=SC3013 # Dash and Bash both have -ef.
is_used() {
  for link in "$LINK" "$UNDO/muster" "$BUILDS/.previous/muster"; do
    if [ "$link" -ef "$1/bin/muster" ]; then return 0; fi
  done
  [ "/proc/$2/exe" -ef "$1/libexec/deno" ]
}

# Deletes all builds but the current, the previous and the running one.
prune() {
  pid=$(unit MainPID) || return 0
  for build in "$BUILDS"/*; do
    [ -f "$build/bin/muster" ] || continue
    rm -rf "$BUILDS/.deleted"
    is_used "$build" "$pid" || mv -T "$build" "$BUILDS/.deleted"
  done
  rm -rf "$BUILDS/.deleted"
}
