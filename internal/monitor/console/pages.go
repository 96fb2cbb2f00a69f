package console

import (
	"net/http"
	"slices"

	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// clusterPage has the panels that the page refreshes most often.
func clusterPage(s *sqlSession, _ *http.Request) panels {
	return panels{
		"session": s.query(`SELECT current_user AS role, current_database() AS database`),
		"nodes":   s.query(`SELECT node_id, shard, role, sync_mode, state, sql_address, lag_bytes, lag_ms FROM helios.cluster_nodes ORDER BY shard, node_id`),
		"regions": s.query(`SELECT region, endpoint, role, state, is_local, lag_ms, error FROM helios.regions ORDER BY number`),
		"links":   s.query(`SELECT process, peer, address, state, via FROM helios.links ORDER BY process, peer, address`),
		"recall": s.query(`SELECT table_name, shape, recall_target, effective_target, samples, observed_recall, recall_low, recall_high
			FROM helios.vector_recall ORDER BY observed_recall - recall_target, table_name LIMIT 20`),
		"indexes": s.query(`SELECT table_name, index_name, min(state) AS state, sum(rows)::bigint AS rows, sum(backlog_rows)::bigint AS backlog,
				min(estimated_recall) AS recall
			FROM helios.vector_indexes WHERE database = current_database()
				AND node_id NOT IN (SELECT node_id FROM helios.cluster_nodes WHERE role = 'standby')
			GROUP BY table_name, index_name ORDER BY rows DESC, table_name, index_name LIMIT 20`),
		"disks":     s.query(`SELECT shard, free_bytes, total_bytes FROM helios.disks ORDER BY free_bytes`),
		"repairs":   s.query(`SELECT shard, state FROM helios.repairs ORDER BY shard`),
		"conflicts": s.query(`SELECT count(*) AS conflicts FROM helios.repair_conflicts`),
		"routers":   s.query(`SELECT name FROM helios.protocol_versions WHERE kind = 'router' ORDER BY name`),
		"shards": s.query(`SELECT shard, state, zone, slots, cells, statements, disk_bytes
			FROM helios.shards LEFT JOIN helios.shard_traffic USING (shard) ORDER BY shard`),
		"history": s.query(`SELECT extract(epoch FROM started_at)::float8 AS at, seconds, statements, errors, p50_ms, p95_ms, p99_ms
			FROM helios.statement_history ORDER BY started_at`),
		"jobs": s.query(`SELECT id, state, target_shards, moves_done, moves_total, rows_copied, bytes_copied, error, finished_at IS NULL AS running,
				mb_per_second, seconds_left, paused
			FROM helios.reshard_jobs ORDER BY id DESC LIMIT 1`),
		"moves": s.query(`SELECT move, from_shard, to_shard, units, state, rows_copied, bytes_copied FROM helios.reshard_moves
			WHERE job IN (SELECT id FROM helios.reshard_jobs WHERE finished_at IS NULL) AND state NOT IN ('planned', 'done', 'aborted')
			ORDER BY move LIMIT 20`),
	}
}

// statementsPage lists the heaviest tenants, and the slowest statements, by mean time or with ?order=total by total time.
func statementsPage(s *sqlSession, r *http.Request) panels {
	order := "mean_exec_time"
	if r.URL.Query().Get("order") == "total" {
		order = "total_exec_time"
	}
	tenants := s.query(`SELECT database, coalesce(key, table_name) AS tenant, key IS NOT NULL AS keyed,
			string_agg(DISTINCT table_name, ', ') AS tables, string_agg(DISTINCT shard::text, ', ') AS shards,
			sum(statements)::bigint AS statements, sum(time_ms) AS time_ms, sum(rows)::bigint AS rows, sum(queued_ms) AS queued_ms
		FROM helios.tenant_load GROUP BY 1, 2, 3 ORDER BY time_ms DESC LIMIT 10`)
	return panels{"tenants": tenants, "statements": s.query(`SELECT query, pg_get_userbyid(userid) AS role, calls, mean_exec_time, max_exec_time, total_exec_time, rows, mean_shards
		FROM pg_stat_statements ORDER BY ` + order + ` DESC LIMIT 10`)}
}

// cellsPage describes the cells of the table ?table, or the hash slots if that is empty. Without the
// parameter it chooses a table, preferably a vector-placed one.
func cellsPage(s *sqlSession, r *http.Request) panels {
	const shown = `kind NOT IN ('unused', 'copies') AND NOT (kind = 'untrained' AND rows IS NOT DISTINCT FROM 0)`
	tables := s.query(`SELECT table_name, count(*) AS cells FROM helios.cells WHERE ` + shown + `
		GROUP BY table_name ORDER BY bool_or(kind = 'vector') DESC, table_name LIMIT 1000`)
	table := r.URL.Query().Get("table")
	if !r.URL.Query().Has("table") && len(tables.rows) > 0 {
		table = tables.rows[0][0].AsText()
	}
	if table == "" {
		return panels{"tables": tables, "cells": s.query(`SELECT slot AS cell, shard, 'slot' AS kind, to_shard FROM helios.slots ORDER BY slot LIMIT 4096`)}
	}
	result := panels{"tables": tables, "cells": s.query(`SELECT cell, shard, kind, to_shard, rows, bytes, queries FROM helios.cells
		WHERE table_name = $1 AND `+shown+` ORDER BY cell LIMIT 4096`, table)}
	if slices.ContainsFunc(result["cells"].rows, func(row types.Row) bool { return !row[2].IsNull() && row[2].AsText() == "vector" }) {
		result["points"] = points(s.query(`SELECT cell, centroid FROM helios.centroids() WHERE table_name = $1 ORDER BY cell LIMIT 4096`, table))
	}
	return result
}

// points replaces the centroids in a panel of (cell, centroid) with their coordinates in the plane.
func points(centroids *panel) *panel {
	if len(centroids.rows) == 0 {
		return centroids
	}
	vectors := make([][]float32, len(centroids.rows))
	for i, row := range centroids.rows {
		if vectors[i] = row[1].AsVector(); len(vectors[i]) != len(vectors[0]) {
			return &panel{err: types.Errorf("42P09", "several databases have a table of this name")}
		}
	}
	float := types.T(types.Float8OID)
	out := &panel{columns: []pgwire.Column{centroids.columns[0], {Name: "x", Type: float}, {Name: "y", Type: float}}}
	for i, p := range project(vectors) {
		out.rows = append(out.rows, types.Row{centroids.rows[i][0], types.Float(p[0]), types.Float(p[1])})
	}
	return out
}
