package catalogcache

import (
	"errors"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/wal"
)

// history writes catalogs to a store. Version 10 is the first; version 10n adds the role rn.
type history struct {
	t      *testing.T
	store  *storage.Store
	newest *catalog.Catalog
	at     hlc.Timestamp
}

func start(t *testing.T) (*history, *Cache) {
	store, err := storage.Open(storage.Options{FS: vfs.NewMem(), Dir: "store", CacheBytes: 1 << 20})
	must(t, err)
	t.Cleanup(func() { must(t, store.Close()) })
	first, rows, err := catalog.Bootstrap("db", "admin", "")
	must(t, err)
	h := &history{t: t, store: store, newest: first}
	h.write(rows)
	return h, New(&syncutil.Mutex{}, func() *storage.Store { return store }, func(c *catalog.Catalog) *catalog.Catalog { return c })
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (h *history) write(rows []catalog.Change) Write {
	var b storage.Batch
	b.Put(MarkKey, nil)
	for _, row := range rows {
		b.Put(append([]byte{tablecodec.CatalogTag}, row.Key...), row.Value)
	}
	h.at += 10
	must(h.t, h.store.Apply(storage.Position{Term: 1, LSN: wal.LSN(h.at)}, storage.Commit(h.at, &b)))
	w, _ := WriteOf(&b)
	return w
}

func (h *history) addRole() Write {
	edit := catalog.NewEdit(h.newest)
	edit.PutRole(&catalog.Role{OID: edit.NextOID(), Name: fmt.Sprint("r", uint64(h.at)/10+1)})
	rows, err := edit.Rows()
	must(h.t, err)
	h.newest = edit.Finish(uint64(h.at) + 10)
	return h.write(rows)
}

func (h *history) load(c *Cache, w Write) (change Change) {
	must(h.t, c.LoadLocked(h.at, w, func(x Change) error { change = x; return nil }))
	return change
}

// wantVersion checks that cat is version 10n, by its number and by its roles.
func wantVersion(t *testing.T, cat *catalog.Catalog, n int) {
	t.Helper()
	if cat == nil {
		t.Fatalf("no catalog, want version %d", 10*n)
	}
	_, own := cat.Role(fmt.Sprint("r", n))
	_, later := cat.Role(fmt.Sprint("r", n+1))
	if cat.Version() != uint64(10*n) || !own && n > 1 || later {
		t.Errorf("version %d, want %d; has its role: %v; has the next: %v", cat.Version(), 10*n, own, later)
	}
}

func TestSnapshotsGetTheirVersion(t *testing.T) {
	h, c := start(t)
	if first := h.load(c, Write{}); first.Old != nil || !first.Reloaded {
		t.Errorf("the first change: %+v", first)
	}
	flushes := 0
	for range DefinitionsPerFlush {
		change := h.load(c, h.addRole())
		if change.Reloaded || change.Vectors || change.New != c.Newest() {
			t.Fatalf("one more role: %+v", change)
		}
		if change.Flush {
			flushes++
		}
	}
	if flushes != 1 || len(c.Above(0)) != Kept || len(c.Above(h.at-11)) != 2 {
		t.Errorf("%d flushes, %d versions kept", flushes, len(c.Above(0)))
	}
	wantVersion(t, c.RecentAt(h.at-1), DefinitionsPerFlush)
	wantVersion(t, c.At(35), 3)
	if c.RecentAt(35) != nil || c.At(30) != c.At(39) || c.At(9) != nil {
		t.Error("an old version counts as recent, is read twice, or precedes the first")
	}
}

func TestSkippedVersionsAreRead(t *testing.T) {
	h, c := start(t)
	h.load(c, Write{})
	h.addRole()
	if change := h.load(c, h.addRole()); !change.Reloaded {
		t.Error("a write was applied to a catalog that it does not follow")
	}
	for n := 1; n <= 3; n++ {
		wantVersion(t, c.RecentAt(hlc.Timestamp(10*n)), n)
	}
	c.ResetLocked()
	if c.Newest() != nil {
		t.Error("a catalog is left after a reset")
	}
}

// TestMarksArriveInParts copies a catalog's history as a joining shard gets it: the rows, and then the marks
// from the newest to the oldest.
func TestMarksArriveInParts(t *testing.T) {
	from, _ := start(t)
	for range 4 {
		from.addRole()
	}
	h, c := start(t)
	h.load(c, Write{})
	h.at = from.at
	ingest := func(b *storage.Batch) {
		h.at += 10
		must(t, h.store.Apply(storage.Position{Term: 1, LSN: wal.LSN(h.at)}, storage.Commit(h.at, b)))
		h.load(c, Write{})
	}
	var rows storage.Batch
	must(t, from.store.EachToCopy([]byte{tablecodec.CatalogTag}, []byte{tablecodec.CatalogTag + 1}, func(v storage.Version) error {
		rows.PutVersion(v)
		return nil
	}))
	ingest(&rows)
	for at := hlc.Timestamp(50); at > 10; at -= 10 {
		var mark storage.Batch
		mark.PutVersion(storage.Version{Key: MarkKey, Time: at, WriteTime: at})
		ingest(&mark)
	}
	for n := 1; n <= 5; n++ {
		wantVersion(t, c.RecentAt(hlc.Timestamp(10*n)), n)
	}
}

func TestVersionIsHiddenUntilPrepared(t *testing.T) {
	h, c := start(t)
	h.load(c, Write{})
	w, refused := h.addRole(), errors.New("refused")
	if err := c.LoadLocked(h.at, w, func(Change) error { return refused }); !errors.Is(err, refused) {
		t.Errorf("got %v", err)
	}
	wantVersion(t, c.Newest(), 1)
}

// TestOlderVersionsAreDerived counts what a start allocates for each version before the newest, among few and many objects.
func TestOlderVersionsAreDerived(t *testing.T) {
	perVersion := func(objects int) float64 {
		h, _ := start(t)
		edit := catalog.NewEdit(h.newest)
		for i := range objects {
			edit.PutRole(&catalog.Role{OID: edit.NextOID(), Name: fmt.Sprint("other", i)})
		}
		rows, err := edit.Rows()
		must(t, err)
		h.newest = edit.Finish(uint64(h.at) + 10)
		h.write(rows)
		load := func() float64 {
			return testing.AllocsPerRun(1, func() {
				h.load(New(&syncutil.Mutex{}, func() *storage.Store { return h.store }, func(c *catalog.Catalog) *catalog.Catalog { return c }), Write{})
			})
		}
		h.addRole()
		before := load()
		for range 10 {
			h.addRole()
		}
		return (load() - before) / 10
	}
	if few, many := perVersion(50), perVersion(500); many > 2*few {
		t.Errorf("a version takes %.0f allocations among 50 objects, and %.0f among 500", few, many)
	}
}
