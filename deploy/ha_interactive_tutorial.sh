#!/usr/bin/env bash
# Runs the high-availability tutorial (docs/tutorial.md) in a terminal. It shows each command, runs
# it, checks the result, and waits for Enter after each part. Start the cluster first.
#
#   --yes     do not wait for Enter; the exit code is 1 if a check failed
#   --part N  run only part N; repeatable. Part 6 requires part 5
set -uo pipefail
. "$(dirname "$0")/cluster.sh"

ask=yes only= wrong=0
while [ $# -gt 0 ]; do
  case $1 in
    --yes) ask= ;;
    --part) only+=" $2"; shift ;;
    *) sed -n '2,/^set/p' "$0" | sed '$d; s/^# \{0,1\}//' >&2; exit 2 ;;
  esac
  shift
done

title() { printf '\n\033[1m%s\033[0m\n\n' "$*"; }
say() { printf '%s\n' "$*"; }
show() { # COMMAND…: as one would type it, then its output
  printf '\033[36m$ %s\033[0m\n' "$*"
  "$@" 2>&1
}
query() { # NODE PORT QUERY
  printf '\033[36m%s=> %s;\033[0m\n' "$1" "$3"
  sql "$2" "$3" 2>&1
}
check() { # WHAT GOT WANTED: a pattern that the whole of it must match
  if [[ $2 =~ ^($3)$ ]]; then
    printf '  \033[32mok\033[0m  %s\n' "$1"
  else
    printf '  \033[31mFAILED\033[0m  %s: got %s, expected %s\n' "$1" "$2" "$3"
    wrong=$((wrong + 1))
  fi
}
until_is() { # SECONDS PORT QUERY WANTED: gives what it was at last
  local got= end=$((SECONDS + $1))
  while [ $SECONDS -lt $end ]; do
    got=$(value "$2" "$3" 2> /dev/null)
    [ "$got" = "$4" ] && break
    sleep 0.2
  done
  echo "$got"
}
checkpoint() {
  if [ -n "$ask" ]; then read -rp $'\nPress Enter to continue when ready... ' _; fi
}

part1() {
  title 'Part 1: the cluster'
  say 'The primary accepts writes, three standbys replicate it, an observer runs the control store, and a proxy routes clients.'
  check 'the primary responds' "$(until_is 60 "$primary" 'SELECT 1' 1)" 1
  check 'standby-sync responds' "$(until_is 60 "$sync" 'SELECT 1' 1)" 1
  check 'standby-semisync responds' "$(until_is 60 "$semisync" 'SELECT 1' 1)" 1
  check 'standby-async responds' "$(until_is 60 "$async" 'SELECT 1' 1)" 1
  query proxy "$proxy" 'SELECT node_id, role, sync_mode, listen_address, is_read_only FROM pg_replication_status'
  check 'one primary and three read-only standbys' "$(until_is 20 "$proxy" "SELECT string_agg(is_read_only::text, ' ' ORDER BY is_read_only) FROM pg_replication_status WHERE role <> 'observer'" 'false true true true')" 'false true true true'
  say; say 'To watch the nodes, run deploy/monitor_cluster.sh in another terminal.'
}

part2() {
  title 'Part 2: replication modes'
  say 'A commit waits until a sync standby has flushed it to disk. It does not wait for an async standby.'
  query primary "$primary" 'SELECT node_id, sync_mode, state, flush_lsn, apply_lsn, lag_bytes, lag_ms FROM pg_replication_standbys'
  check 'all three standbys are streaming' "$(until_is 20 "$primary" "SELECT count(*) FROM pg_replication_standbys WHERE state = 'streaming'" 3)" 3
  for port in "$sync" "$semisync" "$async"; do
    query "port $port" "$port" 'SELECT node_id AS primary_id, state, primary_lsn, local_lsn, lag_bytes FROM pg_replication_primary'
    check "port $port streams from the primary" "$(until_is 20 "$port" "SELECT node_id || ' ' || state FROM pg_replication_primary" 'primary streaming')" 'primary streaming'
  done
}

