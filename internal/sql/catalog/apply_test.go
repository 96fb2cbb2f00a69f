package catalog

import (
	"bytes"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestChanges: a reader that follows by deltas has the writer's rows. One that is unknown, or too
// far behind, is told to read everything.
func TestChanges(t *testing.T) {
	_, rows, err := Bootstrap("heliosdb", "helios", "")
	if err != nil {
		t.Fatal(err)
	}
	writer, err := Stored{Version: 1, Rows: rows}.Load()
	if err != nil {
		t.Fatal(err)
	}
	first, _ := writer.Changes(nil)
	reader, at := writer, first.To
	for i := range 3 * historyKept {
		e := NewEdit(writer)
		e.PutRole(&Role{OID: e.NextOID(), Name: fmt.Sprint("role", i%7)}) // replaces an earlier one
		changed, err := e.Rows()
		if err != nil {
			t.Fatal(err)
		}
		if writer, err = writer.Apply(writer.Version()+1, changed); err != nil {
			t.Fatal(err)
		}
		if i%(historyKept-1) != 0 {
			continue
		}
		delta, err := writer.Changes([]Revision{12345, at})
		if err != nil || delta.From != at {
			t.Fatalf("step %d: a delta from %d, want %d: %v", i, delta.From, at, err)
		}
		if reader, err = reader.Apply(delta.Version, delta.Rows); err != nil {
			t.Fatal(err)
		}
		at = delta.To
		got, _ := reader.Rows()
		if want, _ := writer.Rows(); !reflect.DeepEqual(got, want) || reader.Version() != writer.Version() {
			t.Fatalf("step %d: the reader has different rows", i)
		}
	}
	if delta, err := writer.Changes([]Revision{first.To}); delta.From != 0 || delta.To == 0 || len(delta.Rows) > 0 || err != nil {
		t.Errorf("from a forgotten revision: %+v, %v", delta, err)
	}
	if _, err := writer.Apply(0, []Change{{Key: RelationKey(20000), Value: []byte("{")}}); err == nil {
		t.Error("a damaged row is applied")
	}
}

// TestApplyInAnyOrder jumps between the versions of a catalog, backwards too, by the rows in which they differ.
func TestApplyInAnyOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c, _ := bootstrap(t)
		versions := []*Catalog{c}
		for range 6 {
			e := NewEdit(c)
			for range rapid.IntRange(1, 4).Draw(t, "edits") {
				randomEditOfDatabases(t, e)
			}
			c = e.Finish(c.Version() + 1)
			versions = append(versions, c)
		}
		for range 4 {
			want := versions[rapid.IntRange(0, len(versions)-1).Draw(t, "version")]
			next, err := c.Apply(want.Version(), difference(allRows(t, c), allRows(t, want)))
			if err != nil {
				t.Fatal(err)
			}
			if c = next; !maps.EqualFunc(allRows(t, c), allRows(t, want), bytes.Equal) || !reflect.DeepEqual(schemaNames(c), schemaNames(want)) {
				t.Fatalf("version %d has other rows or schemas", want.Version())
			}
		}
	})
}

func randomEditOfDatabases(t *rapid.T, e *Edit) {
	number := rapid.SampledFrom(slices.Sorted(maps.Keys(e.draft.spaces))).Draw(t, "database")
	switch kind := rapid.IntRange(0, 5).Draw(t, "change"); {
	case kind == 0:
		oid := e.NextOID()
		e.PutDatabase(Database{OID: oid, Name: fmt.Sprint("d", oid), Owner: SuperuserOID})
	case number == 0:
		randomEdit(t, e)
	case kind == 1:
		e.DropDatabase(number)
	default:
		e.Within(number, func() { e.PutSchema(&Schema{OID: e.NextOID(), Name: fmt.Sprint("s", kind), Owner: SuperuserOID}) })
	}
}

func difference(from, to store) (changes []Change) {
	all := maps.Clone(from)
	maps.Copy(all, to)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if !bytes.Equal(from[key], to[key]) {
			changes = append(changes, Change{Key: []byte(key), Value: to[key]})
		}
	}
	return changes
}

// schemaNames lists the schemas of each database, the shared ones included.
func schemaNames(c *Catalog) map[string][]string {
	names := map[string][]string{}
	for _, s := range c.spaces {
		names[s.database.Name] = slices.Sorted(maps.Keys(s.schemas))
	}
	return names
}
