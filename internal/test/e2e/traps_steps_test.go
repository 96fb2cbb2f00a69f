//go:build e2e

package e2e

// A step is a command line that begins with "helios", or SQL. The superuser runs it, or the traps' author behind
// "author:". Words in capitals behind $ are replaced by trapRun.values. Each step must succeed, since one that is
// refused proves nothing.

// clusterSteps run on a cluster of two shards, in this order.
var clusterSteps = []string{
	"helios status", "helios map", "helios check", "helios verify", "helios repair --plan", "helios repair",
	"helios debug --seconds 1 --output $DIR/debug.tar.gz", "helios observer list",
	"SELECT helios.check()", "SELECT helios.verify()", "SELECT helios.repair_plan()", "SELECT helios.repair()",
	"helios repair --acknowledge", "SELECT helios.acknowledge_repairs()",
	"SELECT helios.diagnostics(0)", "SELECT helios.observer_list()", "CALL helios.repair_reference('copied', 1)", "ANALYZE", "VACUUM",

	"helios branch create dev", "helios branch list", "author in dev: UPDATE hashed SET n = 2; DELETE FROM copied WHERE id = 1",
	"helios branch push dev --to $MIRROR --overwrite",
	"author in dev: ALTER TABLE ranged ADD late int DEFAULT trap('merged definition', 1) CHECK (trap('merged check', late) = 1)",
	"helios branch diff dev", "SELECT helios.diff('dev')", "helios branch merge dev", "helios branch drop dev",
	"CALL helios.create_branch('next')", "author in next: UPDATE parted SET n = 21 - n", "CALL helios.merge_branch('next')",
	"helios branch drop next",

	"helios placement advise", "SELECT helios.placement_advice()", "SELECT helios.placement_candidates()", "SELECT helios.auto_placement()",
	"helios placement plan hashed shard_key=n",
	"helios placement start hashed shard_key=n --rows-per-second 1", "helios placement status", "helios placement pause hashed",
	"CALL helios.placement_resume('hashed')", "CALL helios.placement_pause('hashed')", "helios placement resume hashed", "helios placement abort hashed",
	"CALL helios.alter_placement('hashed', 'shard_key=n', wait => false, rows_per_second => 1)", "CALL helios.placement_abort('hashed')",
	"helios placement start hashed shard_key=d --wait",
	"CALL helios.train('celled', 4)", "SELECT helios.centroids()",
	"SELECT helios.measure_recall('celled', ARRAY['[1,1]']::vector[], 3)",

	`author: CREATE TABLE timed (at timestamptz PRIMARY KEY, d trapped)
		WITH (helios.strategy = 'range', helios.shard_key = 'at', helios.range_interval = '1 month', helios.retention = '1 year')`,
	"author: INSERT INTO timed VALUES (now())",
	"helios range list", "helios range split ranged 15 --wait", "helios range merge ranged 15 --wait", "helios range maintain timed",
	"CALL helios.split_range('ranged', '15')", "CALL helios.merge_ranges('ranged', '15')", "CALL helios.maintain_ranges('timed')",
	"helios range drop ranged 5", "CALL helios.drop_range('ranged', '10')",

	"helios reshard usage", "helios reshard heavy-keys hashed", "helios reshard hot-keys", "helios reshard plan --shards 2",
	"helios reshard check --shards 2", "helios reshard balancer off", "CALL helios.set_balancer('off')", "SELECT helios.balancer()",
	"SELECT helios.shard_usage()", "SELECT helios.heavy_keys('hashed')", "SELECT helios.hot_keys()", "SELECT helios.rehash_plan()",
	"SELECT helios.reshard_plan(2)", "SELECT helios.drain_shard_plan(2)", "SELECT helios.set_weight_plan(2, 120)",
	"SELECT helios.rebalance_plan('bytes')", "SELECT helios.move_slot_plan(0, 2)", "SELECT helios.move_cell_plan('celled', 0, 2)",
	"SELECT helios.isolate_tenant_plan('hashed', '2', 2)",
	"helios reshard weight 2 150 --wait", "helios reshard status", "helios reshard grow --shards 2",

	"author: helios export $DIR/export --table plain", "author: helios import $DIR/export --table plain --ignore g --on-conflict update",

	"SELECT helios.failover_drill('s1b')", "helios switchover s1b", "CALL helios.switchover('s2b')",

	"helios backup --to $DIR/backup", "helios backup list --from $DIR/backup", "helios backup verify --from $DIR/backup",
	"helios backup prune --from $DIR/backup --keep 1d", "helios restore --from $DIR/backup --database heliosdb --as restored",
	"helios restore --from $DIR/backup --table public.hashed --as hashed_again",
}

