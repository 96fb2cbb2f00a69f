package backup

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/heliosdb/helios/internal/files/objstore"
	"github.com/heliosdb/helios/internal/test/alone"
)

var (
	writeFixture = flag.String("fixture", "", "write a repository to this new directory")
	testKey      = []byte("0123456789abcdef0123456789abcdef")
)

// world is a standalone server and a repository.
type world struct {
	*testing.T
	url, dir string
	r        *Repository
}

func newWorld(t *testing.T, key []byte, statements string) *world {
	url, stop := alone.Start()
	t.Cleanup(stop)
	w := &world{T: t, url: url, dir: t.TempDir()}
	w.open(key)
	w.exec("heliosdb", statements)
	return w
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// fails requires an error that contains a text.
func (w *world) fails(err error, want string) {
	w.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		w.Errorf("got error %v, want %q", err, want)
	}
}

func (w *world) open(key []byte) {
	w.Helper()
	var err error
	w.r, err = Open(w.Context(), w.dir, Options{Key: key, Create: true})
	w.must(err)
}

// query returns the first value of the last result, as text.
func (w *world) query(database, text string) (string, error) {
	conn, err := pgx.Connect(w.Context(), strings.Replace(w.url, "heliosdb", database, 1))
	if err != nil {
		return "", err
	}
	defer disconnect(conn)
	results, err := conn.PgConn().Exec(w.Context(), text).ReadAll()
	if err != nil || len(results) == 0 || len(results[len(results)-1].Rows) == 0 {
		return "", err
	}
	return string(results[len(results)-1].Rows[0][0]), nil
}

func (w *world) exec(database, text string) string {
	w.Helper()
	value, err := w.query(database, text)
	w.must(err)
	return value
}

func (w *world) want(database, text, want string) {
	w.Helper()
	if got := w.exec(database, text); got != want {
		w.Errorf("%s: got %q, want %q", text, got, want)
	}
}

func (w *world) backup() Snapshot {
	w.Helper()
	s, err := w.r.Backup(w.Context(), w.url, BackupOptions{})
	w.must(err)
	return s
}

func (w *world) restoreAs(name string, until Point) error {
	_, err := w.r.Restore(w.Context(), w.url, RestoreOptions{Database: "heliosdb", As: name, Until: until})
	return err
}

// archive runs Follow until it has started and the statements have run.
func (w *world) archive(statements ...string) {
	w.Helper()
	ctx, cancel := context.WithCancel(w.Context())
	defer cancel()
	w.must(w.r.Follow(ctx, w.url, FollowOptions{Interval: time.Hour, OnArchived: func(Point) {
		if ctx.Err() == nil {
			for _, text := range statements {
				w.exec("heliosdb", text)
			}
		}
		cancel()
	}}))
}

func (w *world) objects(pattern string) []string {
	w.Helper()
	names, err := fs.Glob(os.DirFS(w.dir), pattern)
	w.must(err)
	return names
}

// hookedStore calls a function before each new object is written, and before each read of a chunk.
type hookedStore struct {
	objstore.Store
	before func(name string) error
}

func (s hookedStore) Create(ctx context.Context, name string, data []byte) error {
	if err := s.before(name); err != nil {
		return err
	}
	return s.Store.Create(ctx, name, data)
}

func (s hookedStore) GetRange(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	if err := s.before(name); err != nil {
		return nil, err
	}
	return s.Store.GetRange(ctx, name, offset, length)
}

func (w *world) hook(before func(name string) error) (remove func()) {
	plain := w.r.store
	w.r.store = hookedStore{plain, before}
	return func() { w.r.store = plain }
}

const smallTable = "CREATE TABLE t (id serial PRIMARY KEY, v text); INSERT INTO t (v) SELECT md5(i::text) FROM generate_series(1, 200) i"

