package admin

import (
	"strings"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// view defines one relation: its name without schema, and its columns as CREATE TABLE
// would list them.
type view struct {
	oid     types.OID // of the relation in its own schema
	alias   types.OID // of pg_catalog.helios_name; 0 for a view of pg_catalog itself
	name    string
	columns string
}

// Names of the views, without schema.
const (
	replicationStatus   = "pg_replication_status"
	replicationStandbys = "pg_replication_standbys"
	replicationPrimary  = "pg_replication_primary"
	replicationMetrics  = "pg_replication_metrics"
	clusterNodes        = "cluster_nodes"
	shards              = "shards"
	slots               = "slots"
	cells               = "cells"
	ranges              = "ranges"
	tables              = "tables"
	groups              = "groups"
	placementDecisions  = "placement_decisions"
	placementChanges    = "placement_changes"
	failoverHistory     = "failover_history"
	lostWrites          = "lost_writes"
	walStats            = "wal_stats"
	oldestSnapshots     = "oldest_snapshots"
	reshardJobs         = "reshard_jobs"
	reshardMoves        = "reshard_moves"
	vectorIndexes       = "vector_indexes"
	vectorOrders        = "vector_orders"
	vectorRecall        = "vector_recall"
	createIndex         = "pg_stat_progress_create_index"
	replicationSlots    = "pg_replication_slots"
	pins                = "replication_slots" // package feed provides the rows
	baseCopies          = "base_copies"
	protocolVersions    = "protocol_versions"
	links               = "links"
	disks               = "disks"
	backgroundWork      = "background_work"
	unreviewedDefaults  = "unreviewed_default_privileges"
)

// views are all views. Numbers are fixed: clients may keep them from one release to the
// next. LSNs are byte positions in a shard's log, as bigint but in PostgreSQL's own views.
var views = []view{
	{16401, 0, replicationStatus, `node_id text, role text, sync_mode text, listen_address text, replication_port integer,
		current_lsn bigint, is_read_only boolean, standby_count integer, uptime_seconds bigint`},
	{16402, 0, replicationStandbys, `node_id text, address text, sync_mode text, state text, current_lsn bigint, flush_lsn bigint,
		apply_lsn bigint, lag_bytes bigint, lag_ms bigint, connected_at timestamptz, last_heartbeat timestamptz`},
	{16403, 0, replicationPrimary, `node_id text, address text, state text, primary_lsn bigint, local_lsn bigint, lag_bytes bigint,
		lag_ms bigint, fencing_token bigint, connected_at timestamptz, last_heartbeat timestamptz`},
	{16404, 0, replicationMetrics, `wal_writes bigint, wal_bytes_written bigint, records_replicated bigint, bytes_replicated bigint,
		heartbeats_sent bigint, heartbeats_received bigint, reconnect_count bigint, last_wal_write timestamptz,
		last_replication timestamptz`},
	{16405, 0, createIndex, `pid integer, datid oid, datname name, relid oid, index_relid oid, command text, phase text,
		lockers_total bigint, lockers_done bigint, current_locker_pid bigint, blocks_total bigint, blocks_done bigint,
		tuples_total bigint, tuples_done bigint, partitions_total bigint, partitions_done bigint`},
	{16406, 0, replicationSlots, `slot_name name, plugin name, slot_type text, datoid oid, database name, temporary boolean,
		active boolean, active_pid integer, xmin xid, catalog_xmin xid, restart_lsn pg_lsn, confirmed_flush_lsn pg_lsn,
		wal_status text, safe_wal_size bigint, two_phase boolean`},

	// Package subscription provides the rows of these.
	{16407, 0, "pg_subscription_rel", `srsubid oid, srrelid oid, srsubstate "char", srsublsn pg_lsn`},
	{16408, 0, "pg_stat_subscription", `subid oid, subname name, pid integer, relid oid, received_lsn pg_lsn,
		last_msg_send_time timestamptz, last_msg_receipt_time timestamptz, latest_end_lsn pg_lsn, latest_end_time timestamptz`},
	{16409, 0, "pg_stat_subscription_stats", `subid oid, subname name, apply_error_count bigint, sync_error_count bigint, stats_reset timestamptz`},
	{16437, 16477, "subscriptions", `name text, state text, tables integer, tables_copied integer, transactions bigint, lsn pg_lsn,
		lag_ms bigint, last_error text`},

	{16411, 16451, clusterNodes, `node_id text, shard integer, role text, sync_mode text, state text, sql_address text,
		native_address text, http_address text, term bigint, current_lsn bigint, flush_lsn bigint, apply_lsn bigint,
		lag_bytes bigint, lag_ms bigint, is_leader boolean, published boolean, uptime_seconds bigint`},
	{16412, 16452, shards, `shard integer, state text, weight integer, zone text, primary_node text, term bigint, slots integer,
		cells integer, nodes integer`},
	{16413, 16453, slots, `slot integer, shard integer, epoch bigint, state text, to_shard integer`},
	{16414, 16454, cells, `table_name text, cell bigint, shard integer, epoch bigint, kind text, generation bigint, state text,
		to_shard integer, rows bigint, bytes bigint, radius double precision, queries bigint, database text`},
	{16446, 16486, tables, `table_name text, strategy text, shard_key text, colocation bigint, global_indexes text, rows bigint, bytes bigint`},
	{16424, 16464, groups, `database text, schema text, slot integer, shard integer, tables integer, bytes bigint`},
	{16425, 16465, placementDecisions, `decided_at timestamptz, database text, table_name text, options text, reason text, state text,
		state_since timestamptz, aborts integer, error text, candidates jsonb`},
	{16440, 16480, ranges, `table_name text, range integer, lower_bound text, upper_bound text, cell bigint, shard integer`},
	{16441, 16481, placementChanges, `table_name text, strategy text, state text, rows_copied bigint, rows_estimated bigint,
		rows_per_second bigint`},
	{16415, 16455, failoverHistory, `happened_at timestamptz, shard integer, term bigint, old_primary text, new_primary text,
		start_lsn bigint, planned boolean, lossy boolean, forced boolean`},
	{16416, 16456, walStats, `node_id text, shard integer, current_lsn bigint, flush_lsn bigint, commit_lsn bigint,
		apply_lsn bigint, records bigint, bytes bigint, groups bigint, fsyncs bigint, last_flush_us bigint,
		log_term bigint`},
	{16435, 16475, oldestSnapshots, `node_id text, shard integer, holder text, taken_at timestamptz, age_seconds bigint`},
	{16417, 16457, reshardJobs, `id bigint, state text, target_shards integer, parallel_streams integer, moves_done integer,
		moves_total integer, rows_copied bigint, bytes_copied bigint, started_at timestamptz, finished_at timestamptz,
		last_pause_ms bigint, retries integer, error text, operation text, paused boolean, max_mb_per_second integer,
		adaptive boolean, mb_per_second double precision, seconds_left bigint`},
	{16418, 16458, reshardMoves, `job bigint, move integer, from_shard integer, to_shard integer, units integer, state text,
		rows_copied bigint, bytes_copied bigint, pause_ms bigint, retries integer, error text, copy_ms bigint`},
	{16419, 16459, vectorIndexes, `node_id text, shard integer, table_name text, index_name text, state text, rows bigint,
		lists integer, code_bytes bigint, measured_rows bigint, drift double precision, disk_bytes bigint,
		measured_at timestamptz, estimated_recall double precision, database text, backlog_rows bigint`},
	{16436, 16476, vectorOrders, `node_id text, shard integer, table_name text, index_name text, ordered_by text, memory_bytes bigint,
		database text`},
	{16431, 16471, vectorRecall, `table_name text, table_oid oid, recall_target double precision, effective_target double precision,
		samples integer, observed_recall double precision, recall_low double precision, recall_high double precision,
		total_samples bigint, checked_at timestamptz, shape text`},
	{16420, 16460, lostWrites, `node_id text, shard integer, term bigint, lsn bigint, committed_at timestamptz, bytes bigint,
		table_name text, operation text, row_data jsonb`},
	{16421, 16461, baseCopies, `node_id text, shard integer, state text, bytes_done bigint, bytes_total bigint, bytes_sent bigint,
		started_at timestamptz, finished_at timestamptz`},
	{16447, 16487, statementHistory, `started_at timestamptz, seconds integer, statements bigint, errors bigint,
		p50_ms double precision, p95_ms double precision, p99_ms double precision`},
	{16448, 16488, shardTraffic, `shard integer, statements bigint, disk_bytes bigint`},
	{16445, 16485, pins, `slot_name text, kind text, plugin text, database text, temporary boolean, active boolean, status text,
		pinned_ts bigint, lsn pg_lsn, lag_seconds bigint, max_lag_seconds bigint`},
	{16442, 16482, "branches", `branch text, parent text, branched_at timestamptz, schema_changes integer`}, // package branch provides the rows
	{16443, 16483, "regions", `region text, number integer, endpoint text, role text, state text, is_local boolean, lag_ms bigint,
		conflict_strategy text, error text`}, // and package regionsync these
	{16444, 16484, links, `process text, peer text, address text, state text, via text, since timestamptz`}, // and package node these
	{16434, 16474, backgroundWork, `process text, worker text, class text, batches bigint, bytes bigint, running_ms bigint,
		waiting_ms bigint`},
	{16449, 16489, unreviewedDefaults, `database text, owner text, objects text, grantees text[]`},
	{16450, 16490, tenantLoad, `node_id text, shard integer, database text, table_name text, table_oid oid, key text,
		statements bigint, time_ms double precision, rows bigint, queued_ms double precision`},
	{16427, 16467, repairs, `shard integer, term bigint, state text, step text, error text`},
	{16426, 16466, repairConflicts, `database_name text, table_name text, object_name text, rows bigint, detail text, inspect text,
		found_at timestamptz`},
	{16438, 16478, repairFindings, findingColumns + ", found_at timestamptz"},
	{16439, 16479, disks, `node_id text, shard integer, free_bytes bigint, total_bytes bigint`},
	{16430, 16470, protocolVersions, `name text, kind text, release text, protocol integer, cluster_protocol integer`},
}

// byOID finds a view by the number of either of its relations.
var byOID = func() map[types.OID]*view {
	m := make(map[types.OID]*view)
	for i := range views {
		m[views[i].oid] = &views[i]
		if views[i].alias != 0 {
			m[views[i].alias] = &views[i]
		}
	}
	return m
}()

// byName finds a view by its name without schema.
func byName(name string) *view {
	for i := range views {
		if views[i].name == name {
			return &views[i]
		}
	}
	return nil
}

// Relations defines the views of this package. Those of schema helios also stand in
// pg_catalog under the name helios_X, where they need no search_path.
func Relations() []*catalog.Relation {
	var out []*catalog.Relation
	for i := range views {
		v := &views[i]
		if v.alias == 0 {
			out = append(out, v.relation(v.oid, "pg_catalog", v.name))
			continue
		}
		out = append(out, v.relation(v.oid, "helios", v.name), v.relation(v.alias, "pg_catalog", "helios_"+v.name))
	}
	return out
}

// relation has the kind of a table, as pg_catalog's virtual relations have: a relation of
// the kind of a view must have a query.
func (v *view) relation(oid types.OID, schema, name string) *catalog.Relation {
	return &catalog.Relation{
		OID: oid, Schema: schema, Name: name, Kind: catalog.KindTable, Virtual: true,
		Owner: catalog.SuperuserOID, Columns: v.cols(),
	}
}

func (v *view) cols() []catalog.Column { return columns(v.columns) }

// columns reads a list of names and types as CREATE TABLE has it. The lists are part of
// the program, so one that cannot be read stops it at once.
func columns(list string) []catalog.Column {
	var out []catalog.Column
	for item := range strings.SplitSeq(list, ",") {
		name, spelling, _ := strings.Cut(strings.TrimSpace(item), " ")
		typ, err := types.ParseTypeName(strings.TrimSpace(spelling))
		if err != nil {
			panic("admin: column " + name + " in " + list + ": " + err.Error())
		}
		out = append(out, catalog.Column{Num: int16(len(out) + 1), Name: name, Type: typ})
	}
	return out
}

// query asks another node for the rows of a view, columns by name.
func (v *view) query(where string) string {
	cols := v.cols()
	names := make([]string, len(cols))
	for i, c := range cols {
		names[i] = c.Name
	}
	from := "pg_catalog." + v.name
	if v.alias != 0 {
		from = "helios." + v.name
	}
	return "SELECT " + strings.Join(names, ", ") + " FROM " + from + where
}
