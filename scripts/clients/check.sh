#!/usr/bin/env bash
# Lints and type-checks the Python, Go and C libraries and their test programs, and lints all
# shell scripts.
#
#   check.sh [python] [go] [c] [shell]   check these languages (default: all)
#   check.sh format                      format the sources and regenerate the single files
#   check.sh install                     install the tools, and what the tests need (Debian, conda-forge)
#
# A missing tool is skipped by name, and is a failure under CI=true.
set -uo pipefail
cd "$(dirname "$0")" || exit
toolchain=$(cd ../.. && pwd)/.toolchain
PATH=$PATH:$toolchain/ruff/bin
tests=../../tests/clients/library
workers=../../tests/prove/support/queue_workers
sites=../../tests/prove/support/web_sites
ruff_arguments=(--quiet --no-cache --config python/pyproject.toml python "$tests" "$workers" "$sites" ../examples/shop ../../tests/prove/real_apps ../../tests/prove/streams/stream_source.py ../../tests/xatmi ../../tests/messaging/contracts ../../tests/testing ../templates ../bench/matrix ../../lib/hosting/postgres ../../tests/hosting/postgres ../../tests/prove/machines ../../tests/prove/postgres ../../tests/prove/standby)
failed=0

run() {
  if ! command -v "$1" >/dev/null; then
    echo "$1 is not installed: run scripts/clients/check.sh install" >&2
    [ "${CI:-}" != true ] || failed=1
  elif ! "$@"; then
    echo "FAILED: $*" >&2
    failed=1
  fi
}