// TestDamageIsNamed flips a bit in each object and removes each, with and without encryption.
func TestDamageIsNamed(t *testing.T) {
	for _, key := range [][]byte{nil, testKey} {
		w := newWorld(t, key, smallTable)
		w.archive("DELETE FROM t WHERE id > 100")
		w.archive("DELETE FROM t WHERE id > 50")
		names := append(w.objects("[ips]*/*"), w.objects("archive/*.rows")...)
		for _, name := range names {
			path := filepath.Join(w.dir, name)
			good, err := os.ReadFile(path)
			w.must(err)
			bad := bytes.Clone(good)
			bad[len(bad)*2/3] ^= 4
			w.must(os.WriteFile(path, bad, 0o600))
			w.fails(w.r.Verify(t.Context(), Reporter{}), name+" is corrupt")
			w.fails(w.restoreAs("copy", 0), name+" is corrupt")
			w.must(os.Remove(path))
			want := name + " is missing"
			if s, ok := parseSegment(name); ok {
				want = fmt.Sprintf("%016x.* is missing", uint64(s.to))
			} else if strings.HasPrefix(name, snapshotFolder) {
				want = "no complete snapshot"
			}
			if name != names[len(names)-1] { // nothing names the last segment
				w.fails(w.r.Verify(t.Context(), Reporter{}), want)
				w.fails(w.restoreAs("copy", 0), want)
			}
			if _, err := w.query("copy", "SELECT 1"); err == nil {
				t.Errorf("with %s damaged, the target accepts connections", name)
			}
			w.must(os.WriteFile(path, good, 0o600))
		}
		w.must(w.r.Verify(t.Context(), Reporter{}))
		w.must(w.restoreAs("copy", 0))
		w.want("copy", "SELECT count(*) FROM t", "50")
	}
}

func TestOpenRefuses(t *testing.T) {
	w := &world{T: t, dir: t.TempDir()}
	open := func(location string, o Options) error { _, err := Open(t.Context(), location, o); return err }
	w.fails(open(w.dir, Options{}), "no backup repository")
	w.fails(open(w.dir, Options{Key: []byte("short"), Create: true}), "at least 32")
	w.fails(open("ftp://somewhere", Options{}), "not supported")
	w.open(testKey)
	for _, key := range [][]byte{nil, bytes.ToUpper(testKey)} {
		if err := open(w.dir, Options{Key: key, Create: true}); !errors.Is(err, ErrWrongKey) {
			t.Errorf("key %q: got %v, want ErrWrongKey", key, err)
		}
	}
	path := filepath.Join(w.dir, configName)
	w.fails(open(filepath.Join(path, "below"), Options{Create: true}), "not a directory")
	good, err := os.ReadFile(path)
	w.must(err)
	w.must(os.WriteFile(path, bytes.Replace(good, []byte(`"id":"`), []byte(`"id":"0`), 1), 0o600))
	w.fails(open(w.dir, Options{Key: testKey}), "repository.json is corrupt")
	w.must(os.WriteFile(path, bytes.Replace(good, []byte(`"format":1`), []byte(`"format":2`), 1), 0o600))
	w.fails(open(w.dir, Options{Key: testKey}), "has format 2")
}

// TestSecretsAreNotShown searches the errors of malformed URLs and the decrypted manifest.
func TestSecretsAreNotShown(t *testing.T) {
	for _, url := range []string{"postgres://u:SECRET/x@127.0.0.1/d", "postgres://u:a@SECRET%zz@127.0.0.1/d", "password = SECRET port=x", "postgres://127.0.0.1/d?password=SECRET&sslmode=x"} {
		if _, err := newServer(url, "test", Reporter{}); err == nil || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%s: got error %v, want one without the password", url, err)
		}
	}
	w := newWorld(t, testKey, smallTable)
	w.backup()
	config, err := pgx.ParseConfig(w.url)
	w.must(err)
	manifest, err := w.r.read(t.Context(), w.objects(snapshotFolder + "/*")[0])
	w.must(err)
	settings, err := os.ReadFile(filepath.Join(w.dir, configName))
	w.must(err)
	if text := append(manifest, settings...); bytes.Contains(text, testKey) || bytes.Contains(text, []byte(config.Password)) {
		t.Errorf("the repository shows a secret: %s", text)
	}
}

