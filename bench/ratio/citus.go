package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// citusShards is the number of Citus' workers, and of each table's shards. It matches standardSetup.
const citusShards = 3

// citusNode is a primary of a Citus cluster.
type citusNode struct {
	Worker   bool
	Standbys int    // synchronous ones
	Dir      string // of its data
}

const citusNodesQuery = `SELECT n.groupid <> 0, standbys.result::int, dir.result
FROM pg_dist_node n
JOIN run_command_on_all_nodes($$SELECT count(*) FROM pg_stat_replication WHERE sync_state IN ('sync', 'quorum')$$) standbys USING (nodeid)
JOIN run_command_on_all_nodes('SHOW data_directory') dir USING (nodeid)`

// foreignCitus returns a running Citus and its version. The server's processes are those of its primaries on this
// machine. That suffices to wait for its background work, but not to state its processor time.
func foreignCitus(ctx context.Context, url string) (s *server, version string, err error) {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return nil, "", err
	}
	defer conn.Close(ctx)
	if err := conn.QueryRow(ctx, "SHOW citus.version").Scan(&version); err != nil {
		return nil, "", err
	}
	rows, _ := conn.Query(ctx, citusNodesQuery) // CollectRows returns the error
	nodes, err := pgx.CollectRows(rows, pgx.RowToStructByPos[citusNode])
	if err != nil {
		return nil, "", err
	}
	s = &server{name: citusName, url: url, loaded: map[string]bool{}}
	s.pids = func() (pids []int) {
		for _, n := range nodes {
			pids = append(pids, family(n.Dir)...)
		}
		return pids
	}
	return s, version, checkCitus(nodes)
}

// checkCitus returns an error unless a cluster has the shards and standbys that Helios has. The coordinator
// needs a standby too, because it records the outcome of each two-phase commit.
func checkCitus(nodes []citusNode) error {
	workers := 0
	for _, n := range nodes {
		if n.Standbys != 1 {
			return fmt.Errorf("the node in %s has %d synchronous standbys, want 1", n.Dir, n.Standbys)
		}
		if n.Worker {
			workers++
		}
	}
	if workers != citusShards {
		return fmt.Errorf("the cluster has %d workers, want %d", workers, citusShards)
	}
	if len(nodes) == workers {
		return errors.New("the coordinator is not in pg_dist_node; call citus_set_coordinator_host")
	}
	return nil
}
