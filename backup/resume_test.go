package backup

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// set changes a threshold for the rest of a test.
func set[T any](t *testing.T, threshold *T, value T) {
	before := *threshold
	*threshold = value
	t.Cleanup(func() { *threshold = before })
}

// manyPieces gives largeTable about 400 chunks and 130 pieces, an index that spills, and lists of several pages.
func manyPieces(t *testing.T) {
	set(t, &chunkBytes, 1<<10)
	set(t, &pieceBytesMax, 8<<10)
	set(t, &pageBytes, 1<<10)
	set(t, &indexEntriesMax, 50)
}

const (
	largeTable = "CREATE TABLE t (id int, v text); INSERT INTO t SELECT i, md5(i::text) FROM generate_series(1, 6000) i"
	digestOfT  = "SELECT count(*) || ' ' || md5(string_agg(id || v, '' ORDER BY id, v)) FROM t"
)

// asLoader is the suffix of a database's name with which a session enters it during a restore.
const asLoader = "?application_name=helios%20restore"

// TestInterruptedRestoreKeepsItsPieces counts the rows that each run loads into a table without a key, which would
// accept a piece twice. The last third of the rows is in the archive.
func TestInterruptedRestoreKeepsItsPieces(t *testing.T) {
	manyPieces(t)
	w := newWorld(t, nil, largeTable)
	w.archive("INSERT INTO t SELECT i, md5(i::text) FROM generate_series(6001, 9000) i", "UPDATE t SET v = 'new' WHERE id % 50 = 0")
	var reached int64
	for _, stop := range []int64{1000, 5000, 7500, 9001} {
		ctx, cancel := context.WithCancel(t.Context())
		reports := 0
		_, err := w.r.Restore(ctx, w.url, RestoreOptions{Database: "heliosdb", As: "copy", Reporter: Reporter{Progress: func(p Progress) {
			if p.Phase != "loading" {
				return
			}
			if reports++; reports == 2 && p.Rows < reached { // the first report begins the phase
				t.Errorf("the restore continues after %d rows, but had loaded %d", p.Rows, reached)
			}
			if reached = max(reached, p.Rows); p.Rows >= stop {
				cancel()
			}
		}}})
		if cancel(); (err == nil) != (stop > 9000) {
			t.Fatalf("stopped after %d rows: got %v", stop, err)
		}
	}
	w.want("copy", digestOfT, w.exec("heliosdb", digestOfT))
	w.want("copy", "SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'restore%'", "0")
}

// TestInterruptedTableKeepsItsPieces restores a table beside its renamed original. Until the end no client finds it.
func TestInterruptedTableKeepsItsPieces(t *testing.T) {
	manyPieces(t)
	w := newWorld(t, nil, `CREATE ROLE clerk; CREATE TYPE mood AS ENUM ('calm'); CREATE TABLE kinds (id int PRIMARY KEY);
		CREATE TABLE t (id serial PRIMARY KEY, v text UNIQUE, kind int DEFAULT 1 REFERENCES kinds, m mood DEFAULT 'calm', CHECK (id > 0));
		INSERT INTO kinds VALUES (1); INSERT INTO t (v) SELECT md5(i::text) FROM generate_series(1, 6000) i; GRANT SELECT ON t TO clerk`)
	w.backup()
	want := w.exec("heliosdb", digestOfT)
	w.exec("heliosdb", "ALTER TABLE t RENAME TO former")
	var reached int64
	for _, stop := range []int64{1000, 4000, 6001} {
		w.want("heliosdb", "SELECT to_regclass('t') IS NULL", "t")
		w.want("heliosdb", "SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'restore%' AND has_schema_privilege('clerk', oid, 'usage')", "0")
		ctx, cancel := context.WithCancel(t.Context())
		reports := 0
		done, err := w.r.Restore(ctx, w.url, RestoreOptions{Table: "t", Reporter: Reporter{Progress: func(p Progress) {
			if p.Phase != "loading" {
				return
			}
			if reports++; reports == 2 && p.Rows < reached { // the first report begins the phase
				t.Errorf("the restore continues after %d rows, but had loaded %d", p.Rows, reached)
			}
			if reached = max(reached, p.Rows); p.Rows >= stop {
				cancel()
			}
		}}})
		if cancel(); (err == nil) != (stop > 6000) || err == nil && done.Rows != 6000 {
			t.Fatalf("stopped after %d rows: got %+v, %v", stop, done, err)
		}
	}
	w.want("heliosdb", digestOfT, want)
	w.want("heliosdb", "SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'restore%'", "0")
	w.want("heliosdb", "INSERT INTO t (v) VALUES ('new') RETURNING id > 6000 AND has_table_privilege('clerk', 't', 'select')", "t")
	w.want("heliosdb", "SELECT string_agg(contype::text, '' ORDER BY contype) FROM pg_constraint WHERE conrelid = 't'::regclass", "cfpu")

	w.exec("heliosdb", "DROP TABLE t; CREATE PUBLICATION everything FOR ALL TABLES")
	_, err := w.r.Restore(t.Context(), w.url, RestoreOptions{Table: "t", Reporter: Reporter{Progress: func(Progress) {
		w.want("heliosdb", "SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'restore%'", "0")
	}}})
	w.must(err)
	w.want("heliosdb", digestOfT, want)
}