// TestPackBuffersAreReused stores more packs than there are buffers, from several goroutines.
func TestPackBuffersAreReused(t *testing.T) {
	w := &world{T: t, dir: t.TempDir()}
	w.open(nil)
	p := newPacker(w.r, &chunkIndex{})
	var adders errgroup.Group
	adders.SetLimit(workers)
	for i := range (packBuffers + 1) * packBytes / maxChunkBytes {
		adders.Go(func() error {
			chunk := make([]byte, maxChunkBytes)
			rand.NewChaCha8([32]byte{byte(i)}).Read(chunk) //nolint:errcheck // it never fails
			_, err := p.add(t.Context(), chunk)
			return err
		})
	}
	w.must(adders.Wait())
	packs, _, err := p.flush(t.Context())
	if err != nil || len(packs) <= packBuffers {
		t.Fatalf("%d packs, %v; want more than %d", len(packs), err, packBuffers)
	}
	for id := range p.mu.known.recent {
		_, err := w.r.readChunk(t.Context(), p.mu.known, id)
		w.must(err)
	}
}

func TestFullDestination(t *testing.T) {
	w := newWorld(t, nil, smallTable)
	for _, folder := range []string{packFolder, indexFolder, snapshotFolder} {
		remove := w.hook(func(name string) error {
			if strings.HasPrefix(name, folder) {
				return syscall.ENOSPC
			}
			return nil
		})
		_, err := w.r.Backup(t.Context(), w.url, BackupOptions{})
		w.fails(err, "no space left on device")
		w.fails(w.r.Follow(t.Context(), w.url, FollowOptions{}), "no space left on device")
		w.fails(w.restoreAs("copy", 0), "no complete snapshot")
		remove()
	}
	w.want("heliosdb", "SELECT count(*) FROM helios.replication_slots WHERE NOT temporary", "0")
	if s := w.backup(); s.Written != 0 {
		t.Errorf("the next backup wrote %d bytes, want all of them reused", s.Written)
	}

	// Follow outlasts a destination that is full for a while, and loses nothing.
	failures := 0
	w.hook(func(name string) error {
		if strings.HasSuffix(name, ".rows") && failures < 2 {
			failures++
			return syscall.ENOSPC
		}
		return nil
	})
	w.archive()
	w.exec("heliosdb", "INSERT INTO t (v) SELECT 'more' FROM generate_series(1, 100)")
	w.archive()
	w.must(w.restoreAs("copy", 0))
	w.want("copy", "SELECT count(*) || ' ' || (nextval('t_id_seq') > 300) FROM t", "300 true")
}

func TestRestoreStopsBeforeADrop(t *testing.T) {
	w := newWorld(t, nil, smallTable)
	w.archive("UPDATE t SET v = 'last' WHERE id = 1", "DROP TABLE t")
	l, err := w.r.List(t.Context())
	w.must(err)
	if len(l.Definitions) != 1 || l.Definitions[0].Statement != "DROP TABLE t" || len(l.Intervals) != 1 {
		t.Fatalf("got %+v, want one interval with the DROP", l)
	}
	before, err := ParsePoint(l.Definitions[0].LSN())
	w.must(err)
	w.must(w.restoreAs("before", before))
	w.want("before", "SELECT v FROM t WHERE id = 1", "last")
	end, err := ParsePoint(l.Intervals[0].To.String())
	w.must(err)
	w.must(w.restoreAs("after", end))
	w.want("after", "SELECT to_regclass('t') IS NULL", "t")
	for _, outside := range []Point{l.Intervals[0].From - 1, end + 1} {
		if err := w.restoreAs("outside", outside); !errors.Is(err, ErrNotRestorable) {
			t.Errorf("%s: got %v, want ErrNotRestorable", outside, err)
		}
	}
	w.fails(w.restoreAs("before", before), `database "before" is not empty`)
}

