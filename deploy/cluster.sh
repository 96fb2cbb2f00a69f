# Shared by the scripts in this directory: the addresses of the tutorial's cluster, and functions to
# query and control it. The cluster runs in Docker or, in a checkout, under scripts/ha-cluster.

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
export PGPASSWORD=${PGPASSWORD:-helios} PGCONNECT_TIMEOUT=${PGCONNECT_TIMEOUT:-5}

# HA_PORT_OFFSET moves all ports, for a second cluster of processes on one machine.
offset=${HA_PORT_OFFSET:-0}
primary=$((15432 + offset)) sync=$((15442 + offset)) semisync=$((15452 + offset)) async=$((15462 + offset))
proxy=$((15400 + offset)) admin=$((19090 + offset))

# sql PORT QUERY [OPTION…]: as a person sees it. value: one bare value.
sql() { local port=$1 query=$2; shift 2; psql -X -h localhost -p "$port" -U helios -d heliosdb "$@" -c "$query"; }
value() { sql "$1" "$2" -Atq; }

# page PORT PATH: what an HTTP port says; it fails when that is not well, or takes too long.
page() { curl -sf -m 5 "http://localhost:$1$2"; }

in_docker() { [ "$offset" = 0 ] && [ -n "$(docker ps -aq --filter name=heliosdb-primary 2> /dev/null)" ]; }

compose() {
  if docker compose version > /dev/null 2>&1; then
    docker compose -f "$here/docker-compose.ha-cluster.yml" "$@"
  else
    docker-compose -f "$here/docker-compose.ha-cluster.yml" "$@"
  fi
}

# node VERB NODE: stop, start or kill one node.
node() {
  if in_docker; then compose "$1" "$2"; else "$here/../scripts/ha-cluster" "$1" "$2"; fi
}

# automatic tells whether a standby takes over by itself here.
automatic() {
  if in_docker; then docker inspect -f '{{.Config.Env}}' heliosdb-standby-sync; else "$here/../scripts/ha-cluster" settings; fi 2> /dev/null |
    grep -qiE 'failover=auto'
}

# ready waits until the proxy can serve; with '?role=primary', until there is a primary, too.
ready() {
  for _ in $(seq 120); do
    if page "$admin" "/ready${1:-}" > /dev/null; then return 0; fi
    sleep 0.5
  done
  echo "The cluster is not responding on port $proxy. Start it first: see docs/tutorial.md." >&2
  return 1
}

logs() { # NODE
  if in_docker; then docker logs "heliosdb-$1" 2>&1; else "$here/../scripts/ha-cluster" logs "$1"; fi
}
