#!/usr/bin/env bash
# Starts two regions in Docker, cuts them apart, writes on both sides and reconnects them.
# It needs psql. With --yes it does not wait between the steps.
set -euo pipefail
cd "$(dirname "$0")"

case "${1:-}" in
  '' | --yes) unattended=${1:-} ;;
  *) echo "usage: $0 [--yes]" >&2 && exit 2 ;;
esac

project=helios-regions-tutorial
compose() {
  set -- -p $project -f docker-compose.regions.yml "$@"
  if docker compose version >/dev/null 2>&1; then docker compose "$@"; else docker-compose "$@"; fi
}
declare -A ports=([us-east]=16432 [eu-west]=16442)
psql_in() { psql -X "postgres://helios:helios@127.0.0.1:${ports[$1]}/heliosdb" "${@:2}"; }
sql() { echo "$1=> $2" && psql_in "$1" -c "$2"; }
run() { echo "\$ $*" && "$@"; }
step() {
  printf '\n== %s\n' "$1"
  [ -n "$unattended" ] || read -rp 'Press Enter. '
}

# await QUERY ANSWER waits until both regions give the answer.
await() {
  local region got limit=$((SECONDS + 60))
  for region in "${!ports[@]}"; do
    until got=$(psql_in "$region" -Atc "$1" 2>&1) && [ "$got" = "$2" ]; do
      if [ $SECONDS -gt $limit ]; then
        compose logs --tail 20
        echo "$region: $1 gives '$got', not '$2'" >&2
        exit 1
      fi
      sleep 0.2
    done
  done
}
active="SELECT count(*) FROM helios.regions WHERE state = 'active'"

step 'Start two regions. The first by name becomes the trunk.'
trap 'compose down -v' EXIT
run compose build us-east
run compose up -d
await "$active" 2
run compose exec -T us-east /helios region list

step 'Create a table in one region. Its stock is a counter.'
sql us-east "CREATE TABLE items (id serial PRIMARY KEY, name text, price int, stock int) WITH (helios.counters = 'stock')"
sql us-east "INSERT INTO items (name, price, stock) VALUES ('lamp', 20, 100)"
await 'SELECT name FROM items' lamp
sql eu-west 'TABLE items'

step 'Cut the regions apart. Both still commit.'
container=$(compose ps -q us-east)
run docker network disconnect ${project}_wan "$container"
sql us-east 'UPDATE items SET price = 25, stock = stock - 3'
sql eu-west 'UPDATE items SET price = 30, stock = stock - 4'
sql us-east "INSERT INTO items (name) VALUES ('desk')"
sql eu-west "INSERT INTO items (name) VALUES ('chair')"
await "$active" 1
run compose exec -T us-east /helios region list

step 'Reconnect them. Both sales count and both new rows stand; the earlier price loses.'
run docker network connect --alias us-east ${project}_wan "$container"
await 'SELECT count(*), sum(price), sum(stock) FROM items' '3|30|93'
await "SELECT loser_region, loser_row ->> 'price' FROM helios.conflicts" 'us-east|25'
sql us-east 'TABLE items'
sql us-east 'SELECT loser_region, loser_row, winner_row FROM helios.conflicts'
run compose exec -T us-east /helios region verify

step 'Remove the containers and their data.'