func TestRestoreResumes(t *testing.T) {
	w := newWorld(t, nil, smallTable+"; CREATE TABLE u AS SELECT * FROM t; CREATE TABLE v (id int PRIMARY KEY); INSERT INTO v VALUES (1)")
	first := w.backup()
	w.exec("heliosdb", "DELETE FROM v")
	w.backup()
	// interrupt changes a loaded table before the comparison.
	interrupt := func(name string, until Point) {
		var once sync.Once
		_, err := w.r.Restore(t.Context(), w.url, RestoreOptions{Database: "heliosdb", As: name, Until: until, Reporter: Reporter{Progress: func(p Progress) {
			if p.Phase == "comparing" {
				once.Do(func() { w.exec(name+"?application_name=helios%20restore", "UPDATE u SET v = '' WHERE id = 7") })
			}
		}}})
		w.fails(err, "table public.u differs from the backup")
		_, err = w.query(name, "SELECT 1")
		w.fails(err, "is not completely restored")
	}
	interrupt("resumed", first.At)
	var notices []string
	done, err := w.r.Restore(t.Context(), w.url, RestoreOptions{
		Database: "heliosdb", As: "resumed", Until: first.At, Reporter: Reporter{Notice: func(text string) { notices = append(notices, text) }},
	})
	w.must(err)
	if got, want := fmt.Sprint(done.Rows, notices), "401 [continuing after the 201 rows that an earlier run has loaded table public.t is already loaded table public.v is already loaded]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	w.want("resumed", "SELECT count(*) FROM t JOIN u USING (id, v)", "200")

	interrupt("replaced", first.At)
	w.must(w.restoreAs("replaced", 0))
	w.want("replaced", "SELECT (SELECT count(*) FROM t JOIN u USING (id, v)) || ' ' || count(*) FROM v", "200 0")
}

func TestRestoreOneTable(t *testing.T) {
	w := newWorld(t, nil, `CREATE ROLE clerk; CREATE ROLE unrelated; CREATE SCHEMA "Shop"; CREATE TYPE state AS ENUM ('new', 'paid'); CREATE TYPE unused AS ENUM ();
		CREATE FUNCTION pay() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.state := ''paid''; RETURN NEW; END';
		CREATE TABLE buyers (id int PRIMARY KEY); INSERT INTO buyers VALUES (1);
		CREATE TABLE "Shop".orders (id serial PRIMARY KEY, buyer int REFERENCES buyers ON DELETE CASCADE, state state);
		INSERT INTO "Shop".orders (buyer, state) VALUES (1, 'new'); GRANT SELECT ON "Shop".orders TO clerk;
		CREATE TRIGGER pay BEFORE INSERT ON "Shop".orders FOR EACH ROW EXECUTE FUNCTION pay()`)
	w.backup()
	var notices string
	restore := func(as, table string) error {
		_, err := w.r.Restore(t.Context(), w.url, RestoreOptions{As: as, Table: table, Reporter: Reporter{Notice: func(text string) { notices += text }}})
		return err
	}
	w.fails(restore("", `"Shop".orders`), `relation "orders" already exists`)
	w.fails(restore("", "orders"), "has no table orders")
	w.exec("heliosdb", `DROP TABLE "Shop".orders; DROP ROLE clerk, unrelated`)
	remove := w.hook(func(string) error {
		if w.exec("heliosdb", "SELECT count(*) FROM pg_stat_activity WHERE state = 'idle in transaction'") != "0" {
			return syscall.EIO
		}
		return nil
	})
	w.fails(restore("", `"Shop".orders`), "input/output error")
	w.want("heliosdb", `SELECT to_regclass('"Shop".orders') IS NULL`, "t")
	remove()
	for _, database := range []string{"heliosdb", "side"} {
		w.must(restore(database, `"Shop".Orders`))
		w.want(database, `INSERT INTO "Shop".orders (buyer) VALUES (1); SELECT string_agg(state::text, ' ' ORDER BY id) FROM "Shop".orders`, "new paid")
		w.want(database, `SELECT has_table_privilege('clerk', '"Shop".orders', 'select') AND to_regrole('unrelated') IS NULL`, "t")
	}
	w.want("heliosdb", `DELETE FROM buyers; SELECT count(*) FROM "Shop".orders`, "0")
	w.want("side", "SELECT to_regclass('buyers') IS NULL AND to_regtype('unused') IS NULL", "t")
	if strings.Count(notices, `foreign key "orders_buyer_fkey" is not restored`) != 1 {
		t.Errorf("got notices %q, want one about the foreign key", notices)
	}
}

