package shard

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/internal/shard/storage"
)

// TestRowsWaitForTheirDefinitions stops the application of a record between the store and the catalog cache.
// No statement may see its row then, because the next one would not find its table.
func TestRowsWaitForTheirDefinitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openSQL(t, syncedRoot(t))
		defer closeShard(t, s.Shard)
		writer, reader := s.session(), s.session()
		writer.run("CREATE TABLE flags (id int PRIMARY KEY)")
		writer.run("BEGIN; INSERT INTO flags VALUES (1); CREATE TABLE t (id int)")
		s.pauseApplier()
		defer s.resumeApplier()
		go writer.run("COMMIT")
		time.Sleep(10 * time.Millisecond)

		finish := s.applyToStore(t)
		seen := make(chan string, 1)
		go func() { seen <- reader.run("SELECT count(*) FROM flags") }()
		time.Sleep(10 * time.Millisecond)
		if len(seen) > 0 {
			t.Error("a statement did not wait for the catalog of its snapshot")
		}
		finish()
		if got := <-seen; got != "1" {
			t.Errorf("got %s rows, want 1", got)
		}
		reader.expect("SELECT count(*) FROM t", "0")
		synctest.Wait()
	})
}

// applyToStore does the first half of applyRecords for the next record, and finish the second.
func (s *sqlShard) applyToStore(t *testing.T) (finish func()) {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	log, err := s.log.ReadFrom(s.Applied())
	check(err)
	defer log.Close()
	records, err := s.readRecords(log, nil, 1)
	check(err)
	c, err := s.changeOf(records[0])
	check(err)
	check(s.vectors.Apply(s.store(), storage.Position{Term: records[0].Term, LSN: records[0].End()}, []storage.Effect{c.effect}))
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		check(c.after())
		s.pipeline.NoteAppliedLocked(records[0].End())
		s.pipeline.AnnounceLocked()
	}
}