// TestOriginalIsDroppedDuringRestore frees the names that the unfinished table's index and sequence have had to avoid.
func TestOriginalIsDroppedDuringRestore(t *testing.T) {
	manyPieces(t)
	w := newWorld(t, nil, `CREATE TABLE t (id serial PRIMARY KEY, v text UNIQUE); CREATE INDEX by_length ON t (length(v));
		INSERT INTO t (v) SELECT md5(i::text) FROM generate_series(1, 6000) i`)
	w.backup()
	want := w.exec("heliosdb", digestOfT)
	w.exec("heliosdb", "ALTER TABLE t RENAME TO former")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, err := w.r.Restore(ctx, w.url, RestoreOptions{Table: "t", Reporter: Reporter{Progress: func(p Progress) {
		if p.Phase == "loading" && p.Rows >= 1000 {
			cancel()
		}
	}}})
	if err == nil {
		t.Fatal("the restore was not interrupted")
	}
	w.exec("heliosdb", "DROP TABLE former")
	_, err = w.r.Restore(t.Context(), w.url, RestoreOptions{Table: "t"})
	w.must(err)
	w.want("heliosdb", digestOfT, want)
	w.want("heliosdb", "INSERT INTO t (v) VALUES ('new') RETURNING id > 6000", "t")
	w.want("heliosdb", "SELECT count(*) FROM pg_index WHERE indrelid = 't'::regclass", "3")
	w.want("heliosdb", "SELECT count(*) FROM pg_class WHERE relkind = 'S' AND relname LIKE 't\\_id%'", "1")
}

// TestComparisonResumes interrupts the comparison of tables with several kinds of keys. The ledger must have what was
// read back, in ranges of less than a tenth.
func TestComparisonResumes(t *testing.T) {
	manyPieces(t)
	set(t, &chunkBytes, 256) // pieces are then even, so a range is small however the workers interleave
	for _, definition := range []string{
		"(id int, v text)", "(id int PRIMARY KEY, v text)", `(id int, v text COLLATE "en-x-icu" PRIMARY KEY)`,
		"(id int, v text, at timestamptz DEFAULT clock_timestamp(), PRIMARY KEY (at, id))", "(id int, v text, k int) WITH (shard_key = 'k')",
	} {
		w := newWorld(t, nil, "CREATE TABLE t "+definition)
		w.exec("heliosdb", "INSERT INTO t (id, v) SELECT i, md5(i::text) || chr(39) || chr(92) FROM generate_series(1, 6000) i")
		if strings.Contains(definition, "shard_key") {
			w.exec("heliosdb", "UPDATE t SET k = id WHERE id % 100 > 0")
		}
		w.backup()
		ctx, cancel := context.WithCancel(t.Context())
		_, err := w.r.Restore(ctx, w.url, RestoreOptions{Database: "heliosdb", As: "copy", Reporter: Reporter{Progress: func(p Progress) {
			if p.Phase == "comparing" && p.Rows > 3000 {
				cancel()
			}
		}}})
		cancel()
		w.fails(err, "canceled")
		ledger := w.exec("copy"+asLoader, "SELECT min(schemaname || '.' || tablename) FROM pg_tables WHERE tablename LIKE 'pieces%'")
		w.want("copy"+asLoader, "SELECT sum(row_count) > 3000 AND max(row_count) < 600 FROM "+ledger+" WHERE piece < -1", "t")
		w.must(w.restoreAs("copy", 0))
		w.want("copy", digestOfT, w.exec("heliosdb", digestOfT))
	}
}

