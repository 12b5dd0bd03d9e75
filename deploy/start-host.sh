#!/bin/sh
# Starts a host of compose.yaml: start-host.sh ADDRESS ZONE [OPTIONS OF up]
# The host of zone a founds the region, once. After that, a host with an empty home only joins, in place of its former self.
set -eu
address=$1 zone=$2
shift 2
membership=${BOREALIS_HOME:-/var/lib/borealis}/region/peers/membership.json
shared=${INVITATION_FOLDER:-/invitation}
token=$shared/token founded=$shared/founded

# Keeps a fresh token in the shared directory while a host is missing, for as long as this host runs.
invite() {
  umask 077
  while sleep 5 && kill -0 $$ 2>/dev/null; do
    if [ -f "$membership" ]; then touch "$founded"; else borealis psql demo -c 'SELECT 1' >/dev/null 2>&1 || continue; fi
    hosts=$(borealis host list --json 2>/dev/null) || continue
    if [ "$(echo "$hosts" | grep -c '"state": "active"')" -ge 3 ]; then
      rm -f "$token"
    elif borealis host invite --address "$address" >"$token.$zone" 2>/dev/null; then
      touch "$founded" && mv "$token.$zone" "$token"
    fi
  done
}

join() {
  [ -f "$token" ] && borealis host join - --address "$address" --zone "$zone" --replace --no-start <"$token"
}

trap 'exit 0' TERM
# Earlier versions left only the token.
if [ "$zone" != a ] || [ -f "$founded" ] || [ -f "$token" ]; then
  deadline=
  until [ -f "$membership" ] || join; do
    [ ! -f "$founded" ] || : "${deadline:=$(($(date +%s) + ${JOIN_SECONDS:-120}))}"
    if [ -n "$deadline" ] && [ "$(date +%s)" -gt "$deadline" ]; then
      echo 'this home is empty, and no majority of the hosts has admitted it: use borealis host recover on a host that has' \
        "its data, or else borealis region restore, and delete $founded and $token" >&2
      exit 1
    fi
    sleep 2
  done
fi
invite &
exec borealis up --listen "$address:5432" "$@"
