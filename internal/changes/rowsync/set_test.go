package rowsync_test

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/changes/rowsync"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/shard"
)

func must(t rapid.TB, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}

// openTable returns a database with an empty table of a key and a unique value.
func openTable(t *testing.T) (*rowsync.DB, *rowsync.Table) {
	s, err := shard.Open(shard.Options{
		ID: 1, Slots: 1, FS: vfs.NewMem(), Dir: "data", Wall: func() int64 { return time.Now().UnixMilli() }, Fatal: func(err error) { t.Error(err) },
	})
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	must(t, s.Start(t.Context()), s.Bootstrap(t.Context(), "heliosdb", "helios", "verifier", true), s.OwnAll(t.Context(), nil))
	engine := shard.NewEngine(s, shard.EngineOptions{Alone: true})
	host := session.NewHost(session.Options{Engine: func() (session.Engine, error) { return engine, nil }})
	database, _ := s.Catalog().FindDatabase("heliosdb")
	db, err := rowsync.Open(t.Context(), host, database.OID, "test")
	must(t, err)
	t.Cleanup(db.Close)
	must(t, db.Exec(t.Context(), "CREATE TABLE public.t (id int PRIMARY KEY, v int UNIQUE)"), db.Exec(t.Context(), "BEGIN; TABLE public.t"))
	rel, _ := db.Catalog().Relation("public", "t")
	table, err := db.Table(t.Context(), rel.OID)
	must(t, err, db.Exec(t.Context(), "COMMIT"))
	return db, table
}

// model has the unique value of each row.
type model map[int]int

func (m model) String() string {
	var rows []string
	for _, id := range slices.Sorted(maps.Keys(m)) {
		rows = append(rows, fmt.Sprintf("(%d,%d)", id, m[id]))
	}
	return strings.Join(rows, ",")
}

func drawModel(t *rapid.T, name string) model {
	m := model{}
	for id, v := range rapid.Permutation([]int{0, 1, 2, 3, 4, 5, 6, 7}).Draw(t, name) {
		if rapid.IntRange(0, 3).Draw(t, "present") > 0 {
			m[id] = v
		}
	}
	return m
}

// evicting is the table after the rows with some keys have become those of the source, and displaced any others.
func evicting(stored, source model, keys []int) model {
	out := maps.Clone(stored)
	for _, id := range keys {
		delete(out, id)
	}
	for _, id := range keys {
		if v, ok := source[id]; ok {
			maps.DeleteFunc(out, func(_, held int) bool { return held == v })
			out[id] = v
		}
	}
	return out
}

// checked is the table after the greatest part of the same changes that displaces no row.
func checked(stored, source model, keys []int) model {
	for {
		refused := slices.IndexFunc(keys, func(id int) bool {
			v, ok := source[id]
			for other, held := range stored {
				if ok && held == v && !slices.Contains(keys, other) {
					return true
				}
			}
			return false
		})
		if refused < 0 {
			return evicting(stored, source, keys)
		}
		keys = slices.Delete(slices.Clone(keys), refused, refused+1)
	}
}

// TestWritesAgainstModel gives some rows of a table the values of another table's, which may exchange unique values or
// collide with those of other rows.
func TestWritesAgainstModel(t *testing.T) {
	db, table := openTable(t)
	ctx := t.Context()
	rapid.Check(t, func(t *rapid.T) {
		stored, source := drawModel(t, "stored"), drawModel(t, "source")
		keys := rapid.SliceOfDistinct(rapid.IntRange(0, 7), rapid.ID[int]).Draw(t, "keys")
		must(t, db.Exec(ctx, "BEGIN"))
		defer func() { must(t, db.Exec(ctx, "ROLLBACK")) }()
		if len(stored) > 0 {
			must(t, db.Exec(ctx, "INSERT INTO public.t VALUES "+stored.String()))
		}
		set := db.NewSet()
		for _, id := range keys {
			set.Add(table, conflict.Row{new(strconv.Itoa(id)), nil})
		}
		must(t, set.Lock(ctx, false))
		for i, id := range keys {
			set.Changes[i].New = nil
			if v, ok := source[id]; ok {
				set.Changes[i].New = conflict.Row{new(strconv.Itoa(id)), new(strconv.Itoa(v))}
			}
		}
		write, want := set.WriteChecked, checked(stored, source, keys)
		if rapid.Bool().Draw(t, "evicting") {
			write, want = set.WriteEvicting, evicting(stored, source, keys)
		}
		must(t, write(ctx))
		rows, err := db.Query(ctx, "SELECT coalesce(string_agg(t::text, ',' ORDER BY id), '') FROM public.t")
		if must(t, err); *rows[0][0] != want.String() {
			t.Fatalf("rows %v of %v into %v give %s, want %v", keys, source, stored, *rows[0][0], want)
		}
	})
}