part3() {
  title 'Part 3: writes reach every standby'
  query primary "$primary" 'CREATE TABLE IF NOT EXISTS replication_test (id SERIAL PRIMARY KEY, message TEXT, sync_mode TEXT, created_at TIMESTAMP DEFAULT CURRENT_TIMESTAMP)'
  query primary "$primary" "INSERT INTO replication_test (message, sync_mode) VALUES ('Hello from primary!', 'sync mode test')"
  for i in 1 2 3 4; do value "$primary" "INSERT INTO replication_test (message) VALUES ('at the same time $i')" & done
  wait
  local all="SELECT md5(string_agg(t::text, ' ' ORDER BY id)) FROM replication_test t" want
  want=$(value "$primary" "$all")
  for port in "$sync" "$semisync" "$async"; do
    check "port $port has the same rows, including timestamps" "$(until_is 5 "$port" "$all" "$want")" "$want"
  done
  query standby-async "$async" 'SELECT * FROM replication_test ORDER BY id DESC LIMIT 3'
}

part4() {
  title 'Part 4: writing through a standby'
  say 'A sync or semi-sync standby forwards writes to the primary. An async standby rejects them.'
  query standby-sync "$sync" "INSERT INTO replication_test (message, sync_mode) VALUES ('TWR via standby-sync', 'sync')"
  query standby-semisync "$semisync" "INSERT INTO replication_test (message, sync_mode) VALUES ('TWR via standby-semisync', 'semi-sync')"
  query standby-async "$async" "INSERT INTO replication_test (message, sync_mode) VALUES ('TWR via standby-async', 'async')"
  check 'two of the three writes succeeded' "$(value "$primary" "SELECT string_agg(DISTINCT message, ', ') FROM replication_test WHERE message LIKE '%TWR%'")" 'TWR via standby-semisync, TWR via standby-sync'
  check 'a session on a standby reads its own writes' "$(value "$sync" "INSERT INTO replication_test (message) VALUES ('mine'); SELECT count(*) > 0 FROM replication_test WHERE message = 'mine'")" t
}

part5() {
  title 'Part 5: the primary fails'
  say 'To see the effect on clients, run deploy/workload.sh in another terminal.'
  show node stop primary
  check 'the primary does not respond' "$(value "$primary" 'SELECT 1' 2> /dev/null)" ''
  check 'standby-sync still serves reads' "$(value "$sync" 'SELECT count(*) > 0 FROM replication_test')" t
  check 'the proxy still serves reads' "$(value "$proxy" 'SELECT count(*) > 0 FROM replication_test')" t
  local began=$SECONDS answer
  if automatic; then say 'A write waits until a standby is promoted:'; else say 'A write waits up to 30 seconds for the primary to return:'; fi
  answer=$(sql "$proxy" "INSERT INTO replication_test (message) VALUES ('failover test')" -v VERBOSITY=sqlstate 2>&1)
  say "$answer"
  if automatic; then
    check 'the write succeeds' "$answer" 'INSERT 0 1'
    check 'within 15 seconds' "$((SECONDS - began))" '[0-9]|1[0-4]'
    check 'a standby was promoted' "$(leader)" 'standby-(sync|semisync)'
  else
    check 'the write fails with SQLSTATE 57P03' "$answer" '.*57P03.*'
    check 'after about 30 seconds' "$((SECONDS - began))" '29|3[0-3]'
  fi
}

leader() { value "$proxy" "SELECT node_id FROM helios.cluster_nodes WHERE state = 'serving'"; }

# at_home waits for all nodes, and gives the role back to the node that the tutorial calls primary.
at_home() {
  check 'the standbys reconnected automatically' "$(until_is 70 "$proxy" "SELECT count(*) FROM pg_replication_standbys WHERE state = 'streaming'" 3)" 3
  if [ "$(leader)" = primary ]; then return; fi
  say 'The old primary has rejoined as a standby. A switchover makes it the primary again:'
  local answer
  for _ in $(seq 30); do # it must have been in step for a moment
    answer=$(query proxy "$proxy" "CALL helios.switchover('primary')")
    [[ $answer = *ERROR* ]] || break
    sleep 1
  done
  say "$answer"
  check 'the original primary is serving again' "$(until_is 20 "$proxy" "SELECT node_id FROM helios.cluster_nodes WHERE state = 'serving'" primary)" primary
}

