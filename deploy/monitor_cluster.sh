#!/usr/bin/env bash
# Shows the status, response time and replication lag of each node of the tutorial's cluster, every
# two seconds.
#
#   --once    print the status once; the exit code is 1 if a node is down
set -uo pipefail
. "$(dirname "$0")/cluster.sh"

line() { # NAME COMMAND…: UP with the time the command took, or DOWN
  local name=$1 began took
  shift
  began=$(date +%s%N)
  if "$@" > /dev/null 2>&1; then
    took=$((($(date +%s%N) - began) / 1000000))
    printf '%-18s UP    %5d ms\n' "$name" "$took"
    return 0
  fi
  printf '%-18s DOWN\n' "$name"
  return 1
}

show() {
  local down=0
  line primary value "$primary" 'SELECT 1' || down=1
  line standby-sync value "$sync" 'SELECT 1' || down=1
  line standby-semisync value "$semisync" 'SELECT 1' || down=1
  line standby-async value "$async" 'SELECT 1' || down=1
  line observer page $((18083 + offset)) /ready || down=1
  line proxy page "$admin" /ready || down=1
  return $down
}

usage() { sed -n '2,/^set/p' "$0" | sed '$d; s/^# \{0,1\}//'; }

case ${1:-} in
  '') ;;
  --once) show; exit ;;
  -h | --help) usage; exit ;;
  *) usage >&2; exit 2 ;;
esac
while :; do
  screen=$(show)
  lag=$(sql "$proxy" "SELECT node_id, role, sync_mode, state, term, lag_bytes, lag_ms FROM helios.cluster_nodes WHERE shard = 1 ORDER BY node_id" 2>&1)
  clear 2> /dev/null
  printf '%s\n\n%s\n\n%s   (Ctrl-C to quit)\n' "$screen" "$lag" "$(date +%T)"
  sleep 2
done