// jobSteps each start a reshard job, which ends before the next. They begin with two shards, and end with one.
var jobSteps = []string{
	"helios reshard move-slot $SLOT 2",
	"CALL helios.move_slot($SLOT, 1)",
	"helios reshard move-cell celled $CELL 2",
	"CALL helios.move_cell('celled', $CELL, 1)",
	"helios reshard rebalance bytes",
	"helios reshard isolate hashed 1 2",
	"CALL helios.set_weight(2, 100)",
	"CALL helios.isolate_tenant('hashed', '2', 2)",
	"helios reshard start --shards 2",
	"helios reshard drain 2",
}

// pipelineSteps run while "helios pipeline run" has copied the tables, and after it has stopped.
var pipelineSteps = []string{
	"helios pipeline status --source $URL --destination $MIRROR", "helios pipeline drop --source $URL --destination $MIRROR",
}

// migrationSteps bring traps from PostgreSQL.
var migrationSteps = []string{
	"helios migrate check --from $POSTGRES", "helios migrate start --from $POSTGRES", "helios migrate abort --from $POSTGRES",
}

// cutoverSteps do the same to the end.
var cutoverSteps = []string{
	"helios migrate start --from $POSTGRES", "helios migrate status --from $POSTGRES", "helios migrate verify --from $POSTGRES",
	"helios migrate cutover --reverse --trust-source-roles --from $POSTGRES", "helios migrate rollback --from $POSTGRES",
}

// regionSteps run after two regions have changed the same rows.
var regionSteps = []string{
	"CALL helios.sync_regions()", "helios region verify", "SELECT helios.verify_regions()", "helios region list",
	"CALL helios.set_conflict_strategy('merge')",
}

// otherSteps are what TestTraps runs by code of its own or through a command, and the background jobs that it provokes.
var otherSteps = []string{
	"helios server", "helios router", "helios pipeline run", "helios region promote", "CALL helios.promote_region()",
	"CALL helios.restore_shard()", "CALL helios.set_auto_placement()",
	"job: repair", "job: automatic placement", "job: recall checks", "job: cell maintenance", "job: index rebuilds",
	"helios.reset_shard(",
	"helios region add", "helios.add_region(", "helios region remove", "helios.remove_region(",
	"helios.reshard(", "helios.rebalance(", "helios.drain_shard(",
}

// withoutTraps lists what TestTraps does not run, by the reason.
var withoutTraps = map[string][]string{
	"opens no session, or only relays those of its clients": {
		"helios version", "helios health", "helios cert create-client", "helios demo", "helios proxy",
	},
	"changes who belongs to the cluster, and reads no table": {
		"helios observer add", "helios observer remove", "helios observer replace", "helios observer rebuild", "helios remove",
		"helios failover", "helios.add_observer(", "helios.remove_observer(", "helios.replace_observer(",
		"helios.rebuild_control_store(", "helios.remove_node(", "helios.failover(",
	},
	"changes the state or the rate of a stored job, and reads no table": {
		"helios reshard pause", "helios reshard resume", "helios reshard limit", "helios reshard abort",
		"helios.reshard_pause(", "helios.reshard_resume(", "helios.reshard_limit(", "helios.reshard_abort(",
	},
	"reads the cluster map and the progress of a restore, and no table": {"helios.restore_scope("},
	"reloads the catalog, as a router does after each definition":       {"job: statistics"},
}