// TestLostConnections ends all sessions of a backup, and then of a restore, again and again.
func TestLostConnections(t *testing.T) {
	manyPieces(t)
	w := newWorld(t, nil, largeTable+"; INSERT INTO t SELECT i, repeat('x', 500) FROM generate_series(1, 20000) i")
	var ended atomic.Int64
	terminate := func() {
		n, _ := w.query("heliosdb", "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE application_name LIKE 'helios %'")
		if n != "0" {
			ended.Add(1)
		}
	}
	s, err := w.r.Backup(t.Context(), w.url, BackupOptions{Reporter: Reporter{Progress: func(Progress) { terminate() }}})
	w.must(err)
	if s.Rows != 26000 || ended.Swap(0) < 2 {
		t.Errorf("the snapshot has %d rows, want 26000 after several interruptions", s.Rows)
	}
	w.want("heliosdb", "SELECT count(*) FROM helios.replication_slots", "0")
	if again := w.backup(); again.Written != 0 {
		t.Errorf("an uninterrupted backup wrote %d bytes, want the same chunks", again.Written)
	}
	set(t, &pieceBytesMax, 256<<10)
	var reads atomic.Int64
	w.hook(func(string) error {
		if reads.Add(1)%1000 == 0 {
			terminate()
		}
		return nil
	})
	w.must(w.restoreAs("copy", 0))
	if w.want("copy", digestOfT, w.exec("heliosdb", digestOfT)); ended.Load() < 2 {
		t.Errorf("the restore was interrupted %d times, want several", ended.Load())
	}
}

func TestOneDatabaseDoesNotKeepOthersClosed(t *testing.T) {
	source := newWorld(t, nil, smallTable)
	for _, name := range []string{"failing", "last"} {
		source.exec("heliosdb", "CREATE DATABASE "+name)
		source.exec(name, smallTable)
	}
	source.backup()
	w := newWorld(t, nil, "")
	var once sync.Once
	_, err := source.r.Restore(t.Context(), w.url, RestoreOptions{Reporter: Reporter{Progress: func(p Progress) {
		if count, _ := w.query("failing"+asLoader, "SELECT count(*) FROM t"); p.Phase == "comparing" && count == "200" {
			once.Do(func() { w.exec("failing"+asLoader, "DELETE FROM t WHERE id = 7") })
		}
	}}})
	w.fails(err, "database failing: table public.t differs from the backup")
	_, err = w.query("failing", "SELECT 1")
	w.fails(err, "is not completely restored")
	w.want("heliosdb", "SELECT count(*) FROM t", "200")
	w.want("last", "DELETE FROM t WHERE id = 1; SELECT count(*) FROM t", "199")

	_, err = source.r.Restore(t.Context(), w.url, RestoreOptions{})
	w.must(err)
	w.want("failing", "SELECT count(*) FROM t", "200")
	w.want("last", "SELECT count(*) FROM t", "199")
	_, err = source.r.Restore(t.Context(), w.url, RestoreOptions{})
	w.fails(err, "is not empty")
}

// TestWhatIsWrittenIsRead draws the limit of an object, and the sizes of chunks and pages. A backup either fails or
// restores whole, and it succeeds under a limit that the list of all its chunks exceeds.
func TestWhatIsWrittenIsRead(t *testing.T) {
	manyPieces(t)
	w := newWorld(t, nil, largeTable)
	want, refused := w.exec("heliosdb", digestOfT), 0
	for seed := range uint64(8) {
		draw := rand.New(rand.NewPCG(seed, 0))
		w.dir = t.TempDir()
		w.open(nil)
		w.r.codec.limit = 500 << seed
		set(t, &chunkBytes, 200+draw.Uint64N(200))
		set(t, &pageBytes, 500+draw.IntN(2000))
		set(t, &inlineBytes, draw.IntN(200))
		_, err := w.r.Backup(t.Context(), w.url, BackupOptions{})
		if err != nil {
			w.fails(err, "a restore reads at most")
			w.fails(w.restoreAs("copy", 0), "no complete snapshot")
			refused++
			continue
		}
		w.must(w.r.Verify(t.Context(), Reporter{}))
		name := fmt.Sprint("copy", seed)
		w.must(w.restoreAs(name, 0))
		w.want(name, digestOfT, want)
		w.exec("heliosdb", "DROP DATABASE "+name+" WITH (FORCE)")
	}
	if refused == 0 || refused == 8 {
		t.Errorf("%d of 8 backups were refused, want some", refused)
	}
}