// TestRestoreKeepsSearchAndTriggers restores rows from a snapshot and from the archived change stream.
// Both must reach the inverted index, and neither may fire a trigger again.
func TestRestoreKeepsSearchAndTriggers(t *testing.T) {
	w := newWorld(t, nil, `CREATE EXTENSION hstore; CREATE EXTENSION citext; CREATE TYPE origin AS (file text, page int);
		CREATE TABLE doc (id citext PRIMARY KEY, body text, fired int DEFAULT 0, at origin DEFAULT '(f,1)', tags hstore DEFAULT 'a=>1',
			words tsvector GENERATED ALWAYS AS (to_tsvector('english', body)) STORED);
		CREATE INDEX ON doc USING gin (words);
		CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.fired := NEW.fired + 1; RETURN NEW; END';
		CREATE TRIGGER fire BEFORE INSERT OR UPDATE ON doc FOR EACH ROW EXECUTE FUNCTION fire();
		INSERT INTO doc VALUES ('A', 'kettles'), ('B', 'ovens'), ('C', 'kettle')`)
	w.archive("UPDATE doc SET body = 'hot kettle' WHERE id = 'b'", "DELETE FROM doc WHERE id = 'c'", "INSERT INTO doc VALUES ('D', 'kettle')")
	w.must(w.restoreAs("copy", 0))
	w.want("copy", `INSERT INTO doc VALUES ('E', 'kettle'); SET enable_seqscan = off;
		SELECT string_agg(concat(id, fired), ' ' ORDER BY id) FROM doc WHERE words @@ 'kettl' AND tags ? 'a' AND (at).page = 1`, "A1 B2 D1 E1")
}

// TestRestoreKeepsDefinedTypes restores objects that refer to one another by OID, which a restore changes.
func TestRestoreKeepsDefinedTypes(t *testing.T) {
	w := newWorld(t, nil, `CREATE EXTENSION ltree; CREATE EXTENSION earthdistance CASCADE; CREATE TYPE hours AS RANGE (subtype = time);
		CREATE FUNCTION wider(hours, hours) RETURNS hours IMMUTABLE STRICT LANGUAGE sql AS 'SELECT range_merge($1, $2)';
		CREATE AGGREGATE widest(hours) (SFUNC = wider, STYPE = hours, FINALFUNC = upper);
		CREATE TABLE shop (path ltree PRIMARY KEY, open hours, closed hours[] DEFAULT '{empty}', at point DEFAULT '(1,2)',
			spot earth DEFAULT ll_to_earth(0, 0), days int4multirange DEFAULT '{[1,6)}');
		CREATE INDEX ON shop USING gist (path);
		INSERT INTO shop VALUES ('a.b', '[08:00,12:00)'), ('c', '[20:00,23:00)')`)
	w.archive("INSERT INTO shop VALUES ('a.d', hours('14:00', '18:00'))")
	w.must(w.restoreAs("copy", 0))
	w.want("copy", `SELECT concat(widest(open), ' ', count(*)) FROM shop
		WHERE path <@ 'a' AND closed[1] = hours('1:00', '1:00') AND at[1] = 2 AND latitude(spot) = 0 AND days @> 5`, "18:00:00 2")
}

