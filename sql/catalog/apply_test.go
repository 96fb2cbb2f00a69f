package catalog

import (
	"fmt"
	"reflect"
	"testing"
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