// TestListsDoNotGrow reads 20,000 chunks, whose list has 700 kB, under a limit of 16 kB for an object.
func TestListsDoNotGrow(t *testing.T) {
	set(t, &chunkBytes, 1)
	set(t, &pageBytes, 8<<10)
	set(t, &indexEntriesMax, 1000)
	w := &world{T: t, dir: t.TempDir()}
	w.open(nil)
	known := &chunkIndex{}
	defer known.close()
	c := chunker{packer: newPacker(w.r, known)}
	for unit := range uint32(20000) {
		w.must(c.add(t.Context(), unit, fmt.Append(nil, unit), nil))
		if len(c.page) > pageBytes || len(known.recent) > indexEntriesMax {
			t.Fatalf("a page of %d bytes and %d entries of the index are in memory", len(c.page), len(known.recent))
		}
	}
	rows, err := c.finish(t.Context())
	w.must(err)
	packs, _, err := c.packer.flush(t.Context())
	w.must(err)
	index, err := w.r.readIndex(t.Context(), packs, nil)
	w.must(err)
	defer index.close()
	w.r.codec.limit = 16 << 10
	var next uint32
	w.must(w.r.eachChunk(t.Context(), index, rows, func(ref chunkRef) error {
		return w.r.eachRecord(t.Context(), index, ref.id, func(key, _ []byte) error {
			if string(key) != fmt.Sprint(next) || ref.firstUnit != next || ref.lastUnit != next {
				return fmt.Errorf("got key %s in %+v, want %d", key, ref, next)
			}
			next++
			return nil
		})
	}))
	if next != 20000 {
		t.Errorf("read %d chunks, want 20000", next)
	}
}

func TestNewerSnapshotIsRefused(t *testing.T) {
	w := &world{T: t, dir: t.TempDir()}
	w.open(nil)
	w.must(w.r.writeManifest(t.Context(), &manifest{Format: snapshotFormat + 1}))
	if _, err := w.r.List(t.Context()); err == nil || !strings.Contains(err.Error(), "has format 3") {
		t.Errorf("got %v, want a refusal of the format", err)
	}
}

// TestOneDatabaseDoesNotVouchForOthers interrupts the restore of one database, which says nothing about the others.
func TestOneDatabaseDoesNotVouchForOthers(t *testing.T) {
	w := newWorld(t, nil, smallTable)
	w.exec("heliosdb", "CREATE DATABASE other")
	w.exec("other", "CREATE TABLE u AS SELECT 1 AS x")
	w.backup()
	w.exec("heliosdb", "DELETE FROM t")
	w.exec("heliosdb", "DROP DATABASE other WITH (FORCE)")
	remove := w.hook(func(string) error {
		if w.exec("heliosdb", "SELECT count(*) FROM pg_database WHERE datname = 'other'") == "1" {
			return errors.New("interrupted")
		}
		return nil
	})
	_, err := w.r.Restore(t.Context(), w.url, RestoreOptions{Database: "other"})
	w.fails(err, "interrupted")
	remove()
	_, err = w.r.Restore(t.Context(), w.url, RestoreOptions{})
	w.fails(err, `"heliosdb" is not empty`)
}

// TestUnfinishedDatabaseIsLeftOut restores a snapshot that was taken while a database was half loaded.
func TestUnfinishedDatabaseIsLeftOut(t *testing.T) {
	w := newWorld(t, nil, smallTable)
	w.backup()
	const halves = "SELECT count(*) FROM pg_database WHERE datname = 'half'"
	remove := w.hook(func(string) error {
		if w.exec("heliosdb", halves) == "1" {
			return errors.New("interrupted")
		}
		return nil
	})
	_, err := w.r.Restore(t.Context(), w.url, RestoreOptions{Database: "heliosdb", As: "half"})
	w.fails(err, "interrupted")
	remove()
	w.backup()
	w.exec("heliosdb", "DROP DATABASE half WITH (FORCE)")
	w.exec("heliosdb", "DROP TABLE t")

	_, err = w.r.Restore(t.Context(), w.url, RestoreOptions{Database: "half"})
	w.fails(err, "still being restored or copied")
	if _, err := w.r.Restore(t.Context(), w.url, RestoreOptions{}); err != nil || w.exec("heliosdb", halves) != "0" {
		t.Errorf("the unfinished database was restored, or the others were not: %v", err)
	}
}
