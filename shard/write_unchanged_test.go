package shard

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

const (
	wideVector = "(SELECT array_agg(sin(id * d)::real) FROM generate_series(1, 300) d)::vector"
	wideTable  = `CREATE TABLE v (id int PRIMARY KEY, n int, body text, e vector(300), tail text);
		INSERT INTO v SELECT id, 0, 'first', ` + wideVector + `, 'tail' FROM generate_series(1, 40) id`
	wideIntact = "SELECT count(*) FROM v WHERE e = " + wideVector
)

// collectNow removes all versions that the newest snapshot does not need.
func (s *sqlShard) collectNow() {
	s.t.Helper()
	if _, err := s.store().Collect(s.t.Context(), s.Visible()); err != nil {
		s.t.Fatal(err)
	}
}

func TestUpdateLogsNoUnchangedVector(t *testing.T) {
	for name, open := range map[string]func(*testing.T, vfs.FS) *sqlShard{
		"one record": func(t *testing.T, fs vfs.FS) *sqlShard { return openSQL(t, fs) }, "in parts": openSpilling,
	} {
		t.Run(name, func(t *testing.T) {
			fs := syncedRoot(t)
			s := open(t, fs)
			c := s.session()
			c.run(wideTable + "; CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
			s.ready("near")
			for _, update := range []string{
				"UPDATE v SET n = n + 1", "UPDATE v SET n = n + 1, body = repeat('x', id), e = e::text::vector",
				"INSERT INTO v SELECT * FROM v ON CONFLICT (id) DO UPDATE SET n = v.n + 1, e = excluded.e",
				"BEGIN; UPDATE v SET e = e + e; UPDATE v SET n = n + 1, e = " + wideVector + "; COMMIT",
				"BEGIN; UPDATE v SET n = n + 1, tail = NULL; PREPARE TRANSACTION 'p'", "COMMIT PREPARED 'p'",
				"ALTER TABLE v ADD next vector(400)", "UPDATE v SET n = n + 1",
			} {
				before := s.log.End()
				c.run(update)
				if each := int(s.log.End()-before) / 40; each > 600 && !strings.Contains(update, "e + e") {
					t.Errorf("%s has logged %d bytes for each row", update, each)
				}
				s.collectNow()
				c.expect(wideIntact, "40")
			}
			s.sound()
			closeShard(t, s.Shard)
			s = open(t, crashed(fs))
			defer closeShard(t, s.Shard)
			s.session().expect(wideIntact+" AND n = 6 AND length(body) = id", "40")
		})
	}
}

// Each statement ends with the vectors that the table began with, by way of others.
func TestUpdatesThatReadVectors(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run(wideTable + "; CREATE TABLE spare AS SELECT id, e FROM v")
	for _, update := range []string{
		"BEGIN; UPDATE v SET e = e + e; UPDATE v SET e = e; COMMIT; UPDATE v SET e = v.e - spare.e FROM spare WHERE spare.id = v.id",
		"UPDATE v SET n = vector_dims(v.e) FROM spare WHERE spare.id = v.id AND spare.e = v.e",
		"UPDATE v SET id = -v.id FROM spare WHERE spare.id + 0 = v.id + 0; UPDATE v SET id = -id",
		`CREATE FUNCTION flip() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.e := NEW.e - NEW.e - NEW.e; RETURN NEW; END $$;
			CREATE TRIGGER flip BEFORE UPDATE ON v FOR EACH ROW WHEN (NEW.id % 2 = 0) EXECUTE FUNCTION flip()`,
		"UPDATE v SET n = n + 1; UPDATE v SET n = n + 1",
	} {
		c.run(update)
		s.collectNow()
		c.expect(wideIntact, "40")
	}
	c.expect("SELECT count(*) FROM v WHERE n = vector_dims(e) + 2", "40")
	s.sound()
}

// anchorsStay is the case of the rule that collection keeps the vectors to which a row refers.
func anchorsStay(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run(wideTable)
	c.run("UPDATE v SET n = 1")
	s.collectNow()
	c.expect(wideIntact, "40")
}

func TestCheckFindsDanglingReference(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run(wideTable)
	rel, _ := s.Catalog().Relation("public", "v")
	prefix := tablecodec.TablePrefix(rel.StorageID())
	it := s.ExportUnits(prefix, tablecodec.PrefixEnd(prefix))
	it.Next()
	var b storage.Batch
	b.PutVersion(storage.Version{Key: it.Version().Key, Time: it.Version().Time, WriteTime: it.Version().Time, Tombstone: true})
	if err := it.Close(); err != nil {
		t.Fatal(err)
	}
	c.run("UPDATE v SET n = 1")
	logBatch(t, s.Shard, &b)
	c.refused(wideIntact, "XX001")
	if found := c.run(fmt.Sprintf("SELECT helios.check_table(%d)", rel.OID)); !strings.Contains(found, `"Dangling":1,"FirstDangling":"(id)=(`) {
		t.Errorf("the check has found %s", found)
	}
}

func TestTailSendsWholeRows(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run(wideTable)
	c.run("BEGIN; UPDATE v SET n = 1 WHERE id = 1; PREPARE TRANSACTION 'before'")
	tail, err := NewTail(s.Shard, slots())
	if err != nil {
		t.Fatal(err)
	}
	c.run("UPDATE v SET n = 2 WHERE id = 2") // collected before the tail reads it
	c.run("UPDATE v SET n = 3, body = 'second' WHERE id = 2")
	c.run("COMMIT PREPARED 'before'")
	c.run("BEGIN; UPDATE v SET n = 4 WHERE id = 3; PREPARE TRANSACTION 'after'")
	c.run("COMMIT PREPARED 'after'")
	s.collectNow()
	sent, end, done := 0, uint64(s.log.End()), errors.New("done")
	err = tail.Run(t.Context(), func(at uint64, versions []storage.Version) error {
		for _, v := range versions {
			if stored, _, err := s.store().Newest(v.Key); err != nil || string(stored.Value) != string(v.Value) || stored.Time != v.Time {
				t.Errorf("the tail has %d bytes, and the store %d: %v", len(v.Value), len(stored.Value), err)
			}
			sent++
		}
		if at >= end {
			return done
		}
		return nil
	})
	if !errors.Is(err, done) || sent != 3 {
		t.Errorf("%d versions, %v", sent, err)
	}
}

// A unit that has left and come back has no anchors.
func TestPatchOfReturnedUnit(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run(wideTable)
	c.run("BEGIN; UPDATE v SET n = 1")
	s.moveAway()
	if err := s.DropUnits(t.Context(), slots()); err != nil {
		t.Fatal(err)
	}
	s.turnUnits(9, record.UnitOwned)
	if _, err := c.try(t.Context(), "COMMIT"); types.CodeOf(err) != "40001" {
		t.Errorf("got %v, want 40001", err)
	}
}

func TestLostUpdatesShowTheirVectors(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run(wideTable)
	from := s.log.End()
	c.run("UPDATE v SET n = 1 WHERE id = 1")
	c.run("UPDATE v SET e = array_fill(7, '{300}') WHERE id = 2")
	c.run("UPDATE v SET n = 1 WHERE id = 2")
	c.run("UPDATE v SET n = 1 WHERE id = 3")
	if err := s.KeepLost(t.Context(), from); err != nil {
		t.Fatal(err)
	}
	c.run("DELETE FROM v WHERE id > 1")
	s.collectNow()
	writes, err := s.LostWrites(t.Context())
	if err != nil || len(writes) != 4 {
		t.Fatal(len(writes), err)
	}
	for i, want := range []string{`"n":1,"body":"first","e":"[0.84147`, `"e":"[7,7`, `"n":1,"body":"first","e":"[7,7`, `"body":"first","tail"`} {
		if !strings.Contains(writes[i].Row, want) {
			t.Errorf("lost write %d is %.80s, want %s in it", i, writes[i].Row, want)
		}
	}
}

// Snapshots of all ages search an index whose rows are updated, in memory and with evicted lists.
func TestSearchesAmidRenewedEntries(t *testing.T) {
	for _, cache := range []int64{1 << 30, 100 << 10} {
		s := sqlOn(t, openSlots(t, vfs.NewMem(), testSlots, func(o *Options) { o.VectorCacheBytes = cache }))
		c, random := s.session(), rand.New(rand.NewPCG(1, uint64(cache)))
		c.run(`CREATE TABLE v (id int PRIMARY KEY, n int, e vector(3)); INSERT INTO v SELECT g, 0, ARRAY[sin(g), cos(3 * g), sin(7 * g)]
			FROM generate_series(1, 2000) g; CREATE INDEX near ON v USING hnsw (e vector_l2_ops)`)
		s.ready("near")
		readers := []*sqlSession{c}
		for round := range 24 {
			if round%6 == 0 {
				readers = append(readers, s.session())
				readers[len(readers)-1].run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM v")
			}
			c.run(fmt.Sprintf("UPDATE v SET n = n + 1 WHERE id %% 3 = %d", random.IntN(3)))
			c.run(fmt.Sprintf("UPDATE v SET e = e * '[1,1,-1]' WHERE id %% 50 = %d; DELETE FROM v WHERE id %% 200 = %[1]d", random.IntN(50)))
			near := fmt.Sprintf(" ORDER BY e <-> '[%d,0.3,0.1]' LIMIT 8", round%2)
			for _, r := range readers {
				r.same("SELECT id, n FROM v"+near, "SELECT id, n FROM v WHERE n % 2 = 0"+near, "SELECT id, e FROM v"+near)
			}
		}
		s.sound()
		closeShard(t, s.Shard)
	}
}

func TestRenewedEntriesAddNoCodes(t *testing.T) {
	if strings.Contains(threshold.Describe(), "renewedListMax") {
		t.Skip("the lists may be too long for their entries to be renewed in place")
	}
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	c, report := s.session(), s.session()
	c.run(`CREATE TABLE v (id int PRIMARY KEY, n int, e vector(3)); INSERT INTO v SELECT g, 0, ARRAY[sin(g), cos(3 * g), sin(7 * g)]
		FROM generate_series(1, 2000) g; CREATE INDEX near ON v USING hnsw (e vector_l2_ops)`)
	s.ready("near")
	report.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM v")
	for range 10 {
		c.run("UPDATE v SET n = n + 1")
	}
	for _, r := range []*sqlSession{c, report} {
		plan := r.run("SET helios.recall_target = 0.9999; EXPLAIN ANALYZE SELECT n FROM v ORDER BY e <-> '[0,0,0]' LIMIT 400")
		found := regexp.MustCompile(`codes=(\d+)`).FindStringSubmatch(plan)
		if found == nil {
			t.Fatal(plan)
		}
		if codes, _ := strconv.Atoi(found[1]); codes > 4000 { // a split that an update overtakes leaves a version behind
			t.Errorf("a search of 2,000 rows has scanned %d codes", codes)
		}
	}
}

// The statements work while no vector can be read.
func TestStatementsReadNoNeedlessVector(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run(wideTable)
	rel, _ := s.Catalog().Relation("public", "v")
	prefix := tablecodec.TablePrefix(rel.StorageID())
	var b storage.Batch
	err := EachToCopy(s.Shard, prefix, tablecodec.PrefixEnd(prefix), func(v storage.Version) error {
		v.Tombstone = true
		b.PutVersion(v)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	c.run("UPDATE v SET n = id")
	logBatch(t, s.Shard, &b)
	for _, text := range []string{
		"UPDATE v SET n = x FROM (SELECT g + 0 AS x FROM generate_series(1, 40) g) s WHERE x = n",
		"ALTER TABLE v ADD next vector(400)", "ALTER TABLE v ADD third halfvec", "SELECT count(*) FROM v WHERE n = 3 AND next IS NULL",
		"CREATE UNIQUE INDEX ON v (n)", "CREATE INDEX ON v (lower(body)) WHERE e IS NOT NULL", "CREATE INDEX CONCURRENTLY ON v (tail)",
		"ALTER TABLE v ADD CHECK (n > 0)", "ALTER TABLE v ALTER e SET NOT NULL", "CREATE TABLE child (id int REFERENCES v)",
		"INSERT INTO child VALUES (1)", "ALTER TABLE v ADD FOREIGN KEY (n) REFERENCES v",
	} {
		c.run(text)
	}
	for _, text := range []string{
		"CREATE INDEX ON v (vector_norm(e))", "CREATE INDEX ON v (n) WHERE vector_dims(e) = 3", "ALTER TABLE v ADD CHECK (vector_dims(e) > 0)",
		"ALTER TABLE v ADD CHECK (length(v::text) > 0)",
	} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		if _, err := c.try(ctx, text); err == nil || !strings.Contains(err.Error(), "dangling") {
			t.Errorf("%s: %v", text, err)
		}
		cancel()
	}
}

func logBatch(t *testing.T, s *Shard, b *storage.Batch) {
	t.Helper()
	if _, err := s.pipeline.Log(t.Context(), wal.TypeIngest, func(hlc.Timestamp) ([]byte, error) { return b.Encode(), nil }); err != nil {
		t.Fatal(err)
	}
}

// Each write of a row frees its dropped values. Only the first update logs the remaining vector again.
func TestWritesOmitDroppedColumns(t *testing.T) {
	for _, write := range []string{
		"UPDATE v SET n = n + 1", "UPDATE v SET e = e::text::vector", "UPDATE v SET id = id + 100; UPDATE v SET id = id - 100",
		"INSERT INTO v SELECT * FROM v ON CONFLICT (id) DO UPDATE SET n = 1", "ALTER TABLE v ALTER n TYPE bigint",
	} {
		s := openSQL(t, vfs.NewMem())
		c := s.session()
		c.run(wideTable + "; CREATE INDEX near ON v USING hnsw (e vector_l2_ops); ALTER TABLE v ADD former vector(1000)")
		s.ready("near")
		c.run("UPDATE v SET former = array_fill(id, '{1000}')::vector")
		c.run("UPDATE v SET n = 1")
		c.run("ALTER TABLE v DROP former, DROP body")
		c.run(write)
		before := s.log.End()
		if c.run("UPDATE v SET n = n + 1"); s.log.End()-before > 40*600 {
			t.Errorf("after %s, an update has logged %d bytes", write, s.log.End()-before)
		}
		s.collectNow()
		rel, _ := s.Catalog().Relation("public", "v")
		prefix := tablecodec.TablePrefix(rel.StorageID())
		err := EachToCopy(s.Shard, prefix, tablecodec.PrefixEnd(prefix), func(v storage.Version) error {
			if len(v.Value) > 1300 || strings.Contains(string(v.Value), "first") {
				return fmt.Errorf("a row has %d bytes", len(v.Value))
			}
			return nil
		})
		if err != nil {
			t.Errorf("after %s, %v", write, err)
		}
		c.expect(wideIntact, "40")
		s.sound()
		closeShard(t, s.Shard)
	}
}
