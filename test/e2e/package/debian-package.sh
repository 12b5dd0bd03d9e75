#!/bin/bash
# The steps of debian-package.test.ts, which run in a booted Debian system. The arguments name them.
set -eu -o pipefail
export DEBIAN_FRONTEND=noninteractive
UNIT=/system.slice/borealis.service

finish() {
  status=$?
  [ $status = 0 ] || journalctl --no-pager --unit borealis --lines 60
  echo "result: $status"
}
trap finish EXIT

fail() { echo "failed: $*" && exit 1; }
sql() { borealis psql demo -qAtc "$1"; }
unit() { systemctl show --value --property "$1" borealis; }
engine_group() { sed -n 's/^0:://p' "/proc/$engine/cgroup"; }

# Adds a row, checks that all earlier ones exist, and sets `engine` to one of the engine's processes.
ledger() {
  until journalctl "_SYSTEMD_INVOCATION_ID=$(unit InvocationID)" | grep 'Ctrl-C stops it' >/dev/null; do
    [ "$(unit ActiveState)" != failed ] || fail 'the unit has failed'
    sleep 5
  done
  echo >>/ledger
  result=$(sql "CREATE TABLE IF NOT EXISTS ledger (); INSERT INTO ledger DEFAULT VALUES;
    SELECT (SELECT count(*) FROM ledger), pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")
  rows=${result%|*} engine=${result#*|}
  [ "$rows" = "$(wc -l </ledger)" ] || fail "the ledger has $rows rows"
}

installs() {
  apt-get -qq install --yes /borealis.deb >/dev/null
  ! command -v node || fail 'Node is on the PATH'
  ! systemctl is-active --quiet borealis || fail 'a new host has started'
  echo 'BOREALIS_OPTIONS=--readers 0 --copies 1 --memory-mib 256' >>/etc/default/borealis
}

starts() {
  systemctl enable --now borealis
  ledger
}

stays_in_its_unit() {
  [[ $(engine_group) == "$UNIT"* ]] || fail "the engine is in $(engine_group)"
}

# The default class has 1 or 2 GiB, depending on the machine that created the cluster.
limits_engines() {
  limit=$(cat "/sys/fs/cgroup$(engine_group)/memory.max")
  [[ $limit == $((1 << 30)) || $limit == $((2 << 30)) ]] || fail "$(engine_group) has the limit $limit"
}

survives_a_crash() {
  [ -e "/proc/$engine" ] || fail "there is no process $engine"
  kill -KILL "$(unit MainPID)"
  until [ "$(unit NRestarts)" = 1 ]; do sleep 1; done
  [ ! -e "/proc/$engine" ] || fail 'an engine has survived its unit'
  ledger
}

upgrades() {
  before=$(unit InvocationID)
  dpkg --install /borealis.deb
  [ "$(unit InvocationID)" != "$before" ] || fail 'the old version still runs'
  ledger
}

stops() {
  systemctl stop borealis
  [ "$(unit Result)" = success ] || fail 'the unit did not stop cleanly'
}

is_purged() {
  dpkg --purge borealis
  ! pgrep --list-full --full '/(opt|var/lib)/borealis' || fail 'processes remain'
  ! grep /var/lib/borealis /proc/mounts || fail 'mounts remain'
  [ ! -e /opt/borealis ] || fail 'files remain'
  [ -f /var/lib/borealis/region/root.key ] || fail 'the home is gone'
}

for step in "$@"; do
  echo "step: $step"
  $step
done
