package shard

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// versions returns all that the shard would send to another one of its rows.
func (s *sqlShard) versions() []storage.Version {
	s.t.Helper()
	var out []storage.Version
	it := s.ExportUnits([]byte{tablecodec.RowTag}, []byte{tablecodec.RowTag + 1})
	for it.Next() {
		v := it.Version()
		v.Key, v.Value = slices.Clone(v.Key), slices.Clone(v.Value)
		out = append(out, v)
	}
	if err := it.Close(); err != nil {
		s.t.Fatal(err)
	}
	return out
}

// turnUnits gives units a state, all slots if none are named.
func (s *sqlShard) turnUnits(epoch uint32, state record.UnitState, units ...placement.Unit) {
	s.t.Helper()
	if units == nil {
		units = slots()
	}
	var o record.Ownership
	for _, u := range units {
		o.Units = append(o.Units, record.OwnedUnit{Unit: u, Epoch: epoch, State: state})
	}
	if _, err := s.pipeline.Log(s.t.Context(), wal.TypeOwn, func(hlc.Timestamp) ([]byte, error) { return o.Encode(), nil }); err != nil {
		s.t.Fatal(err)
	}
}

// moveAway takes all rows from the shard, as a move to another one does, and returns them.
func (s *sqlShard) moveAway() []storage.Version {
	s.t.Helper()
	copied := s.versions()
	s.turnUnits(2, record.UnitGone)
	if err := s.DropUnits(s.t.Context(), slots()); err != nil {
		s.t.Fatal(err)
	}
	return copied
}

// TestIndexWhileRowsArrive holds that rows which are copied from another shard while an index is
// made are in the index.
func TestIndexWhileRowsArrive(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	a, b := s.session(), s.session()
	a.run("CREATE TABLE u (id int PRIMARY KEY, x int); CREATE TABLE t (id int PRIMARY KEY, x int)")
	a.run("INSERT INTO u SELECT g, g FROM generate_series(1, 100) g; INSERT INTO t SELECT * FROM u")
	copied := s.moveAway()

	a.run("BEGIN; CREATE INDEX tx ON t (x)")
	arrived := make(chan error, 1)
	go func() { arrived <- s.Ingest(t.Context(), copied) }()
	for s.locks.Waiting() == 0 && len(arrived) == 0 {
		time.Sleep(time.Millisecond)
	}
	b.run("SET lock_timeout = '5s'; BEGIN; LOCK TABLE u; COMMIT") // what waits holds nobody up
	a.run("COMMIT")
	if err := <-arrived; err != nil {
		t.Fatal(err)
	}
	s.turnUnits(3, record.UnitOwned)
	a.run("SET enable_seqscan = off")
	a.expect("SELECT count(*) FROM t WHERE x > 0", "100")
	a.expect("SELECT count(*) FROM u WHERE id > 0", "100")
}

// TestArrivingRowsAreWaitedFor holds that an index which is filled while others write is not
// filled before the rows are there that were on their way without its entries, though whoever
// sent them waits no longer.
func TestArrivingRowsAreWaitedFor(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	s.session().run("CREATE TABLE t (id int PRIMARY KEY, x int); INSERT INTO t SELECT g, g FROM generate_series(1, 100) g")
	table := tablecodec.TableOfRowKey(s.versions()[0].Key)
	copied := s.moveAway()

	s.pauseApplier() // what is logged now takes a while
	ctx, cancel := context.WithCancel(t.Context())
	arrived, end := make(chan error, 1), s.log.End()
	go func() { arrived <- s.Ingest(ctx, copied) }()
	for s.log.End() == end {
		time.Sleep(time.Millisecond)
	}
	cancel()
	if err := <-arrived; types.CodeOf(err) != "40003" {
		t.Errorf("the sender is told %v", err)
	}
	waited := make(chan error, 1)
	go func() { waited <- s.WaitWriters(t.Context(), types.OID(table)) }()
	select {
	case err := <-waited:
		t.Errorf("nobody waits for the rows: %v", err)
		waited <- nil
	case <-time.After(10 * writersTick):
	}
	s.resumeApplier()
	if err := <-waited; err != nil {
		t.Error(err)
	}
	if n := len(s.versions()); n != len(copied) {
		t.Errorf("%d of %d versions are there", n, len(copied))
	}
}