part6() {
  title 'Part 6: the primary returns'
  say 'A write that is waiting when the primary returns succeeds:'
  local message
  message="it waited at $(date +%s.%N)"
  value "$proxy" "INSERT INTO replication_test (message) VALUES ('$message')" &
  local waiting=$!
  sleep 1
  show node start primary
  wait $waiting
  check 'the waiting write succeeded' $? 0
  check 'it was applied exactly once' "$(value "$proxy" "SELECT count(*) FROM replication_test WHERE message = '$message'")" 1
  at_home
  query primary "$primary" "INSERT INTO replication_test (message, sync_mode) VALUES ('Post-recovery write', 'recovery test') RETURNING id, message"
  check 'replication continues' "$(until_is 5 "$sync" "SELECT count(*) > 0 FROM replication_test WHERE message = 'Post-recovery write'" t)" t
  say; say 'The log of standby-sync shows its reconnection attempts, with exponential backoff:'
  logs standby-sync | grep -E 'reconnection to primary|Connected to primary|replication established' | tail -n 8 | cut -c 1-160
  check 'standby-sync reconnected' "$(logs standby-sync | grep -c 'Streaming replication established')" '[2-9]|[1-9][0-9]+'
}

part7() {
  title 'Part 7: durability and read availability'
  say '100 clients commit one row each, and then the primary is killed.'
  value "$primary" "DELETE FROM replication_test WHERE message LIKE 'Batch row%'"
  for i in $(seq 1 100); do value "$primary" "INSERT INTO replication_test (message) VALUES ('Batch row $i')" || break; done
  show node kill primary
  check 'standby-sync has all 100 rows' "$(until_is 5 "$sync" "SELECT count(*) FROM replication_test WHERE message LIKE 'Batch row%'" 100)" 100
  node start primary > /dev/null 2>&1
  check 'the primary is back' "$(until_is 60 "$primary" "SELECT count(*) FROM replication_test WHERE message LIKE 'Batch row%'" 100)" 100
  at_home
  local reads=60 answers reader
  say; say "Reads through the proxy, one a second for $reads seconds, while the primary stops and starts:"
  answers=$(mktemp)
  for _ in $(seq 1 $reads); do
    value "$proxy" "SELECT count(*) FROM replication_test WHERE message LIKE 'Batch row%'"
    sleep 1
  done > "$answers" &
  reader=$!
  sleep 10
  show node stop primary
  sleep 20
  show node start primary
  wait $reader
  check 'all reads succeeded' "$(grep -c '^100$' "$answers")" $reads
  rm -f "$answers"
  for i in $(seq 1 10); do value "$proxy" "SELECT '$i' AS query_num, current_timestamp" > /dev/null; done
  logs proxy | tail -n 20 | grep -E '(routing|selected|backend)' | cut -c 1-160 | tail -n 5
  check 'the reads were spread over several nodes' "$(logs proxy | tail -n 40 | grep -oE 'backend=[a-z-]+' | sort -u | wc -l)" '[2-4]'
  title 'Final checks'
  check 'the proxy is healthy' "$(until_is 20 "$proxy" "SELECT count(*) FROM helios.cluster_nodes WHERE state IN ('serving', 'streaming')" 4; page "$admin" /health | grep -o '"status": "[a-z]*"')" $'4\n"status": "healthy"'
  local count
  count=$(value "$primary" 'SELECT count(*) FROM replication_test')
  check 'primary and standby-sync have the same number of rows' "$(until_is 5 "$sync" 'SELECT count(*) FROM replication_test' "$count")" "$count"
}

case $only in ' 6'*) ready ;; *) ready '?role=primary' ;; esac || exit 1
for n in ${only:-1 2 3 4 5 6 7}; do
  "part$n"
  checkpoint
done
if [ $wrong -gt 0 ]; then
  title "Failed checks: $wrong"
  exit 1
fi
title 'Tutorial complete.'
