#!/usr/bin/env bash
# A light workload for observing a failover. Every second it reads and writes through the proxy and
# writes through standby-sync, and prints each latency. The three run independently, so reads
# continue while writes wait. Ctrl-C stops it and prints the totals.
#
#   deploy/workload.sh [SECONDS]
set -uo pipefail
. "$(dirname "$0")/cluster.sh"

again() { # NAME PORT QUERY: asks every second until it is told to stop
  local name=$1 port=$2 query=$3 began took result ok=0 failed=0 at=
  trap 'kill "$at" 2> /dev/null; echo "$name: $ok ok, $failed failed"; exit' TERM
  while :; do # without $(…): bash 5.2 fails when a trap comes in between
    began=${EPOCHREALTIME/[.,]/}
    psql -X -h localhost -p "$port" -U helios -d heliosdb -c "$query" > /dev/null 2>&1 & at=$!
    if wait "$at"; then result=ok; ((ok += 1)); else result=FAILED; ((failed += 1)); fi
    ((took = (${EPOCHREALTIME/[.,]/} - began) / 1000))
    printf '%(%T)T  %s %s %d ms\n' -1 "$name" "$result" "$took"
    sleep 1 & at=$!
    wait "$at"
  done
}

if [ "$(value "$proxy" "SELECT to_regclass('workload') IS NULL")" != f ]; then
  value "$proxy" 'CREATE TABLE IF NOT EXISTS workload (id bigserial PRIMARY KEY, via text, at timestamptz DEFAULT now())' || exit 1
fi
asking=
trap '{ kill $asking; wait $asking; } 2> /dev/null' EXIT
trap exit INT TERM
again read "$proxy" 'SELECT count(*) FROM workload' & asking+=" $!"
again write "$proxy" "INSERT INTO workload (via) VALUES ('proxy')" & asking+=" $!"
again 'write through standby-sync' "$sync" "INSERT INTO workload (via) VALUES ('standby')" & asking+=" $!"
if [ $# = 0 ]; then wait; fi
sleep "$1" & asking+=" $!"
wait $!
