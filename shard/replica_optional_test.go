package shard

import (
	"testing"

	"github.com/heliosdb/helios/internal/base/optional"
)

// TestOptionalSteps has each optional step panic, on a shard with stored lists, loads and a restart.
// The shard must keep serving, with right answers.
func TestOptionalSteps(t *testing.T) {
	disk := syncedRoot(t)
	db := openWithCache(t, disk)
	db.session().run(storedTable + "; CREATE TABLE wide (id int PRIMARY KEY, e vector(1024))")
	awaitStored(t, db.Shard, 1)
	db.ready("near")
	db.session().run("CHECKPOINT") // the lists are not logged, so a copy of the disk has them only after a flush
	closeShard(t, db.Shard)
	for _, step := range []string{
		"intent spans", "row summaries", "garbage collection", "count the rows of units",
		"vector index update", "vector index load", "vector index backfill", "vector index maintenance",
		"vector list directory", "vector list storage", "vector list packing", "vector list reorganization", "vector cache warming",
	} {
		t.Run(step, func(t *testing.T) {
			fault := optional.Break(step)
			defer fault.Repair()
			db := openWithCache(t, crashed(disk))
			defer closeShard(t, db.Shard)
			s := db.session()
			s.run(`BEGIN; INSERT INTO v SELECT -g, ARRAY[g % 7, g % 11, g % 13 + 0.1]::vector FROM generate_series(1, 400) g;
				INSERT INTO wide VALUES (1, array_fill(1, ARRAY[1024])); PREPARE TRANSACTION 'load'`)
			s.run("COMMIT PREPARED 'load'")
			s.run("CREATE INDEX other ON v USING hnsw (e vector_l1_ops)")
			eventually(t, "the step to run", func() bool {
				db.vectors.Wake()
				db.Collect()
				return fault.Hits() > 0
			})
			s.expect("SELECT count(*), (SELECT vector_dims(e) FROM wide) FROM v", "3400 1024")
			s.same("SELECT e <-> '[1,1,1]' FROM v ORDER BY 1 LIMIT 25")
		})
	}
}
