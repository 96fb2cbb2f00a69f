package shard

import (
	"archive/zip"
	"bytes"
	"errors"
	"log/slog"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// TestPrepareOverInheritedPart begins a term with the first part of a large transaction, which has index
// entries and none of their rows. A transaction that changes those rows must not log intents over the part's,
// because a standby of an earlier release could not apply that record.
func TestPrepareOverInheritedPart(t *testing.T) {
	for name, statements := range map[string][]string{
		"in parts": {"UPDATE v SET e = '[2,2]'"},
		"whole":    {"BEGIN; UPDATE v SET e = '[2,2]' WHERE id = 1", "PREPARE TRANSACTION 'a'", "COMMIT PREPARED 'a'"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db := sqlOn(t, openSlots(t, syncedRoot(t), testSlots, func(o *Options) {
					o.TxSpillBytes, o.Logger = 4<<10, slog.New(slog.NewTextHandler(noReplacement{t}, nil))
				}))
				defer closeShard(t, db.Shard)
				c := db.session()
				c.run("CREATE TABLE v (id int PRIMARY KEY, e vector(2)); INSERT INTO v SELECT g, '[1,1]' FROM generate_series(1, 300) g")
				c.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
				db.ready("near")
				inheritEntries(t, db.Shard)
				c = db.session()
				for _, text := range statements {
					c.run(text)
				}
				c.expect("SELECT e FROM v ORDER BY e <-> '[3,3]' LIMIT 1", "[2,2]")
				db.sound()
			})
		})
	}
}

// TestRelockOverlappingParts begins a term with the first parts of two transactions that have the same row, as
// two failovers leave them if the second transaction had locked the whole table. A prepared one has the row too.
func TestRelockOverlappingParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openSpilling(t, syncedRoot(t))
		defer closeShard(t, db.Shard)
		c := db.session()
		c.run("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)")
		var part storage.Batch
		err := db.store().EachToCopy([]byte{tablecodec.RowTag}, afterRows, func(v storage.Version) error {
			part.Delete(slices.Clone(v.Key))
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		c.run("BEGIN; UPDATE t SET n = 1")
		c.run("PREPARE TRANSACTION 'z'")
		part.Stage()
		inherit(t, db.Shard, &part, &part)
		time.Sleep(time.Minute) // recovery aborts the parts
		c = db.session()
		c.refused("SELECT * FROM t FOR UPDATE NOWAIT", "55P03")
		c.run("COMMIT PREPARED 'z'")
		c.expect("UPDATE t SET n = n + 1 RETURNING n", "2")
	})
}

// noReplacement is a log that fails the test when the store meets a second intent on a key.
type noReplacement struct{ t *testing.T }

func (n noReplacement) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("replacing intents")) {
		n.t.Errorf("%s", line)
	}
	return len(line), nil
}

// TestSecondIntentFixture opens the directory that release f70de8bd leaves of the case "whole" above. That
// release stops at the PREPARE record, at every start.
func TestSecondIntentFixture(t *testing.T) {
	fixture, err := zip.OpenReader("testdata/second-intent.zip")
	if err != nil {
		t.Fatal(err)
	}
	defer fixture.Close()
	for end, want := range map[string]string{"COMMIT": "[2,2]", "ROLLBACK": "[1,1]"} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, fixture); err != nil {
			t.Fatal(err)
		}
		for start := range 2 {
			db := sqlOn(t, openSlots(t, vfs.Default, testSlots, func(o *Options) { o.Dir = dir }))
			c := db.session()
			if start == 0 {
				c.run(end + " PREPARED 'a'")
			}
			db.ready("near")
			c.expect("SELECT count(*), sum(id) FROM v", "300 45150")
			c.expect("SELECT e FROM v ORDER BY e <-> '[3,3]' LIMIT 1", want)
			db.sound()
			closeShard(t, db.Shard)
		}
	}
}

// inheritEntries logs a part that deletes all index entries, and begins the next term.
func inheritEntries(t *testing.T, s *Shard) {
	var part storage.Batch
	err := s.store().EachToCopy([]byte{tablecodec.IndexTag}, []byte{tablecodec.IndexTag + 1}, func(v storage.Version) error {
		if !vecindex.IsMeta(v.Key[tablecodec.IndexPrefixBytes:]) {
			part.Delete(slices.Clone(v.Key))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	inherit(t, s, &part)
}

// inherit logs each batch as the first part of a transaction, and begins the next term.
func inherit(t *testing.T, s *Shard, parts ...*storage.Batch) {
	for _, part := range parts {
		gid, unnamed := s.txns.LocalGID(t.Context())
		_, err := s.txns.Prepare(t.Context(), record.Prepared{GID: record.PartGID(gid.String(), 0), Batch: part.Encode()}, func(bool) error { return nil })
		if err = errors.Join(err, unnamed); err != nil {
			t.Fatal(err)
		}
	}
	s.StepDown()
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
}