func TestRestoreKeepsExclusionConstraints(t *testing.T) {
	w := newWorld(t, nil, `CREATE TABLE stay (room int, days int4range, EXCLUDE USING gist (room WITH =, days WITH &&));
		INSERT INTO stay VALUES (1, '[1,5)')`)
	w.archive("INSERT INTO stay VALUES (1, '[5,9)')")
	w.must(w.restoreAs("copy", 0))
	w.want("copy", `WITH added AS (INSERT INTO stay VALUES (1, '[8,10)'), (1, '[9,12)') ON CONFLICT DO NOTHING RETURNING days)
		SELECT string_agg(days::text, ' ') FROM added`, "[9,12)")
}

func TestRestoreKeepsCollations(t *testing.T) {
	w := newWorld(t, nil, `CREATE COLLATION folded (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
		CREATE TABLE account (email text COLLATE folded UNIQUE, name text COLLATE "nb_NO"); CREATE INDEX ON account (name);
		INSERT INTO account VALUES ('Ann@x', 'Zebra')`)
	w.archive("INSERT INTO account VALUES ('bob@x', 'apple')")
	w.must(w.restoreAs("copy", 0))
	w.want("copy", `WITH added AS (INSERT INTO account VALUES ('ann@X'), ('cy@x') ON CONFLICT DO NOTHING RETURNING email)
		SELECT (SELECT string_agg(email, ' ') FROM added) || ' ' || min(name) FROM account`, "cy@x apple")
	w.want("copy", "SELECT collversion FROM pg_collation WHERE collname = 'nb_NO'", "2")
}

func TestOnlySuperusers(t *testing.T) {
	w := newWorld(t, nil, smallTable+"; CREATE ROLE clerk LOGIN CREATEDB PASSWORD 'clerk'")
	w.backup()
	w.url = "postgres://clerk:clerk@" + w.url[strings.Index(w.url, "@")+1:]
	_, err := w.r.Backup(t.Context(), w.url, BackupOptions{})
	w.fails(err, "permission denied")
	w.fails(w.restoreAs("copy", 0), "permission denied")
}

// TestPruneBesideBackup prunes at the worst moment: a backup has chosen to reuse chunks that no kept
// snapshot needs, and has not written its manifest yet.
func TestPruneBesideBackup(t *testing.T) {
	w := newWorld(t, nil, smallTable)
	w.archive("UPDATE t SET v = upper(v)")
	middle := w.backup()
	w.archive("UPDATE t SET v = lower(v)")
	other, err := Open(t.Context(), w.dir, Options{})
	w.must(err)
	remove := w.hook(func(name string) error {
		if !strings.HasPrefix(name, snapshotFolder) {
			return nil
		}
		pruned, err := other.Prune(t.Context(), time.Now())
		if pruned.Snapshots != 1 || !pruned.Deferred {
			t.Errorf("got %+v, want one snapshot removed and the packs deferred", pruned)
		}
		return err
	})
	w.backup()
	remove()
	w.must(w.r.Verify(t.Context(), Reporter{}))
	w.must(w.restoreAs("kept", middle.At+1))
	w.want("kept", "SELECT bool_and(v = upper(v)) FROM t", "t")

	_, err = w.r.Backup(t.Context(), w.url, BackupOptions{Full: true})
	w.must(err)
	stale := filepath.Join(w.dir, lockFolder, "backup-killed")
	w.must(os.WriteFile(stale, nil, 0o600))
	w.must(os.Chtimes(stale, time.Time{}, time.Now().Add(-time.Hour)))
	_, err = w.r.Prune(t.Context(), time.Now().Add(time.Minute))
	w.must(err)
	if left := w.objects("*/*"); len(left) != 3 {
		t.Errorf("got %v, want one manifest, pack and index", left)
	}
	w.archive("DELETE FROM t WHERE id > 1")
	w.must(w.restoreAs("latest", 0))
	w.want("latest", "SELECT v FROM t", w.exec("heliosdb", "SELECT v FROM t"))
}