// TestOwnRowsStay holds that a new owner takes nothing more from the old one, whose log its copy
// still follows: there, a TRUNCATE with tombstones deletes what a move has left behind.
func TestOwnRowsStay(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	a := s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY, x int); CREATE INDEX ON t (x); INSERT INTO t VALUES (1, 1), (2, 2)")
	a.run("BEGIN; DELETE FROM t; INSERT INTO t VALUES (1, 10); COMMIT")
	var left []storage.Version
	for _, v := range s.versions() {
		if v.Time == s.Visible() { // at the old owner the same transaction has deleted all
			v.Tombstone, v.Value = true, nil
			left = append(left, v)
		}
	}
	if len(left) != 2 {
		t.Fatalf("the transaction has made %d versions", len(left))
	}
	if err := s.Ingest(t.Context(), left); err != nil {
		t.Fatal(err)
	}
	a.expect("SELECT * FROM t", "1 10")
}

// TestRowsNewerThanTheirTable holds that a row may arrive while its table gets the column that
// the row has already.
func TestRowsNewerThanTheirTable(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	a := s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
	cat := s.Catalog()
	rel, _ := cat.ByStorage(tablecodec.TableOfRowKey(s.versions()[0].Key))
	before, err := s.table(t.Context(), cat, rel)
	if err != nil {
		t.Fatal(err)
	}
	a.run("ALTER TABLE t ADD COLUMN x int; INSERT INTO t VALUES (2, 7)")
	then, err := s.tableAt(t.Context(), before, s.Visible())
	if err != nil || len(then.Types) != 2 {
		t.Errorf("the row is read by %d columns: %v", len(then.Types), err)
	}
}

// convertAway gives away half of the slots, runs a text, and takes what was there before as a copy.
func (s *sqlShard) convertAway(a *sqlSession, text string) {
	s.t.Helper()
	copied, half := s.versions(), slots()[:testSlots/2]
	s.turnUnits(2, record.UnitGone, half...)
	if err := s.DropUnits(s.t.Context(), half); err != nil {
		s.t.Fatal(err)
	}
	a.run(text)
	if err := s.Ingest(s.t.Context(), copied); err != nil {
		s.t.Fatal(err)
	}
}

// TestEntriesFromBeforeConversion holds that the index entries of copied rows from before a column
// was converted are in nobody's way who reads the shard's own rows.
func TestEntriesFromBeforeConversion(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	a := s.session()
	kinds := [][2]string{{"int", "numeric"}, {"int", "float8"}, {"text", "date"}, {"text", "uuid"}, {"text", "jsonb"}, {"int", "text"}}
	texts := map[string]string{"date": "(date '2020-01-01' + g)", "uuid": "lpad(g::text, 32, '0')::uuid", "jsonb": "to_jsonb(g)"}
	convert := ""
	for i, k := range kinds {
		value := cmp.Or(texts[k[1]], "g")
		a.run(fmt.Sprintf("CREATE TABLE t%d (id int PRIMARY KEY, x %s); CREATE INDEX ON t%[1]d (x)", i, k[0]))
		a.run(fmt.Sprintf("INSERT INTO t%d SELECT g, %s::%s FROM generate_series(1, 100) g", i, value, k[0]))
		convert += fmt.Sprintf("ALTER TABLE t%d ALTER x TYPE %s USING x::%[2]s;", i, k[1])
	}
	s.convertAway(a, convert)
	for i, k := range kinds {
		a.run("SET enable_seqscan = on")
		want := a.run(fmt.Sprintf("SELECT count(*) FROM t%d", i))
		a.run("SET enable_seqscan = off")
		for _, text := range []string{"SELECT count(*) FROM t%d WHERE x IS NOT NULL", "SELECT count(*) FROM (SELECT FROM t%d ORDER BY x LIMIT 100) t"} {
			if got, err := a.try(t.Context(), fmt.Sprintf(text, i)); err != nil || got != want || want == "0" || want == "100" {
				t.Errorf("%s to %s: %s gives %s, %v, want %s", k[0], k[1], text, got, err, want)
			}
		}
	}
}

// TestDefinitionsPassOverUnconvertedRows holds that a definition takes no offence at a copied row that
// its owner has converted since, when the converted one is still on its way.
func TestDefinitionsPassOverUnconvertedRows(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	a := s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY, x int, y int); INSERT INTO t SELECT g, g, g FROM generate_series(1, 100) g")
	s.convertAway(a, "ALTER TABLE t ALTER x TYPE jsonb USING to_jsonb(x)")
	rows := a.run("SELECT count(*) FROM t")
	for _, text := range []string{
		"ALTER TABLE t ALTER x SET NOT NULL", "ALTER TABLE t ADD CHECK (y > 0)", "CREATE UNIQUE INDEX ON t (y)", "CREATE INDEX ON t (x)",
		"CREATE UNIQUE INDEX CONCURRENTLY ON t (y, id)", "ALTER TABLE t ALTER y TYPE bigint",
	} {
		if _, err := a.try(t.Context(), text); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
	a.expect("SELECT count(*) FROM t", rows)
}