install_tools() {
  local package missing=() apt=(env DEBIAN_FRONTEND=noninteractive apt-get -qq)
  for package in cppcheck g++ git libcjson-dev make mypy pkg-config python3-{pip,setuptools,wheel} \
    lib{db5.3,ecpg,mariadb,pq,ssl}-dev golang-github-{go-sql-driver-mysql,lib-pq}-dev \
    python3-{mysqldb,psycopg,psycopg-pool,psycopg2,pymysql,pytest} shellcheck; do
    dpkg -s "$package" >/dev/null 2>&1 || missing+=("$package")
  done
  command -v go >/dev/null || missing+=(golang-go)
  [ "$(id -u)" -eq 0 ] || apt=(sudo -n "${apt[@]}")
  if [ ${#missing[@]} -gt 0 ]; then
    run timeout 120 "${apt[@]}" update
    run timeout 300 "${apt[@]}" install -y --no-install-recommends "${missing[@]}" >/dev/null
  fi
  command -v ruff >/dev/null || conda_create ruff ruff=0.16
  [ -d "$toolchain/openssl4/include" ] || conda_create openssl4 openssl=4
  # Debian's versions of these are too old. tests/support/python_environment.ts finds them.
  [ -x "$toolchain/python/bin/pytest" ] || conda_create python python=3.12 pytest=9.1 \
    pytest-asyncio=1.4 pydantic=2.14 sqlalchemy=2.1 greenlet=3.5 django=6.0 psycopg=3.3 \
    psycopg2=2.9 pymysql=1.2
}

conda_create() {
  run "$(command -v micromamba || command -v conda || echo micromamba)" \
    create -y -q -p "$toolchain/$1" --override-channels -c conda-forge "${@:2}"
}

check_python() {
  run ruff check "${ruff_arguments[@]}"
  run ruff format --check "${ruff_arguments[@]}"
  run mypy --strict --no-error-summary --cache-dir "$toolchain/mypy" python/muster ../examples/shop/*.py ../templates/python/*.py
  run mypy --strict --no-error-summary --ignore-missing-imports --no-site-packages \
    --disable-error-code import --cache-dir "$toolchain/mypy" ../../lib/hosting/postgres/{,*/}*.py
  # Its `type: ignore` comments show that wrong uses of pydantic models are errors.
  local packages=("$toolchain"/python/lib/python3.??/site-packages)
  if [ -d "${packages[0]}" ] || [ "${CI:-}" = true ]; then
    MYPYPATH=python PYTHONPATH=${packages[0]} run mypy --strict --no-error-summary \
      --cache-dir "$toolchain/mypy" ../../tests/messaging/contracts/*.py
  fi
}

check_go() {
  run go version >/dev/null
  command -v go >/dev/null || return
  run test -z "$(gofmt -l . "$tests" "$workers" "$sites" ../examples ../../tests/xatmi ../../tests/testing ../templates ../bench)"
  run sh -c "cd go && go vet ./..."
  run sh -c "cd endurox-go && go vet ./... && go run ./generate -check"
  run sh -c "cd $workers && go vet ./..."
  run sh -c "cd $sites && go vet ./..."
  run sh -c "cd $tests/go && go vet ./..."
  run sh -c "cd $tests/go-sql && go vet ./..."
  run sh -c "cd ../examples/shop/stock && go vet ./..."
  run sh -c "cd ../examples/xatmi/savings && go vet ./..."
  run sh -c "cd ../../tests/xatmi/go && go vet ./..."
  run sh -c "cd ../../tests/xatmi/go-endurox && go vet ./..."
  run sh -c "cd ../../tests/xatmi/go-clerk && go vet ./..."
  run sh -c "cd ../../tests/testing/programs/go && go vet ./..."
  run sh -c "cd ../templates/go && go vet ./..."
}

check_c() {
  local xatmi=../../tests/xatmi/programs generated=$toolchain/xatmi
  local sources=(-I c -I c/xatmi/include -I "$generated" c/*.c c/xatmi/*.c c/xatmi/*/*.c
    examples/*.c ../bench/*.c ../bench/{matrix/drivers,xatmi}/*.c "$tests"/*.c "$xatmi"/*.c ../examples/xatmi/*.c)
  mkdir -p "$generated"
  run make -s -j2 -C c BUILD="$generated" CFLAGS=-O0 "$generated"/xatmi/{mkfldhdr32,viewc32}
  run "$generated/xatmi/mkfldhdr32" -d "$generated" "$xatmi/fields.fd" ../examples/xatmi/bank.fd
  run env -C "$generated" xatmi/viewc32 -n "$PWD/$xatmi"/*.v
  run c++ -fsyntax-only -Wall -Wextra -Wpedantic -Wconversion -Wshadow -Werror \
    -I c/xatmi/include -I "$generated" ../examples/xatmi/*.cpp
  run cc -std=c11 -fsyntax-only -Wall -Wextra -Wpedantic -Wconversion -Wshadow -Werror "${sources[@]}"
  run cc -fsyntax-only -Werror -I "$(pg_config --includedir)" -include libpq-events.h \
    -include ecpglib.h c/xatmi/postgresql/*.c -D_GNU_SOURCE=
  # Debian has OpenSSL 3, and version 4 changed some signatures.
  if [ -d "$toolchain/openssl4/include" ] || [ "${CI:-}" = true ]; then
    run test -f "$toolchain/openssl4/include/openssl/ssl.h"
    run cc -std=c11 -fsyntax-only -Wall -Wextra -Werror -I "$toolchain/openssl4/include" c/tls.c
  fi
  # Without -D, it checks every file once for each #ifdef in the headers.
  run cppcheck --quiet --error-exitcode=1 --library=posix --inline-suppr -D__GNUC__ \
    --enable=warning,performance,portability "${sources[@]}"
}

check_shell() {
  # Files that are sourced have no shebang (SC2148).
  run shellcheck --severity=warning --exclude=SC2148 ./*.sh examples/*.sh ../bin/* ../deploy/*.sh \
    ../deploy/systemd/*.sh ../examples/*/start.sh ../../tests/prove/{,runner/,support/}*.sh \
    ../../tests/clients/programs/*.sh ../../lib/cli/projects/convert/*.sh
  # These run as one script.
  local steps=../../lib/cli/commands/machine/steps
  run shellcheck --severity=warning --shell=sh <(cat "$steps"/*.sh)
  # These share the variables of their prelude (SC2034, SC2154).
  run shellcheck --severity=warning --exclude=SC2034,SC2154 \
    ../../lib/hosting/apps/config/backup_scripts/*.sh
}

[ $# -gt 0 ] || set -- python go c shell
for task; do
  case $task in
    python | go | c | shell) "check_$task" ;;
    install) install_tools ;;
    format)
      run ruff check --fix-only "${ruff_arguments[@]}"
      run ruff format "${ruff_arguments[@]}"
      run gofmt -w go "$tests" "$workers" "$sites" ../examples ../../tests/xatmi ../../tests/testing ../templates ../bench
      run deno run -RW single_files.ts
      run sh -c "cd endurox-go && go run ./generate"
      ;;
    *)
      echo "Usage: $0 [install] [format] [python] [go] [c] [shell]" >&2
      exit 2
      ;;
  esac
done
exit "$failed"