func TestLargeTransactionIsArchivedInParts(t *testing.T) {
	w := newWorld(t, nil, smallTable)
	w.archive()
	// Between two runs, so that an ordinary segment holds it: the last one of a run has a deadline.
	w.exec("heliosdb", "UPDATE t SET v = repeat(v, 3000)")
	w.archive()
	if parts := w.objects("parts/*"); len(parts) != 1 {
		t.Fatalf("got parts %v, want one", parts)
	}
	_, err := w.r.Prune(t.Context(), time.Now())
	w.must(err)
	w.must(w.restoreAs("copy", 0))
	w.want("copy", "SELECT sum(length(v)) FROM t", "19200000")
	w.exec("heliosdb", "DROP DATABASE copy")
	w.archive()
	w.backup()
	w.archive()
	_, err = w.r.Prune(t.Context(), time.Now().Add(time.Minute))
	w.must(err)
	if parts := w.objects("parts/*"); len(parts) != 0 {
		t.Errorf("got parts %v after a later snapshot, want none", parts)
	}
}

func TestDroppedPinBeginsANewArchive(t *testing.T) {
	w := newWorld(t, nil, smallTable)
	w.archive()
	w.exec("heliosdb", "SELECT helios.drop_pin(slot_name) FROM helios.replication_slots WHERE kind = 'range'; DELETE FROM t WHERE id > 2")
	w.archive("DELETE FROM t WHERE id = 2")
	l, err := w.r.List(t.Context())
	w.must(err)
	if len(l.Intervals) != 2 {
		t.Fatalf("got intervals %v, want two", l.Intervals)
	}
	w.fails(w.restoreAs("between", l.Intervals[1].From-1), "is not restorable")
	w.must(w.restoreAs("copy", 0))
	w.want("copy", "SELECT count(*) FROM t", "1")
}

// TestFixtures restores the repositories that earlier versions wrote. With -fixture it writes one.
func TestFixtures(t *testing.T) {
	w := newWorld(t, nil, "")
	keyOf := func(dir string) []byte {
		if strings.HasSuffix(dir, "encrypted") {
			return testKey
		}
		return nil
	}
	if w.dir = *writeFixture; w.dir != "" {
		w.open(keyOf(w.dir))
		w.exec("heliosdb", `CREATE TYPE mood AS ENUM ('sad', 'glad'); CREATE TABLE t (id serial PRIMARY KEY, m mood); CREATE TABLE u (v text);
			INSERT INTO t (m) VALUES ('sad'), ('sad'), ('glad'); INSERT INTO u VALUES ('old')`)
		w.archive("DELETE FROM t WHERE id = 1", "ALTER TABLE t ADD n int DEFAULT 7", "INSERT INTO t (m, n) VALUES ('glad', 8)", "TRUNCATE u", "INSERT INTO u VALUES ('new')")
	}
	dirs, _ := filepath.Glob("testdata/format*")
	if len(dirs) == 0 {
		t.Fatal("there is no fixture")
	}
	for i, dir := range dirs {
		w.dir = dir
		w.open(keyOf(dir))
		w.must(w.r.Verify(t.Context(), Reporter{}))
		name := fmt.Sprint("fixture", i)
		w.must(w.restoreAs(name, 0))
		w.want(name, "SELECT string_agg(concat(id, m, n, v), ' ' ORDER BY id) || ' ' || (nextval('t_id_seq') > 4) FROM t, u", "2sad7new 3glad7new 4glad8new true")
	}
}
